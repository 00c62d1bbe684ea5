import * as tf from '@tensorflow/tfjs-core';
import { maskOffset } from './log-sum-exp.ts';
import { positiveProblems, throwIfAny } from './option-checks.ts';
import type { LossResult, PairLevelLoss } from './contract.ts';
import { noGrad, detached } from './custom-gradient.ts';
import { batchCosines } from './distances.ts';
import { hinge } from './hinge.ts';
import { pairLoss } from './pair-loss.ts';
import { pairMasks, pairTallies, upperTriangle, withAnyPair } from './pairs.ts';
import { splitEqually, meanOfParts } from './parts.ts';
import { lossResult } from './result.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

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
 * Creates the loss of the hard-aware deeply cascaded embedding (Yuan et al., ICCV 2017), with the gradient of the
 * authors' code. The embedding concatenates equally long levels, and each has a contrastive loss on its hardest pairs.
 * With distances d between unit vectors, and counts n of the selected pairs that have a nonzero loss:
 *
 *     L = Σ_levels ½ (Σ d_p² + w Σ [m − d_n²]₊) / (n_p + 2 n_n)
 *
 * In the paper a level selects among the previous level's pairs. Like the authors' code, this version selects among
 * all pairs, and keeps ties. The statistics are means over the levels.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = hdcLoss({ hardShares: [1, 0.5, 0.2] })(tf.randomNormal([4, 12]), labels);
 */
export function hdcLoss(options: HdcLossOptions = {}): PairLevelLoss {
  const { hardShares = [1, 0.5, 0.2], margin = 1, negativeWeight = 10 } = options;
  warnOfUnknownOptions('hdcLoss', options, { hardShares, margin, negativeWeight });
  const name = 'hdc';
  const areFractions = hardShares.length > 0 && hardShares.every((fraction) => fraction > 0 && fraction <= 1);
  throwIfAny(name, [
    ...(areFractions ? [] : [`hardShares must be numbers above 0 and at most 1, got [${hardShares.join(', ')}]`]),
    ...positiveProblems({ margin, negativeWeight }),
  ]);

  const levelLoss = (level_BE: tf.Tensor2D, labels_B: tf.Tensor1D, fraction: number): LossResult => {
    const { cosines_BR, nonzero_B } = batchCosines(level_BE);
    // Each pair has its own loss, so an anchor counts even if it has only positives or only negatives.
    const masks = withAnyPair(pairMasks(labels_B, nonzero_B));
    // Unit vectors have d² = 2 (1 − cosine), which is also a positive pair's loss. `hinge` is max(x, 0).
    const squaredDistances_BR = hinge(tf.mul<tf.Tensor2D>(tf.sub(1, cosines_BR), 2));
    const negativeLosses_BR = tf.mul<tf.Tensor2D>(hinge(tf.sub(margin, squaredDistances_BR)), negativeWeight);
    const hardPositive_BR = hardestPairs(squaredDistances_BR, masks.positive_BR, fraction);
    const hardNegative_BR = hardestPairs(negativeLosses_BR, masks.negative_BR, fraction);
    const losses_BR = tf.add(tf.mul(squaredDistances_BR, hardPositive_BR), tf.mul(negativeLosses_BR, hardNegative_BR));
    const divisor = tf.maximum(tf.add(tf.sum(hardPositive_BR), tf.mul(tf.sum(hardNegative_BR), 2)), 1);

    // L is a sum, but the result is averaged over anchors and levels, so the scale multiplies by both counts. The ¼ is
    // the ½ in L, times ½ because a pair's loss is counted twice below, in its row and in its column.
    const numAnchors = tf.sum(masks.valid_B);
    const numLevels = hardShares.length;
    const scale = tf.div(tf.mul(numAnchors, numLevels / 4), divisor);
    const losses_B = tf.mul<tf.Tensor1D>(tf.add(tf.sum(losses_BR, 0), tf.sum(losses_BR, 1)), scale);
    const isBeyondMargin_BR = tf.greater<tf.Tensor2D>(detached(squaredDistances_BR), margin);
    const statistics = pairTallies(masks, cosines_BR, isBeyondMargin_BR, nonzero_B);
    return lossResult(losses_B, masks.valid_B, statistics);
  };

  return pairLoss({ name, acceptsMemory: false }, (embeddings_BD, labels_B) => {
    const levels = splitEqually('embeddings', embeddings_BD, { of: hardShares.length });
    return meanOfParts(
      hardShares.map((fraction, level) => levelLoss(levels[level] as tf.Tensor2D, labels_B, fraction)),
    );
  });
}

/**
 * Narrows a mask of pairs to the given fraction with the largest losses, without those of loss 0. Each pair counts
 * once, above the diagonal. With the losses 3, 0, 5 and 1, a fraction of 0.5 keeps the pairs with 3 and 5.
 */
function hardestPairs(losses_BR: tf.Tensor2D, mask_BR: tf.Tensor2D, fraction: number): tf.Tensor2D {
  return noGrad([losses_BR, mask_BR], () => {
    const upperMask_BR = tf.mul(mask_BR, upperTriangle(...mask_BR.shape));
    const masked_BR = tf.mul(losses_BR, upperMask_BR);
    const descending_N = tf.topk(tf.reshape(masked_BR, [-1]), masked_BR.size).values;
    // The threshold is the k-th largest loss. A mask finds it, because k is unknown when the graph is compiled.
    const ranks_N = tf.range(1, masked_BR.size + 1);
    const k = tf.mul(tf.sum(upperMask_BR), fraction);
    const isTopK_N = tf.lessEqual(ranks_N, k);
    const threshold = tf.min(tf.where(isTopK_N, descending_N, tf.fill(descending_N.shape, maskOffset())));
    const isHard_BR = tf.logicalAnd<tf.Tensor2D>(tf.greaterEqual(masked_BR, threshold), tf.greater(masked_BR, 0));
    return tf.cast(isHard_BR, 'float32');
  });
}
