import * as tf from '@tensorflow/tfjs-core';
import { throwIfAny, numberProblems } from './option-checks.ts';
import type { PairLevelLoss } from './contract.ts';
import { asCondition } from './custom-gradient.ts';
import { batchGeometry, beyondHardestPositive } from './distances.ts';
import { hinge } from './hinge.ts';
import { logSumExp, softplus } from './log-sum-exp.ts';
import { pairLoss } from './pair-loss.ts';
import { pairMasks, pairTallies } from './pairs.ts';
import { lossResult } from './result.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

// Shapes: B = R = samples of the batch, D = embedding dimension. Rows and columns are the two samples of a pair.

export interface LiftedStructureOptions {
  /** The distance α by which negatives should be farther away than a positive. Default: 1. */
  readonly margin?: number;
  /** L2-normalizes the embeddings first, which the paper does not. Default: true. */
  readonly normalize?: boolean;
}

/**
 * Creates lifted structured loss (Oh Song et al., CVPR 2016, Eq. 4). It compares each positive pair (i, j) with the
 * negatives k of i and the negatives l of j:
 *
 *     J_ij = log(Σ_k exp(α − d_ik) + Σ_l exp(α − d_jl)) + d_ij,    L = mean of ½ [J_ij]₊²
 *
 * All positive pairs have the same weight, whatever the size of their class. An anchor's loss is its part of that mean.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = liftedStructureLoss({ margin: 1 })(embeddings, labels);
 */
export function liftedStructureLoss(options: LiftedStructureOptions = {}): PairLevelLoss {
  const { margin = 1, normalize = true } = options;
  warnOfUnknownOptions('liftedStructureLoss', options, { margin, normalize });
  const name = 'lifted-structure';
  throwIfAny(name, numberProblems({ margin }));
  return pairLoss({ name, acceptsMemory: false }, (embeddings_BD, labels_B) => {
    const { cosines_BR, distances_BR, nonzero_B } = batchGeometry(embeddings_BD, normalize);
    const masks = pairMasks(labels_B, nonzero_B);
    const { positive_BR, negative_BR, valid_B } = masks;
    const j_BR = tf.add(logSumOverNegatives(distances_BR, negative_BR, margin), distances_BR);
    const losses_BR = tf.mul(tf.square(hinge(j_BR)), 0.5);
    // An anchor is valid if it has a positive and a negative. Without negatives J² overflows, so this selects with
    // `where` instead of multiplying by the mask.
    const validPositive_BR = tf.mul<tf.Tensor2D>(positive_BR, tf.expandDims(valid_B, 1));
    const validLosses_BR = tf.where(asCondition(validPositive_BR), losses_BR, tf.zerosLike(losses_BR));

    // `lossResult` takes the mean over valid anchors, and this factor turns that into the mean over pairs.
    const anchorsPerPair = tf.div(tf.sum(valid_B), tf.maximum(tf.sum(validPositive_BR), 1));
    const isBeyondMargin_BR = beyondHardestPositive(distances_BR, positive_BR, margin);
    const losses_B = tf.mul<tf.Tensor1D>(tf.sum(validLosses_BR, 1), anchorsPerPair);
    const statistics = pairTallies(masks, cosines_BR, isBeyondMargin_BR, nonzero_B);
    return lossResult(losses_B, valid_B, statistics);
  });
}

/** Returns log(Σ_k exp(α − d_ik) + Σ_l exp(α − d_jl)) for every pair (i, j). */
function logSumOverNegatives(distances_BR: tf.Tensor2D, negative_BR: tf.Tensor2D, margin: number): tf.Tensor {
  const exponents_BR = tf.sub<tf.Tensor2D>(margin, distances_BR);
  const excluded_BR = tf.sub<tf.Tensor2D>(1, negative_BR);
  const logSums_B = logSumExp(exponents_BR, excluded_BR);
  // With the log-sums a of sample i and b of sample j, the result is log(exp a + exp b) = a + softplus(b − a).
  const a_B1 = tf.expandDims(logSums_B, 1);
  const b_1R = tf.expandDims(logSums_B, 0);
  return tf.add(a_B1, softplus(tf.sub(b_1R, a_B1)));
}
