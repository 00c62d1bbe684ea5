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

// Shapes: B = R = samples of the batch, D = embedding dimension. Rows and columns are the two samples of a pair.

export interface LiftedStructureOptions {
  /** The distance α by which negatives should be farther away than a positive. Default: 1. */
  readonly margin?: number;
  /** L2-normalizes the embeddings first, which the paper does not. Default: true. */
  readonly normalize?: boolean;
}

/**
 * Creates lifted structured loss (Oh Song et al., CVPR 2016, Eq. 4). It compares each positive pair (i, j) with the negatives of
 * both samples:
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
  const name = 'lifted-structure';
  throwIfAny(name, numberProblems({ margin }));
  return pairLoss(name, (embeddings_BD, labels_B) => {
    const { cosines_BR: cosines_BB, distances_BR: distances_BB, nonzero_B } = batchGeometry(embeddings_BD, normalize);
    const masks = pairMasks(labels_B, nonzero_B);
    const { positive_BR: positive_BB, negative_BR: negative_BB, valid_B } = masks;
    const negative_B = logSumExp(tf.sub<tf.Tensor2D>(margin, distances_BB), tf.sub(1, negative_BB));
    const negative_B1 = tf.expandDims(negative_B, 1);
    // log(exp a + exp b) = a + softplus(b − a).
    const both_BB = tf.add(negative_B1, softplus(tf.sub(tf.expandDims(negative_B, 0), negative_B1)));
    const losses_BB = tf.mul(tf.square(hinge(tf.add(both_BB, distances_BB))), 0.5);
    // This selects instead of multiplying by the mask, because J² overflows for an anchor without negatives.
    const counted_BB = tf.mul<tf.Tensor2D>(positive_BB, tf.expandDims(valid_B, 1));
    const kept_BB = tf.where(asCondition(counted_BB), losses_BB, tf.zerosLike(losses_BB));
    const scale = tf.div(tf.sum(valid_B), tf.maximum(tf.sum(counted_BB), 1));
    // This is only for the logged statistics (tallies): it marks the negatives that are already far enough away.
    const separated_BB = beyondHardestPositive(distances_BB, positive_BB, margin);
    const losses_B = tf.mul<tf.Tensor1D>(tf.sum(kept_BB, 1), scale);
    return lossResult(losses_B, valid_B, pairTallies(masks, cosines_BB, separated_BB, nonzero_B));
  });
}
