import {
  type ClassHead,
  classHead,
  classHeadOfParts,
  type ClassLevelLoss,
  type EmbeddingMemory,
  type EmbeddingParts,
  type MemoryLoss,
  pairLossOfParts,
} from '@circlet/loss';
import { fp32 } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import type { LossInput, Losses, WeightedLoss } from './losses.ts';
import { type AnchorShard, type BatchResult, lossOfShardedAnchors } from './sharded-anchors.ts';

// Shapes: B = samples of the micro-batch, or of the global batch after an all-gather; D = dimension; C = classes; R =
// anchors that are sampled for plots; K = the samples or classes that each of them is compared with.

/**
 * Each step reports four statistics: the mean positive similarity, the mean negative similarity, the fraction of
 * negative pairs that are already beyond the loss's margin, and the number of valid anchors.
 */
export const NUM_STATISTICS = 4;

/** A scalar loss, with the statistics and samples that are logged beside it. */
export interface Objective {
  /** The backward pass differentiates this scalar. */
  readonly value: tf.Scalar;
  /** The first loss's statistics have shape [NUM_STATISTICS] and no gradient. */
  readonly statistics: tf.Tensor1D;
  /** The first loss's similarities, stacked on marks (1 positive, −1 negative). Null if another graph has them. */
  readonly sample_2RK: tf.Tensor3D | null;
  /** The global batch's detached embeddings for the cross-batch memory, if this graph all-gathers them. */
  readonly remembered_BD?: tf.Tensor2D;
}

/**
 * Computes the class-level losses of one micro-batch, divided by the global batch size. The values and gradients of all
 * micro-batches therefore add up to those of the global batch.
 */
export function classObjective(
  losses: readonly WeightedLoss<ClassLevelLoss>[],
  outputs: Readonly<Record<LossInput, tf.Tensor2D>>,
  head_CD: tf.Tensor2D,
  labels_B: tf.Tensor1D,
  globalBatch: number,
): Objective {
  return fp32(() => {
    const results = losses.map(({ loss, head: computeLoss = classHead(loss), weight, input, parts }) => {
      const result = headOfParts(computeLoss, parts)(outputs[input], head_CD, labels_B);
      return { value: tf.mul<tf.Scalar>(tf.sum(result.losses_B), weight / globalBatch), result };
    });
    // Means are weighted by the micro-batch's fraction of the global batch, and the number of anchors is a plain sum.
    const first = results[0]?.result;
    return {
      value: sumOf(results),
      statistics: statisticsOf(first, labels_B.size / globalBatch, 1),
      sample_2RK: first?.sample_2RK ?? null,
    };
  });
}

/**
 * Computes the pair-level losses over the embeddings of the global batch. All ranks get the same value.
 *
 * @param anchors - This rank's rows if the ranks divide the anchors among them, or null if it computes all pairs.
 * @param numRanks - The statistics are divided by this, so that their all-reduce gives those of the batch.
 * @param memory - The cross-batch memory, for the losses that use one.
 */
export function pairObjective(
  losses: Losses['pairLevel'],
  anchors: AnchorShard | null,
  gathered_BD: tf.Tensor2D,
  labels_B: tf.Tensor1D,
  numRanks: number,
  memory?: EmbeddingMemory,
): Objective {
  return fp32(() => {
    // A loss that `remembers` uses the cross-batch memory. One that `isPerAnchor` can be split over ranks by anchor.
    // One with `parts` applies to each slice of the embedding.
    const results = losses.map(({ loss: fullLoss, weight, remembers, isPerAnchor, parts }) => {
      const loss: MemoryLoss = parts === null ? fullLoss : pairLossOfParts(fullLoss, parts);
      const lossMemory = remembers ? memory : undefined;
      const result =
        anchors !== null && isPerAnchor
          ? lossOfShardedAnchors(loss, anchors, gathered_BD, labels_B, lossMemory)
          : loss(gathered_BD, labels_B, lossMemory);
      return { value: tf.mul<tf.Scalar>(result.loss, weight), result };
    });
    // This sums the losses, and divides only their statistics by the number of ranks.
    return shareOfRanks(results, numRanks);
  });
}

/** Applies a classification head to the whole embedding, or with `parts` to each of its equally long slices. */
export function headOfParts(head: ClassHead, parts: EmbeddingParts | null): ClassHead {
  return parts === null ? head : classHeadOfParts(head, parts);
}

interface WeightedResult {
  readonly value: tf.Scalar;
  readonly result: BatchResult;
}

/** Sums losses that are equal on all ranks. The statistics are divided by `numRanks`, as they are all-reduced later. */
export function shareOfRanks(results: readonly WeightedResult[], numRanks: number): Objective {
  const first = results[0]?.result;
  return {
    value: sumOf(results),
    statistics: statisticsOf(first, 1 / numRanks, 1 / numRanks),
    sample_2RK: first?.sample_2RK ?? null,
  };
}

/** Adds up the objectives' values, and keeps the statistics of the first. */
export function sumOfObjectives(terms: readonly Objective[]): Objective {
  const [first] = terms;
  const remembered_BD = terms.find((term) => term.remembered_BD !== undefined)?.remembered_BD;
  return {
    value: fp32(() => sumOf(terms)),
    statistics: first?.statistics ?? tf.zeros([NUM_STATISTICS]),
    sample_2RK: first?.sample_2RK ?? null,
    ...(remembered_BD === undefined ? {} : { remembered_BD }),
  };
}

function sumOf(results: readonly { readonly value: tf.Scalar }[]): tf.Scalar {
  return tf.addN(results.map(({ value }) => value));
}

function statisticsOf(result: BatchResult | undefined, meanScale: number, countScale: number): tf.Tensor1D {
  if (result === undefined) return tf.zeros([NUM_STATISTICS]);
  const { meanPositive, meanNegative, pastBoundary, validAnchors } = result.statistics;
  return tf.stack([
    tf.mul(meanPositive, meanScale),
    tf.mul(meanNegative, meanScale),
    tf.mul(pastBoundary, meanScale),
    tf.mul(validAnchors, countScale),
  ]) as tf.Tensor1D;
}
