import type { EmbeddingMemory, LossResult, MemoryLoss } from '@circlet/loss';
import { allGather, withScatteredGradient } from '@circlet/ops';
import type { Recipe } from '@circlet/recipe';
import * as tf from '@tensorflow/tfjs-core';

// Shapes: B = samples of the global batch, A = this rank's samples (its anchors), M = all other samples that they are
// compared with, D = embedding dimension, R = anchors that are sampled for plots, K = their partners.

/** Names the rows of the global batch for which a rank computes the pair-level loss. */
export interface AnchorShard {
  readonly rank: number;
  /** The number of rows on each of at least two ranks, in rank order. */
  readonly rowCounts: readonly number[];
}

/** A loss over the global batch. It is equal on all ranks, except for `sample_2RK`, some similarities for plots. */
export type BatchResult = Pick<LossResult, 'loss' | 'statistics' | 'sample_2RK'>;

/** From this many pairs in a step, dividing them among the ranks saves more time than the reduce-scatter costs. */
const MIN_PAIRS_TO_SHARD = 1_024 * 1_024;

/** Returns whether each rank computes only its anchors' pairs. `memorySize` is 0 without a cross-batch memory. */
export function shardsAnchors({ batch, deterministic }: Recipe, memorySize: number): boolean {
  return batch.shardAnchors ?? (!deterministic && batch.global * (batch.global + memorySize) >= MIN_PAIRS_TO_SHARD);
}

/**
 * Computes a loss that is a mean over anchors, where each of N ranks handles only its own anchors: B²/N pairs instead
 * of B². The other ranks' rows are passed to the loss like a cross-batch memory, so they are partners but not anchors.
 * Their gradient is reduce-scattered.
 *
 * The loss and its gradient equal those of the global batch. The statistics' means are weighted by anchors and not by
 * pairs, which is the same if all classes of a batch have equally many samples.
 */
export function lossOfShardedAnchors(
  loss: MemoryLoss,
  shard: AnchorShard,
  gathered_BD: tf.Tensor2D,
  labels_B: tf.Tensor1D,
  memory: EmbeddingMemory | undefined,
): BatchResult {
  const shared_BD = withScatteredGradient(gathered_BD, {
    name: 'anchors/embeddings',
    counts: shard.rowCounts,
    rank: shard.rank,
  });
  const [local_AD, remote_MD] = splitLocalAndRemote(shared_BD, shard);
  const [localLabels_A, remoteLabels_M] = splitLocalAndRemote(labels_B, shard);
  const partners = {
    embeddings_MD: memory === undefined ? remote_MD : tf.concat([remote_MD, memory.embeddings_MD]),
    labels_M: memory === undefined ? remoteLabels_M : tf.concat([remoteLabels_M, memory.labels_M]),
  };
  return averageOverRanks(loss(local_AD, localLabels_A, partners), shard);
}

/**
 * Splits the rows with the same ops on every rank, even the first and the last. Collective ops run in the order of
 * their depth in the graph, so that depth must not depend on the rank.
 */
function splitLocalAndRemote<X extends tf.Tensor>(rows: X, { rank, rowCounts }: AnchorShard): [X, X] {
  const first = rowCounts.slice(0, rank).reduce((sum, count) => sum + count, 0);
  const numLocal = rowCounts[rank] as number;
  const numRemote = (rows.shape[0] as number) - numLocal;
  // In the doubled rows, those of all other ranks follow this rank's as one contiguous range.
  return [tf.slice(rows, first, numLocal), tf.slice(tf.concat([rows, rows]), first + numLocal, numRemote)];
}

function averageOverRanks({ loss, statistics, sample_2RK }: LossResult, { rank, rowCounts }: AnchorShard): BatchResult {
  const { meanPositive, meanNegative, pastBoundary, validAnchors, zeroVectors } = statistics;
  const weighted = [loss, meanPositive, meanNegative, pastBoundary].map((mean) => tf.mul(mean, validAnchors));
  const row = stackWithGradientOfFirst([...weighted, validAnchors, zeroVectors]);
  // The ranks' rows [1, 6] are gathered and added. Columns 0 to 3 are `weighted`, and 4 and 5 are the two counts.
  const sums = tf.sum(allGather(row, { name: 'anchors/sums', counts: rowCounts.map(() => 1), rank }), 0);
  const sumOfColumn = (index: number): tf.Scalar => tf.reshape(tf.slice(sums, index, 1), []);
  const numValid = sumOfColumn(4);
  const meanOfColumn = (index: number): tf.Scalar => tf.div(sumOfColumn(index), tf.maximum(numValid, 1));
  return {
    loss: meanOfColumn(0),
    statistics: {
      meanPositive: meanOfColumn(1),
      meanNegative: meanOfColumn(2),
      pastBoundary: meanOfColumn(3),
      validAnchors: numValid,
      zeroVectors: sumOfColumn(5),
    },
    sample_2RK,
  };
}

/**
 * Stacks K scalars into a [1, K] row, and passes the gradient only to the first. The others come from comparisons,
 * which tfjs would otherwise try to differentiate.
 */
function stackWithGradientOfFirst([first, ...constants]: readonly tf.Tensor[]): tf.Tensor {
  return tf.customGrad((x) => ({
    value: tf.expandDims(tf.stack([x as tf.Tensor, ...constants])),
    gradFunc: (dy: tf.Tensor) => tf.reshape(tf.slice(dy, [0, 0], [1, 1]), []),
  }))(first as tf.Tensor);
}
