import type { Group } from '@circlet/collective';
import type { ImageDataset } from '@circlet/data';
import type { RetrievalScores } from '@circlet/evaluation';
import {
  BLOCK,
  type Embedded,
  type EmbeddingOptions,
  embedItems,
  pixelKeeper,
  scoreUnseen,
  type TrainingData,
} from '@circlet/inference';
import { type ControlBodies, SCORE_NAMES } from '@circlet/protocol';
import type { Trainer } from '@circlet/training';

/**
 * Embeds all unseen images, shared out over the ranks, and scores them on rank 0.
 *
 * @param inBlocks whether blocks are shared out, and not images: then which are embedded together does not depend on the ranks
 * @param onEmbedded told of all embeddings on rank 0, once they are scored
 * @returns the scores on rank 0, null elsewhere and where there is nothing unseen
 */
export async function evaluateUnseen(
  trainer: Trainer,
  data: TrainingData,
  group: Group,
  dimension: number,
  { inBlocks, signal, onShare }: { readonly inBlocks: boolean } & Required<EmbeddingOptions>,
  onEmbedded: (all: Embedded) => Promise<void> = () => Promise.resolve(),
): Promise<RetrievalScores | null> {
  const { unseen } = data.split;
  if (unseen === null) return null;
  const numImages = unseen.items.length;
  const unit = inBlocks ? BLOCK : 1;
  const numUnits = Math.ceil(numImages / unit);
  const bound = (rank: number): number => Math.min(numImages, unit * Math.floor((rank * numUnits) / group.size));
  const first = bound(group.rank);
  const share = Int32Array.from({ length: bound(group.rank + 1) - first }, (_, index) => first + index);
  const own = await embedItems(trainer, (wanted) => data.evaluation(wanted), share, dimension, { signal, onShare });
  const options = { name: 'evaluation', signal };
  const ones = Array.from({ length: group.size }, () => 1);
  const counts = [...(await group.allGather(Int32Array.of(own.items_N.length), ones, options))];
  const items_N = await group.allGather(own.items_N, counts, options);
  const embeddings = await group.allGather(
    own.embeddings_ND,
    counts.map((count) => count * dimension),
    options,
  );
  if (group.rank !== 0) return null;
  const all = { embeddings_ND: embeddings, items_N };
  const scores = await scoreUnseen(unseen, all, dimension);
  await onEmbedded(all);
  return scores;
}

/** The same retrieval by bare pixels; null where they would not fit into memory. */
export async function evaluateRawPixels(data: TrainingData, unseen: ImageDataset): Promise<RetrievalScores | null> {
  const { height, width, channels } = data.shape;
  const numValues = height * width * channels;
  const pixels = pixelKeeper((wanted) => data.evaluation(wanted), unseen.items.length, numValues);
  if (pixels === null) return null;
  await pixels.load(Int32Array.from(unseen.items.keys()));
  const scores = await scoreUnseen(unseen, pixels.embedded(), numValues);
  const embedding = 'pixels minus the mean image of the evaluated set';
  return { ...scores, conventions: { ...scores.conventions, embedding } };
}

export function scoresMessage(
  what: 'unseen' | 'raw-pixels',
  step: number,
  scores: RetrievalScores,
  { classes }: ImageDataset,
): ControlBodies['evaluation'] {
  return {
    step,
    what,
    scores: SCORE_NAMES.map((name) => ({ name, value: scores[name] })),
    conventions: Object.entries(scores.conventions).map(([name, text]) => `${name}: ${text}`),
    numImages: scores.numQueries,
    numClasses: classes.length,
  };
}
