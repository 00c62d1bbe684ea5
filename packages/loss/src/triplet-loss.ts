import * as tf from '@tensorflow/tfjs-core';
import { throwIfAny, numberProblems, enumProblems } from './option-checks.ts';
import type { MemoryLoss } from './contract.ts';
import { asCondition, noGrad } from './custom-gradient.ts';
import { batchGeometry, maskedMax, beyondHardestPositive, maskedMin } from './distances.ts';
import { hinge } from './hinge.ts';
import { normalizeMemory } from './memory.ts';
import { pairLoss } from './pair-loss.ts';
import { type PairMasks, pairMasks, pairTallies } from './pairs.ts';
import { lossResult } from './result.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

// Shapes: B = anchors, R = their partners (the batch, then any cross-batch memory), D = embedding dimension.

export interface TripletOptions {
  /**
   * - `hard` (default): the farthest positive against the nearest negative of each anchor (Hermans et al., 2017, Eq. 5).
   * - `semi-hard`: every positive against the nearest negative that is farther than it, or the farthest of all if there is none
   *   (Schroff et al., CVPR 2015, section 3.2), averaged over the anchor's positives. Takes memory of B³.
   */
  readonly mining?: 'hard' | 'semi-hard';
  /** The distance by which the negative should be farther away than the positive. Default: 0.3. */
  readonly margin?: number;
  /** L2-normalizes the embeddings first. Default: true. */
  readonly normalize?: boolean;
}

/**
 * Creates triplet loss, [d(a, p) − d(a, n) + m]₊ with Euclidean distances. It mines the triplets within the batch.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = tripletLoss({ margin: 0.3, mining: 'hard' })(embeddings, labels);
 */
export function tripletLoss(options: TripletOptions = {}): MemoryLoss {
  const { mining = 'hard', margin = 0.3, normalize = true } = options;
  warnOfUnknownOptions('tripletLoss', options, { mining, margin, normalize });
  const name = `triplet-${mining}`;
  throwIfAny('triplet', [...enumProblems('mining', mining, ['hard', 'semi-hard']), ...numberProblems({ margin })]);
  return pairLoss({ name, acceptsMemory: true }, (embeddings_BD, labels_B, memory) => {
    const normalizedMemory = normalizeMemory(name, memory, embeddings_BD);
    const { cosines_BR, distances_BR, nonzero_B } = batchGeometry(embeddings_BD, normalize, normalizedMemory);
    const masks = pairMasks(labels_B, nonzero_B, normalizedMemory);
    const losses_B = (mining === 'hard' ? batchHard : semiHard)(distances_BR, masks, margin);
    const separated_BR = beyondHardestPositive(distances_BR, masks.positive_BR, margin);
    return lossResult(
      zeroInvalidAnchors(losses_B, masks),
      masks.valid_B,
      pairTallies(masks, cosines_BR, separated_BR, nonzero_B),
    );
  });
}

function batchHard(distances_BR: tf.Tensor2D, masks: PairMasks, margin: number): tf.Tensor1D {
  const positive_B = maskedMax(distances_BR, masks.positive_BR);
  const negative_B = maskedMin(distances_BR, masks.negative_BR);
  return hinge(tf.add(tf.sub(positive_B, negative_B), margin)) as tf.Tensor1D;
}

function semiHard(distances_BR: tf.Tensor2D, masks: PairMasks, margin: number): tf.Tensor1D {
  // The three axes are anchor, positive and negative. `isFarther_BRR` marks the negatives beyond the positive.
  const toNegative_B1R = tf.expandDims(distances_BR, 1);
  const isNegative_B1R = tf.expandDims(masks.negative_BR, 1);
  const isFarther_BRR = noGrad([distances_BR, isNegative_B1R], () =>
    tf.mul(tf.cast(tf.greater(toNegative_B1R, tf.expandDims(distances_BR, 2)), 'float32'), isNegative_B1R),
  );
  const hasFarther_BR = noGrad([isFarther_BRR], () => tf.greater(tf.max(isFarther_BRR, 2), 0));
  // Each positive mines the nearest of those negatives. If it has none, it takes the anchor's farthest negative.
  const toNearest_BR = maskedMin(tf.tile(toNegative_B1R, [1, distances_BR.shape[1], 1]), isFarther_BRR);
  const toFarthest_B1 = tf.expandDims(maskedMax(distances_BR, masks.negative_BR), 1);
  const toMined_BR = tf.where(hasFarther_BR, toNearest_BR, tf.mul(toFarthest_B1, tf.onesLike(toNearest_BR)));
  const losses_BR = hinge(tf.add(tf.sub(distances_BR, toMined_BR), margin));
  const kept_BR = tf.where(asCondition(masks.positive_BR), losses_BR, tf.zerosLike(losses_BR));
  return tf.div(tf.sum(kept_BR, 1), tf.maximum(masks.numPositive_B, 1));
}

/** Zeroes anchors without a positive or a negative. Their distance is ∓1e30, so multiplying by a mask is unsafe. */
function zeroInvalidAnchors(losses_B: tf.Tensor1D, masks: PairMasks): tf.Tensor1D {
  return tf.where(asCondition(masks.valid_B), losses_B, tf.zerosLike(losses_B));
}
