import { createHash } from 'node:crypto';
import { WorkerUsageError } from '@circlet/common';
import { type ImageDataset, imageLoader, openDataset } from '@circlet/data';
import type { FaceDataset } from '@circlet/data/faces';
import { PATIENCE, readsOf } from '@circlet/data/internal';
import { findOverlap, type TrainingRecord } from '@circlet/data/record';
import type { ListedPairsScores } from '@circlet/evaluation';
import type { Recipe } from '@circlet/recipe';
import type { Trainer } from '@circlet/training';
import { shapeOf } from '@circlet/training/loader';
import { type Embedded, type EmbeddingOptions, embedItems } from '../embed/embed-items.ts';
import { withMirrorImages } from '../embed/mirror-images.ts';
import { heldOutStatus } from './held-out-status.ts';
import { builtInPairs, pairsProtocol } from './pairs.ts';

/** Pairs that a run scores while it trains, as `circlet evaluate --flip` and InsightFace's trainer score them. */
export interface VerificationSet extends AsyncDisposable {
  readonly name: string;
  readonly warnings: readonly string[];
  readonly dataset: ImageDataset;
  /** The images that the pairs name. */
  readonly items: Int32Array;
  /** Identifies those images by the set's names and sizes, wherever it lies. */
  readonly fingerprint?: string;
  /** Returns a warning if a model with this training record has seen those images or their classes, or else null. */
  overlapWarning(record: TrainingRecord): Promise<string | null>;
  /** Embeds some of those images, each together with its mirror image. */
  embed(trainer: Pick<Trainer, 'embed'>, items: Int32Array, options: EmbeddingOptions): Promise<Embedded>;
  /** @throws CircletError if an image could not be read, or an embedding is not finite */
  score(embedded: Embedded): Promise<ListedPairsScores>;
}

/**
 * Opens the sets of a recipe's `validation.verification`.
 *
 * @param findFaces - Finds the faces in some images of a set, if the recipe has `data.faces`.
 * @throws DataError, PairListError, WorkerUsageError
 */
export async function openVerificationSets(
  recipe: Recipe,
  decoders: number,
  findFaces?: (photos: ImageDataset, items: Int32Array) => Promise<FaceDataset>,
): Promise<VerificationSet[]> {
  const { resize, maxBroken, outsideLinks } = recipe.data;
  const [shape, dimension] = [shapeOf(recipe), recipe.model.embeddingDimension];
  const sets: VerificationSet[] = [];
  for (const { source, pairs: pairsFile, kind = 'auto' } of recipe.validation.verification ?? []) {
    // A list of pairs says which images match, so they need no labels.
    const opened = await openDataset(source, { kind, outsideLinks, allowLooseImages: true, allowEmptyClasses: true });
    const patience = recipe.deterministic ? PATIENCE.final : PATIENCE.mendable;
    readsOf(opened).setPolicy({ patience, limitFlag: '--set=data.maxBroken=N' });
    // The pairs come from the named file, or else from the data set itself, which may have none.
    const scoring =
      pairsFile === undefined ? opened.pairs && builtInPairs(opened, opened.pairs) : pairsProtocol(pairsFile)(opened);
    if (scoring === undefined) {
      throw new WorkerUsageError(
        `${source} has no pairs to verify. Name a list of them, as in --validate-on=${source},pairs=pairs.txt`,
      );
    }
    const faces = await findFaces?.(opened, scoring.items);
    // From here on, a skipped image costs one score, whereas a wait halts all workers. The final score raises the patience.
    if (!recipe.deterministic) readsOf(opened).setPolicy({ patience: PATIENCE.repeated });
    const dataset = faces?.dataset ?? opened;
    const stem = opened.name.replace(/\.bin$/i, '');
    const name = sets.some((set) => set.name === stem) ? `${stem} (${sets.length + 1})` : stem;
    const embed: VerificationSet['embed'] = async (trainer, items, options) => {
      await faces?.searchAgain?.();
      // The decoder processes end after each use, since there may be many sets and hours between two uses.
      await using loader = imageLoader(dataset, {
        shape,
        seed: recipe.seed,
        resize,
        processes: decoders,
        prefetch: 0,
        maxBroken,
      });
      const load = (part: Int32Array) => loader.load({ items: part, augment: null });
      return await embedItems(withMirrorImages(trainer, shape), load, items, dimension, options);
    };
    sets.push({
      name,
      warnings: (faces?.warnings ?? []).map((warning) => `${name}: ${warning}`),
      dataset,
      items: scoring.items,
      fingerprint: createHash('sha256')
        .update(opened.fingerprint)
        .update(JSON.stringify(scoring.calibration ?? scoring.items))
        .digest('hex')
        .slice(0, 16),
      async overlapWarning(record) {
        const evidence = { record, overlap: await findOverlap(record, opened), isTrainingSource: false };
        const { heldOut, warning } = await heldOutStatus(opened, scoring.items, evidence);
        return heldOut === false ? `${name} overlaps the training data, which inflates its accuracy: ${warning}` : null;
      },
      embed,
      // Scoring pairs does not use the model's hash, so `model` is left empty.
      score: async (embedded) => await scoring.score({ ...embedded, dimension, dataset, model: '', embed: unused }),
      [Symbol.asyncDispose]: () => opened[Symbol.asyncDispose](),
    });
  }
  return sets;
}

/** Every protocol's `score` takes a callback that embeds further images, but scoring pairs never calls it. */
function unused(): Promise<Embedded> {
  return Promise.reject(new TypeError('A verification set has no further images to embed.'));
}
