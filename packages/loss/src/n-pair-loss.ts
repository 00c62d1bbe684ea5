import * as tf from '@tensorflow/tfjs-core';
import { throwIfAny, numberProblems } from './option-checks.ts';
import type { PairLevelLoss } from './contract.ts';
import { noGrad, detached } from './custom-gradient.ts';
import { batchCosines } from './distances.ts';
import { logSumExp, softplus } from './log-sum-exp.ts';
import { pairLoss } from './pair-loss.ts';
import { masksOf, pairMasks, type PairMasks, pairTallies, upperTriangle } from './pairs.ts';
import { lossResult } from './result.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

// Shapes: B = samples of the batch, D = embedding dimension, R = the samples compared with, which here are the same B.
// Rows are anchors, and columns positives. `nonzero_B` marks the embeddings that are not all zeros.

export interface NPairOptions {
  /** The weight λ of the norm penalty ¼ (‖f‖² + ‖f⁺‖²). Default: 0.002, as in TensorFlow's npairs_loss. */
  readonly normWeight?: number;
  /** L2-normalizes the embeddings first, which the paper does not. Default: false. */
  readonly normalize?: boolean;
}

/**
 * Creates N-pair loss (Sohn, NIPS 2016, Eq. 7). The first sample of each class is the anchor f, and the second is its positive
 * f⁺. The positives of the other classes are its negatives:
 *
 *     L_i = log(1 + Σ_{j≠i} exp(f_iᵀ f_j⁺ − f_iᵀ f_i⁺))
 *
 * Use batches with two images per class, because further samples are ignored. The result's statistic `pastBoundary` is
 * the fraction of negatives that are less similar than the positive.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = nPairLoss({ normWeight: 0.002 })(embeddings, labels);
 */
export function nPairLoss(options: NPairOptions = {}): PairLevelLoss {
  const { normWeight = 0.002, normalize = false } = options;
  warnOfUnknownOptions('nPairLoss', options, { normWeight, normalize });
  const name = 'n-pair';
  throwIfAny(name, [
    ...numberProblems({ normWeight }),
    ...(normWeight < 0 ? [`normWeight must be at least 0, got ${normWeight}`] : []),
  ]);
  return pairLoss({ name, acceptsMemory: false }, (embeddings_BD, labels_B) => {
    const { cosines_BR: cosines_BB, nonzero_B } = batchCosines(embeddings_BD);
    const products_BB = normalize ? cosines_BB : tf.matMul<tf.Tensor2D>(embeddings_BD, embeddings_BD, false, true);
    const masks = anchorsAndPositives(labels_B, nonzero_B);
    const target_B = tf.sum<tf.Tensor1D>(tf.mul(products_BB, masks.positive_BR), 1);
    const others_B = logSumExp(products_BB, /* excluded */ tf.sub(1, masks.negative_BR));
    const squares_B = tf.sum<tf.Tensor1D>(tf.square(embeddings_BD), 1);
    const pairSquaredNorms_B = tf.add(squares_B, tf.sum(tf.mul(tf.expandDims(squares_B, 0), masks.positive_BR), 1));
    const losses_B = tf.add<tf.Tensor1D>(
      softplus(tf.sub(others_B, target_B)),
      tf.mul(pairSquaredNorms_B, normWeight / 4),
    );
    const separated_BB = tf.less<tf.Tensor2D>(detached(products_BB), tf.expandDims(detached(target_B), 1));
    const tallies = pairTallies(masks, cosines_BB, separated_BB, nonzero_B);
    return lossResult(tf.mul(losses_B, masks.valid_B), masks.valid_B, tallies);
  });
}

/** Pairs each class's first sample with its second (positive), and with other classes' second samples (negatives). */
function anchorsAndPositives(labels_B: tf.Tensor1D, nonzero_B: tf.Tensor1D): PairMasks {
  const { positive_BR: positive_BB, negative_BR: negative_BB } = pairMasks(labels_B, nonzero_B);
  const size = labels_B.shape[0];
  const roles_BB = noGrad([positive_BB], () => {
    // This counts, for each sample, the earlier samples of its class in the batch.
    const before_B = tf.sum(tf.mul(positive_BB, upperTriangle(size, size)), 0);
    const isAnchor_B = tf.cast(tf.equal(before_B, 0), 'float32');
    const isPositive_B = tf.cast(tf.equal(before_B, 1), 'float32');
    return tf.mul<tf.Tensor2D>(tf.expandDims(isAnchor_B, 1), tf.expandDims(isPositive_B, 0));
  });
  return masksOf(tf.mul(positive_BB, roles_BB), tf.mul(negative_BB, roles_BB));
}
