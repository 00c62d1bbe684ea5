// Scores a model in three stages: the backbone turns images into features, which are cached; a linear layer (a whitening
// or a linear probe) turns those into embeddings; and those are scored. Several layers thus share one backbone pass.
// Shapes: N = images, D = embedding dimension. An item is the index of an image in its data set.
import type { RunFolder } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { countTrainedClasses, DataError, type DatasetSplit } from '@circlet/data';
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
import { type ControlBodies, COPIES, SAMPLE, SCORE_NAMES, TRAINED_CLASSES } from '@circlet/protocol';
import type { Recipe } from '@circlet/recipe';
import type { Trainer } from '@circlet/training';
import type { HeldOut, TrainingData } from '@circlet/training/loader';
import type { RunLogger } from '../checkpoint/restore.ts';
import type { ControlLink } from '../control/control-link.ts';
import { broadcastFlag } from './broadcast-scalar.ts';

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
}

/** What rank 0 keeps between evaluations, so that no backbone embeds an image twice. A new rank 0 computes it again. */
export interface EvaluationMemory {
  /** The features of each split, by the key of the backbone that computed them. They are null if that failed. */
  readonly features: Map<string, Partial<Record<HeldOut['name'], Embedded | null>>>;
  /** The validation score of the model that was saved before the first step, if there is one. */
  firstModelScore?: number;
  /** The mean of `firstModelScore` and the pretrained model's score. A lower score counts towards an early stop. */
  promisingScore?: number;
}

export interface HeldOutScores extends RetrievalScores {
  /** The embeddings that were scored. */
  readonly embedded: Embedded;
}

/** A rank sends this as its number of embeddings when it could not embed its images. */
const FAILED = -1;

/** Returns the key of the backbone's weights after a step. */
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

/** Returns the metrics of the trainer's current model on rank 0, as {@link scoreFeatures}. Every rank must call it. */
export async function evaluateStep(context: EvaluationContext, images: HeldOut | null): Promise<HeldOutScores | null> {
  return images && scoreFeatures(context, images, await featuresOf(context, images, stepKey(context.trainer.step)));
}

/**
 * Returns the backbone's outputs for a split, which the ranks compute together unless rank 0 has them already. Every
 * rank must call it. The result is null on other ranks than 0, and if images could not be embedded.
 *
 * @param backboneKey - The key of the weights that `embedder` holds.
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
    const embed: Trainer['features'] = (input, count) => embedder.features(input, count);
    cached[images.name] = await embedOnAllRanks(context, images.items, (items, options) =>
      embedItems({ embed }, (wanted) => images.load(wanted), items, context.recipe.model.embeddingDimension, options),
    );
    if (group.rank === 0) memory.features.set(backboneKey, cached);
  }
  return group.rank === 0 ? (cached[images.name] ?? null) : null;
}

/** Divides images among the ranks, and gathers their embeddings. It returns null if a rank could not embed its share. */
export async function embedOnAllRanks(
  context: EvaluationContext,
  items: Int32Array,
  embed: (items: Int32Array, options: EmbeddingOptions) => Promise<Embedded>,
): Promise<Embedded | null> {
  const { trainer, recipe, group, link, signal, onProgress } = context;
  link.setPhase(trainer.step, 'evaluation');
  const dimension = recipe.model.embeddingDimension;
  // In a deterministic run the ranks divide batches of `BLOCK` images, so that no batch depends on the world size.
  const unit = recipe.deterministic ? BLOCK : 1;
  const numUnits = Math.ceil(items.length / unit);
  const firstItemOf = (rank: number): number => unit * Math.floor((rank * numUnits) / group.size);
  const localItems = items.subarray(firstItemOf(group.rank), firstItemOf(group.rank + 1));
  const embedding = embed(localItems, { signal, onShare: onProgress });
  const local = await embedding.catch(skipEvaluation((error) => warnOfSkip(context, error.message)));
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
  const { note } = distinct;
  const { embeddings_ND: features_ND, items_N } = withoutCopies(features, distinct);
  const embedded = { items_N, embeddings_ND: await trainer.embed(features_ND, items_N.length) };
  const scores = await scoreUnseen(dataset, embedded, recipe.model.embeddingDimension, { onShare: onProgress }).catch(
    skipEvaluation(({ message }) => warnOfSkip(context, note === null ? message : `${message}. ${note}`)),
  );
  if (scores === null) return null;
  const sampleNote = `To save time, ${items.length} of the ${dataset.items.length} images were scored, and a sample with fewer classes scores higher. \`circlet evaluate\` scores all`;
  const conventions = {
    ...scores.conventions,
    ...(note !== null && { [COPIES]: note }),
    ...(items.length < dataset.items.length && { [SAMPLE]: sampleNote }),
  };
  return { ...scores, conventions, embedded };
}

function warnOfSkip({ trainer, log }: EvaluationContext, reason: string): void {
  log('warn', `the evaluation at step ${trainer.step} was skipped: ${reason}`);
}

/** Returns a `catch` handler that turns a fault of the held-out images or embeddings into null, and rethrows everything else. */
export function skipEvaluation(onSkipped: (error: Error) => void): (error: unknown) => null {
  return (error) => {
    if (!(error instanceof DataError || error instanceof EvaluationError)) throw error;
    onSkipped(error);
    return null;
  };
}

/** Computes the same metrics with raw pixels as embeddings, as a baseline. Returns null if they do not fit in RAM. */
export async function evaluateRawPixels(data: TrainingData, test: HeldOut): Promise<RetrievalScores | null> {
  const { height, width, channels } = data.shape;
  const numValues = height * width * channels;
  const pixels = pixelKeeper((wanted) => data.evaluation(wanted), test.items.length, numValues);
  if (pixels === null) return null;
  await pixels.load(test.items);
  const distinct = await test.distinct();
  const scores = await scoreUnseen(test.dataset, withoutCopies(pixels.embedded(), distinct), numValues);
  const embedding = 'pixels minus the mean image of the evaluated set';
  return { ...scores, conventions: { ...scores.conventions, embedding } };
}

/**
 * Builds the coordinator's `evaluation` message. Its `conventions` say how the metrics were computed.
 *
 * @param what - The run's model is scored on the held-out (`unseen`) or the `validation` images. The other three are
 * what it is compared with on the held-out images.
 */
export function scoresMessage(
  what: 'unseen' | 'validation' | 'pretrained' | 'trained' | 'raw-pixels',
  step: number,
  scores: RetrievalScores,
  split: DatasetSplit,
): ControlBodies['evaluation'] {
  const numClasses = split.unseen?.classes.length ?? 0;
  const numTrained = countTrainedClasses(split);
  const where = (split.trainedBefore?.size ?? 0) > 0 ? 'by the starting model' : 'on other images';
  const trained =
    numTrained > 0
      ? `${numTrained} of the ${numClasses} evaluated classes were also trained, ${where}`
      : 'It is unknown whether the starting model was trained on the evaluated classes';
  const mayOverlapTraining = numTrained > 0 || split.hasUnknownAncestor === true;
  const conventions = { ...(mayOverlapTraining && { [TRAINED_CLASSES]: trained }), ...scores.conventions };
  return {
    step,
    what,
    scores: scoreList(scores),
    conventions: Object.entries(conventions).map(([name, text]) => `${name}: ${text}`),
    numImages: scores.numQueries,
    // If only a sample of the images was scored, only the classes with a query in it count.
    numClasses: SAMPLE in scores.conventions ? scores.perClass.mapAtR.counts.filter(Boolean).length : numClasses,
  };
}

export function scoreList(scores: RetrievalScores): ControlBodies['evaluation']['scores'] {
  return SCORE_NAMES.map((name) => ({ name, value: scores[name], margin: scores.margins[name] }));
}
