// Computes a model's retrieval metrics on validation or test images, in two stages:
// 1. `featuresOf` runs the backbone on all ranks. This is slow, so rank 0 caches the outputs.
// 2. `scoreFeatures` applies the final linear layer (a whitening or a linear probe) on rank 0, and scores the resulting
//    embeddings. Trying another linear layer repeats only this stage.
// Shapes: N = images, D = embedding dimension. An item is the index of an image in its data set.
import type { RunFolder } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { isStorageOutage } from '@circlet/common';
import { DataError } from '@circlet/data';
import type { DistinctImages } from '@circlet/data/copies';
import { PATIENCE, readsOf } from '@circlet/data/internal';
import { EvaluationError, type RetrievalScores } from '@circlet/evaluation';
import {
  BLOCK,
  type Embedded,
  type EmbeddingOptions,
  embedItems,
  pixelKeeper,
  scoreUnseen,
  withoutCopies,
} from '@circlet/inference';
import { COPIES, SAMPLE } from '@circlet/protocol';
import type { Recipe } from '@circlet/recipe';
import type { Trainer } from '@circlet/training';
import type { HeldOut, TrainingData } from '@circlet/training/loader';
import type { RunLogger } from '../checkpoint/restore.ts';
import type { ControlLink } from '../control/control-link.ts';
import { announcePass } from './announce-pass.ts';
import { broadcastFlag } from './broadcast-scalar.ts';
import { interruptibly } from './failed-reads.ts';
import { ValidationStopped } from './validation.ts';

/** What a rank needs to evaluate and save models. */
export interface EvaluationContext {
  readonly trainer: Trainer;
  /** Builds the network of another recipe, only to embed with it. */
  readonly createEmbedder: (recipe: Recipe) => Trainer;
  readonly data: TrainingData;
  readonly recipe: Recipe;
  readonly group: Group;
  /** The connection to the coordinator, the process that supervises the workers and reports their results. */
  readonly link: ControlLink;
  readonly runFolder: RunFolder;
  readonly memory: EvaluationMemory;
  readonly log: RunLogger;
  /** Receives the fraction of a long phase that is done. */
  readonly onProgress: (fraction: number) => void;
  /** This signal is aborted when the process group is dissolved, as after the loss of a worker. */
  readonly signal: AbortSignal;
  /** If this returns true on any rank, all ranks give up the evaluation and throw `ValidationStopped`. */
  readonly isStopped?: (() => boolean) | undefined;
  /** Whether the results are the run's last. No later epoch makes up for an image that they skip. */
  readonly isFinal?: boolean;
}

/** What rank 0 keeps between evaluations, so that no backbone embeds an image twice. A new rank 0 computes it again. */
export interface EvaluationMemory {
  /** The features of each split, by the key of the backbone that computed them. They are null if that failed. */
  readonly features: Map<string, Partial<Record<HeldOut['name'], Embedded | null>>>;
}

export interface HeldOutScores extends RetrievalScores, Pick<DistinctImages, 'copyOf'> {
  /** The embeddings that were scored. */
  readonly embedded: Embedded;
}

/** Returns the metrics of the trainer's current model on rank 0, as {@link scoreFeatures}. Every rank must call it. */
export async function evaluateStep(context: EvaluationContext, images: HeldOut | null): Promise<HeldOutScores | null> {
  if (images === null) return null;
  const features = await featuresOf(context, images, stepKey(context.trainer.step));
  return await interruptibly(context, () =>
    scoreFeatures({ ...context, onProgress: untilStopped(context) }, images, features),
  );
}

/** Returns a callback that reports progress, and that throws `ValidationStopped` after a request to stop. */
export function untilStopped({ onProgress, isStopped }: EvaluationContext): (fraction: number) => void {
  return (fraction) => {
    onProgress(fraction);
    if (isStopped?.() === true) throw new ValidationStopped();
  };
}

/**
 * Returns the backbone's outputs for a split, which the ranks compute together unless rank 0 has them already. Every
 * rank must call it. The result is null on other ranks than 0, and if images could not be embedded.
 *
 * @param backboneKey - The key of the weights that `embedder` holds. The user reads it too.
 */
export async function featuresOf(
  context: EvaluationContext,
  images: HeldOut,
  backboneKey: string,
  embedder: Trainer = context.trainer,
): Promise<Embedded | null> {
  const { group, memory } = context;
  const cached = memory.features.get(backboneKey) ?? {};
  const isCachedOnRankZero = await broadcastFlag(group, 'features', images.name in cached);
  if (!isCachedOnRankZero) {
    const backbone: Pick<Trainer, 'embed'> = { embed: (input, count) => embedder.features(input, count) };
    const dimension = context.recipe.model.embeddingDimension;
    const purpose = `${images.name} images to ${images.name === 'train' ? 'whiten' : 'score'} ${backboneKey}`;
    const features = await embedOnAllRanks(context, images, purpose, (items, options) =>
      embedItems(backbone, (wanted) => images.load(wanted), items, dimension, options),
    );
    if (features !== null && images.name !== 'train') await interruptibly(context, () => findCopies(context, images));
    cached[images.name] = features;
    if (group.rank === 0) memory.features.set(backboneKey, cached);
  }
  return group.rank === 0 ? (cached[images.name] ?? null) : null;
}

/** Has rank 0 look for the copies that {@link scoreFeatures} leaves out. That function reports a failure. */
async function findCopies(context: EvaluationContext, images: HeldOut): Promise<void> {
  if (context.group.rank !== 0) return;
  const options = { signal: context.signal, onShare: untilStopped(context) };
  await images.distinct(options).catch(skipEvaluation(() => undefined));
}

/** Returns the cache key of the backbone's weights after a step. */
export function stepKey(step: number): string {
  return `step ${step}`;
}

/** Frees the features of all steps but one. */
export function forgetSteps({ features }: EvaluationMemory, keptStep?: number): void {
  for (const key of features.keys()) {
    const isKept = keptStep !== undefined && key === stepKey(keptStep);
    if (key.startsWith('step ') && !isKept) features.delete(key);
  }
}

/** A rank sends this as its number of embeddings when it could not embed its images. */
const FAILED = -1;

/** Lets the run's last results wait for images that the disk withholds. A whitening needs only a sample of the training images. */
function patienceFor({ isFinal }: EvaluationContext, { name, dataset }: ScoredImages): Disposable | null {
  if (isFinal !== true) return null;
  return readsOf(dataset).raisePatience(name === 'train' ? PATIENCE.mendable : PATIENCE.final);
}

type ScoredImages = Pick<HeldOut, 'dataset' | 'items'> & { readonly name?: HeldOut['name'] };

/** Divides images among the ranks, and gathers their embeddings. It returns null if a rank could not embed its share. */
export async function embedOnAllRanks(
  context: EvaluationContext,
  images: ScoredImages,
  purpose: string,
  embedLocally: (items: Int32Array, options: EmbeddingOptions) => Promise<Embedded>,
): Promise<Embedded | null> {
  const { trainer, recipe, group, link, signal } = context;
  const { items } = images;
  using _patience = patienceFor(context, images);
  link.setPhase(trainer.step, 'evaluation');
  const dimension = recipe.model.embeddingDimension;
  // In a deterministic run the ranks divide batches of `BLOCK` images, so that no batch depends on the world size.
  const blockSize = recipe.deterministic ? BLOCK : 1;
  const numBlocks = Math.ceil(items.length / blockSize);
  const firstItemOf = (rank: number): number => blockSize * Math.floor((rank * numBlocks) / group.size);
  const localItems = items.subarray(firstItemOf(group.rank), firstItemOf(group.rank + 1));
  const announce = announcePass(items.length, purpose, (text) => context.log('note', text));
  const onShare = (share: number): void => {
    if (group.rank === 0) announce(share);
    untilStopped(context)(share);
  };
  const local = await interruptibly(context, () =>
    embedLocally(localItems, { signal, onShare }).catch(skipEvaluation(({ message }) => warnOfSkip(context, message))),
  );
  const options = { name: 'evaluation', signal };
  const oneValuePerRank = Array.from({ length: group.size }, () => 1);
  const localCount = Int32Array.of(local?.items_N.length ?? FAILED);
  const counts = [...(await group.allGather(localCount, oneValuePerRank, options))];
  if (local === null || counts.includes(FAILED)) return null;
  // A gather would make a copy even for one rank.
  if (group.size === 1) return local;
  const items_N = await group.allGather(local.items_N, counts, options);
  const lengths = counts.map((count) => count * dimension);
  return { items_N, embeddings_ND: await group.allGather(local.embeddings_ND, lengths, options) };
}

/**
 * Passes features through the linear layer that the trainer now has, if any, and computes the retrieval metrics without
 * duplicate images. It returns null without features, and warns and returns null if they cannot be scored.
 */
export async function scoreFeatures(
  context: EvaluationContext,
  images: HeldOut,
  features: Embedded | null,
): Promise<HeldOutScores | null> {
  if (features === null) return null;
  const { trainer, recipe, signal, onProgress } = context;
  const { dataset, items } = images;
  const distinct = await images
    .distinct({ signal, onShare: onProgress })
    .catch(skipEvaluation((error) => warnOfSkip(context, error.message)));
  if (distinct === null) return null;
  const { note: copiesNote, copyOf } = distinct;
  const { embeddings_ND: features_ND, items_N } = withoutCopies(features, distinct);
  // Given features instead of pixels, `trainer.embed` skips the backbone.
  const embedded = { items_N, embeddings_ND: await trainer.embed(features_ND, items_N.length) };
  const scores = await scoreUnseen({ ...dataset, copyOf }, embedded, recipe.model.embeddingDimension, {
    onShare: onProgress,
  }).catch(
    skipEvaluation(({ message }) => warnOfSkip(context, copiesNote === null ? message : `${message}. ${copiesNote}`)),
  );
  if (scores === null) return null;
  const sampleNote = `To save time, ${items.length} of the ${dataset.items.length} images were scored, and a sample with fewer classes scores higher. \`circlet evaluate\` scores all`;
  const conventions = {
    ...scores.conventions,
    ...(copiesNote !== null && { [COPIES]: copiesNote }),
    ...(items.length < dataset.items.length && { [SAMPLE]: sampleNote }),
  };
  return { ...scores, conventions, embedded, copyOf };
}

function warnOfSkip({ trainer, log }: EvaluationContext, reason: string): void {
  log('warn', `the evaluation at step ${trainer.step} was skipped: ${reason}`);
}

/** Returns a `catch` handler that turns a fault of the held-out images or embeddings into null, and rethrows everything else. */
export function skipEvaluation(onSkipped: (error: Error) => void): (error: unknown) => null {
  return (error) => {
    if (!(error instanceof DataError || error instanceof EvaluationError) || isStorageOutage(error)) throw error;
    onSkipped(error);
    return null;
  };
}

/**
 * Computes the same metrics with raw pixels as embeddings, as a baseline. Returns null if they do not fit in RAM.
 * @param model - The model's scores, whose images are taken. Another rank may have waited in vain for the others.
 */
export async function evaluateRawPixels(
  context: EvaluationContext,
  test: HeldOut,
  model: Pick<HeldOutScores, 'embedded' | 'copyOf'>,
): Promise<RetrievalScores | null> {
  const { data } = context;
  using _patience = patienceFor(context, test);
  const { height, width, channels } = data.shape;
  const numValues = height * width * channels;
  // `pixelKeeper` keeps every image that it loads, and `embedded()` returns them as mean-centred [N, D] vectors.
  const pixels = pixelKeeper((wanted) => data.evaluation(wanted), test.items.length, numValues);
  if (pixels === null) return null;
  await pixels.load(model.embedded.items_N);
  const scores = await scoreUnseen({ ...test.dataset, copyOf: model.copyOf }, pixels.embedded(), numValues);
  const embedding = 'pixels minus the mean image of the evaluated set';
  return { ...scores, conventions: { ...scores.conventions, embedding } };
}
