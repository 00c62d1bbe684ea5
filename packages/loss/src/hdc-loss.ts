import * as tf from '@tensorflow/tfjs-core';
import { positiveProblems, throwIfAny } from './option-checks.ts';
import type { LossResult, PairLevelLoss } from './contract.ts';
import { noGrad, detached } from './custom-gradient.ts';
import { batchCosines } from './distances.ts';
import { hinge } from './hinge.ts';
import { pairLoss } from './pair-loss.ts';
import { pairMasks, pairTallies, upperTriangle, withAnyPair } from './pairs.ts';
import { splitEqually, meanOfParts } from './parts.ts';
import { lossResult } from './result.ts';

// Shapes: B = R = batch size, E = embedding dimension of one level of the cascade, D = that of all levels, N = B².

export interface HdcLossOptions {
  /** The fraction of the hardest pairs that each level trains on, in (0, 1]. Default: [1, 0.5, 0.2]. */
  readonly hardShares?: readonly number[];
  /** The squared distance m beyond which a negative pair has no loss. Default: 1. */
  readonly margin?: number;
  /** The weight w of negative pairs. Default: 10. */
  readonly negativeWeight?: number;
}

/**
 * Creates the loss of the hard-aware deeply cascaded embedding (Yuan et al., ICCV 2017), with the gradient of the authors' code.
 * The embedding concatenates equally long levels, and each level trains on its hardest positive and negative pairs. With
 * distances d between unit vectors, and counts n of the selected pairs that have a nonzero loss:
 *
 *     L = Σ_levels ½ (Σ d_p² + w Σ [m − d_n²]₊) / (n_p + 2 n_n)
 *
 * In the paper a level selects among the previous level's pairs. Like the authors' code, this version selects among all pairs,
 * and keeps ties. The statistics are means over the levels.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = hdcLoss({ hardShares: [1, 0.5, 0.2] })(tf.randomNormal([4, 12]), labels);
 */
export function hdcLoss(options: HdcLossOptions = {}): PairLevelLoss {
  const { hardShares = [1, 0.5, 0.2], margin = 1, negativeWeight = 10 } = options;
  const name = 'hdc';
  const areFractions = hardShares.length > 0 && hardShares.every((fraction) => fraction > 0 && fraction <= 1);
  throwIfAny(name, [
    ...(areFractions ? [] : [`hardShares must be numbers above 0 and at most 1, got [${hardShares.join(', ')}]`]),
    ...positiveProblems({ margin, negativeWeight }),
  ]);

  const levelLoss = (level_BE: tf.Tensor2D, labels_B: tf.Tensor1D, fraction: number): LossResult => {
    const { cosines_BR: cosines_BB, nonzero_B } = batchCosines(level_BE);
    const masks = withAnyPair(pairMasks(labels_B, nonzero_B));
    // These are the losses of each pair as a positive (d², for being apart) and as a negative (for being close).
    const apart_BB = hinge(tf.mul<tf.Tensor2D>(tf.sub(1, cosines_BB), 2));
    const close_BB = tf.mul<tf.Tensor2D>(hinge(tf.sub(margin, apart_BB)), negativeWeight);
    const positive_BB = hardest(apart_BB, masks.positive_BR, fraction);
    const negative_BB = hardest(close_BB, masks.negative_BR, fraction);
    const pairs_BB = tf.add(tf.mul(apart_BB, positive_BB), tf.mul(close_BB, negative_BB));
    const count = tf.maximum(tf.add(tf.sum(positive_BB), tf.mul(tf.sum(negative_BB), 2)), 1);
    // Half of a pair goes to each of its samples, scaled so that the mean over anchors and levels is L.
    const scale = tf.div(tf.mul(tf.sum(masks.valid_B), hardShares.length / 4), count);
    const losses_B = tf.mul<tf.Tensor1D>(tf.add(tf.sum(pairs_BB, 0), tf.sum(pairs_BB, 1)), scale);
    const separated_BB = tf.greater<tf.Tensor2D>(detached(apart_BB), margin);
    return lossResult(losses_B, masks.valid_B, pairTallies(masks, cosines_BB, separated_BB, nonzero_B));
  };

  return pairLoss(name, (embeddings_BD, labels_B) => {
    const levels = splitEqually('embeddings', embeddings_BD, { of: hardShares.length });
    return meanOfParts(
      hardShares.map((fraction, level) => levelLoss(levels[level] as tf.Tensor2D, labels_B, fraction)),
    );
  });
}

/** Masks the given fraction of pairs with the largest nonzero losses. Each pair counts once, above the diagonal. */
function hardest(losses_BB: tf.Tensor2D, pairs_BB: tf.Tensor2D, fraction: number): tf.Tensor2D {
  return noGrad([losses_BB, pairs_BB], () => {
    const once_BB = tf.mul(pairs_BB, upperTriangle(...pairs_BB.shape));
    const pairLosses_BB = tf.mul(losses_BB, once_BB);
    const sorted_N = tf.topk(tf.reshape(pairLosses_BB, [-1]), pairLosses_BB.size).values;
    // The number of selected pairs depends on the labels, which are unknown when the graph is compiled. So a mask takes
    // the place of an index.
    const isTaken_N = tf.lessEqual(tf.range(1, pairLosses_BB.size + 1), tf.mul(tf.sum(once_BB), fraction));
    const threshold = tf.min(tf.where(isTaken_N, sorted_N, tf.fill(sorted_N.shape, Infinity)));
    const isHard_BB = tf.logicalAnd<tf.Tensor2D>(
      tf.greaterEqual(pairLosses_BB, threshold),
      tf.greater(pairLosses_BB, 0),
    );
    return tf.cast(isHard_BB, 'float32');
  });
}
