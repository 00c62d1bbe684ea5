import type { Group } from '@circlet/collective';
import type { Threshold } from '@circlet/common/threshold';
import { countTrainedClasses, DataError, type DatasetSplit, type ImageDataset } from '@circlet/data';
import { EvaluationError, type RetrievalScores } from '@circlet/evaluation';
import {
  BLOCK,
  calibrateOnImages,
  type Embedded,
  type EmbeddingOptions,
  embedItems,
  pixelKeeper,
  scoreUnseen,
  withoutCopies,
} from '@circlet/inference';
import { type ControlBodies, COPIES, SCORE_NAMES, TRAINED_CLASSES } from '@circlet/protocol';
import type { Trainer } from '@circlet/training';
import type { HeldOut, TrainingData } from '@circlet/training/loader';

interface HeldOutOptions extends Required<EmbeddingOptions> {
  /** Whether the ranks divide whole batches of `BLOCK` images, so that no batch depends on the world size. */
  readonly inBlocks: boolean;
  /** Called on a rank whose images or embeddings cannot be evaluated. All ranks then skip this evaluation. */
  readonly onSkipped: (error: Error) => void;
}

export interface HeldOutScores extends RetrievalScores {
  /** Calibrates the cosine from which two images count as the same. It takes up to 2 s, so validations skip it. */
  readonly calibrate: (hasTrainedClasses: boolean) => Threshold | null;
}

/** A rank sends this as its number of embeddings when it could not embed its images. */
const FAILED = -1;

/**
 * Embeds the held-out ("unseen") images, divided among the ranks, and computes the retrieval metrics on rank 0.
 * `onShare` receives the fraction of this rank's images that is done.
 *
 * @param onEmbedded - Receives all embeddings on rank 0, after they were scored.
 * @returns The metrics on rank 0. It is null on other ranks, without held-out classes, or after a skipped evaluation.
 */
export async function evaluateUnseen(
  trainer: Trainer,
  heldOut: HeldOut | null,
  group: Group,
  dimension: number,
  { inBlocks, signal, onShare, onSkipped }: HeldOutOptions,
  onEmbedded: (all: Embedded) => Promise<void> = () => Promise.resolve(),
): Promise<HeldOutScores | null> {
  if (heldOut === null) return null;
  const { dataset: unseen } = heldOut;
  const numImages = unseen.items.length;
  const unit = inBlocks ? BLOCK : 1;
  const numUnits = Math.ceil(numImages / unit);
  const bound = (rank: number): number => Math.min(numImages, unit * Math.floor((rank * numUnits) / group.size));
  const first = bound(group.rank);
  const localItems = Int32Array.from({ length: bound(group.rank + 1) - first }, (_, index) => first + index);
  const embedding = embedItems(trainer, (wanted) => heldOut.load(wanted), localItems, dimension, { signal, onShare });
  const local = await embedding.catch(skipEvaluation(onSkipped));
  const options = { name: 'evaluation', signal };
  const ones = Array.from({ length: group.size }, () => 1);
  const counts = [...(await group.allGather(Int32Array.of(local?.items_N.length ?? FAILED), ones, options))];
  if (local === null || counts.includes(FAILED)) return null;
  const items_N = await group.allGather(local.items_N, counts, options);
  const lengths = counts.map((count) => count * dimension);
  // A gather would make a copy even for one rank.
  const embeddings =
    group.size === 1 ? local.embeddings_ND : await group.allGather(local.embeddings_ND, lengths, options);
  if (group.rank !== 0) return null;
  const distinct = await heldOut.distinct({ signal, onShare }).catch(skipEvaluation(onSkipped));
  if (distinct === null) return null;
  const { note } = distinct;
  const all = withoutCopies({ embeddings_ND: embeddings, items_N }, distinct);
  const scores = await scoreUnseen(unseen, all, dimension, { onShare }).catch(
    skipEvaluation((error) => onSkipped(note === null ? error : new Error(`${error.message}. ${note}`))),
  );
  if (scores === null) return null;
  await onEmbedded(all);
  const conventions = { ...scores.conventions, ...(note !== null && { [COPIES]: note }) };
  return {
    ...scores,
    conventions,
    calibrate: (hasTrainedClasses) => calibrateOnImages(unseen, all, dimension, hasTrainedClasses),
  };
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
export async function evaluateRawPixels(data: TrainingData, unseen: ImageDataset): Promise<RetrievalScores | null> {
  const { height, width, channels } = data.shape;
  const numValues = height * width * channels;
  const pixels = pixelKeeper((wanted) => data.evaluation(wanted), unseen.items.length, numValues);
  if (pixels === null) return null;
  await pixels.load(Int32Array.from(unseen.items.keys()));
  const distinct = await (data.test as HeldOut).distinct();
  const scores = await scoreUnseen(unseen, withoutCopies(pixels.embedded(), distinct), numValues);
  const embedding = 'pixels minus the mean image of the evaluated set';
  return { ...scores, conventions: { ...scores.conventions, embedding } };
}

/** Builds the coordinator's `evaluation` message. Its `conventions` say how the metrics were computed. */
export function scoresMessage(
  what: 'unseen' | 'validation' | 'pretrained' | 'raw-pixels',
  step: number,
  scores: RetrievalScores,
  split: DatasetSplit,
): ControlBodies['evaluation'] {
  const numClasses = split.unseen?.classes.length ?? 0;
  const numTrained = countTrainedClasses(split);
  const trained = `${numTrained} of the ${numClasses} evaluated classes were also trained, on other images`;
  const conventions = { ...(numTrained > 0 && { [TRAINED_CLASSES]: trained }), ...scores.conventions };
  return {
    step,
    what,
    scores: SCORE_NAMES.map((name) => ({ name, value: scores[name], margin: scores.margins[name] })),
    conventions: Object.entries(conventions).map(([name, text]) => `${name}: ${text}`),
    numImages: scores.numQueries,
    numClasses,
  };
}
