import * as tf from '@tensorflow/tfjs-core';
import { detached } from './custom-gradient.ts';
import type { Tallies } from './result.ts';

// Shapes: B = batch size, M = size of the cross-batch memory, R = B + M. Rows are anchors, and columns their partners.

/** Which entries of a B × R matrix are positive and negative pairs: float32, 1 or 0. */
export interface PairMasks {
  readonly positive_BR: tf.Tensor2D;
  readonly negative_BR: tf.Tensor2D;
  /** 1 where the anchor has at least one positive and one negative. */
  readonly valid_B: tf.Tensor1D;
  readonly numPositive_B: tf.Tensor1D;
  readonly numNegative_B: tf.Tensor1D;
}

/**
 * Returns the masks of positive and negative pairs. They are computed by ops, so a traced graph holds B labels instead
 * of B² flags.
 *
 * @param nonzero_B 0 for samples with an all-zero embedding, which are left out as anchors and as partners.
 * @param memory The cross-batch memory. Its samples are further partners, and never anchors.
 */
export function pairMasks(
  labels_B: tf.Tensor1D,
  nonzero_B: tf.Tensor1D,
  memory?: { readonly labels_M: tf.Tensor1D; readonly nonzero_M: tf.Tensor1D },
): PairMasks {
  const labels_R = memory === undefined ? labels_B : tf.concat1d([labels_B, memory.labels_M]);
  const nonzero_R = memory === undefined ? nonzero_B : tf.concat1d([nonzero_B, memory.nonzero_M]);
  const same_BR = asFloat(tf.equal(tf.expandDims(labels_B, 1), tf.expandDims(labels_R, 0)));
  const [index_B, index_R] = [tf.range(0, labels_B.shape[0]), tf.range(0, labels_R.shape[0])];
  const offDiagonal_BR = asFloat(tf.notEqual(tf.expandDims(index_B, 1), tf.expandDims(index_R, 0)));
  const bothNonzero_BR = tf.mul(tf.expandDims(nonzero_B, 1), tf.expandDims(nonzero_R, 0));
  return masksOf(
    tf.mul<tf.Tensor2D>(tf.mul(same_BR, offDiagonal_BR), bothNonzero_BR),
    tf.mul<tf.Tensor2D>(tf.sub(1, same_BR), bothNonzero_BR),
  );
}

/** Adds the pair counts and the valid anchors to two masks. */
export function masksOf(positive_BR: tf.Tensor2D, negative_BR: tf.Tensor2D): PairMasks {
  const numPositive_B = tf.sum<tf.Tensor1D>(positive_BR, 1);
  const numNegative_B = tf.sum<tf.Tensor1D>(negative_BR, 1);
  const valid_B = tf.mul<tf.Tensor1D>(tf.minimum(numPositive_B, 1), tf.minimum(numNegative_B, 1));
  return { positive_BR, negative_BR, valid_B, numPositive_B, numNegative_B };
}

/** Also counts anchors with only positives or only negatives as valid, for losses that treat each pair separately. */
export function withAnyPair(masks: PairMasks): PairMasks {
  return { ...masks, valid_B: tf.minimum(tf.add(masks.numPositive_B, masks.numNegative_B), 1) };
}

/** Returns a mask that counts every unordered pair once: 1 above the batch's diagonal, and for the whole memory. */
export function upperTriangle(numAnchors: number, numPartners: number): tf.Tensor2D {
  const [index_B, index_R] = [tf.range(0, numAnchors), tf.range(0, numPartners)];
  return asFloat(tf.less(tf.expandDims(index_B, 1), tf.expandDims(index_R, 0)));
}

/** Plots get the similarity matrix's first rows: about this many entries, but at least MIN_ANCHORS rows. */
const SAMPLE_ENTRIES = 4_096;
const MIN_ANCHORS = 8;

/**
 * Sums up a batch's statistics for the logs. `separated_BR` is true for negatives that already satisfy the loss's
 * margin, which `pastBoundary` counts. `sample` is for plots: the first rows of the cosines, and whether each pair is
 * positive (1), negative (−1) or neither (0). Its two `_RK` fields have the shape [plotted anchors, partners].
 */
export function pairTallies(
  masks: PairMasks,
  cosines_BR: tf.Tensor2D,
  separated_BR: tf.Tensor2D,
  nonzero_B: tf.Tensor1D,
): Tallies {
  const { positive_BR, negative_BR, valid_B, numPositive_B, numNegative_B } = masks;
  const cosines = detached(cosines_BR);
  const validNegative_BR = tf.mul(negative_BR, tf.expandDims(valid_B, 1));
  return {
    positive: { sum: tf.sum(tf.mul(cosines, positive_BR)), count: tf.sum(numPositive_B) },
    negative: { sum: tf.sum(tf.mul(cosines, negative_BR)), count: tf.sum(numNegative_B) },
    pastBoundary: {
      sum: tf.sum(tf.mul(asFloat(separated_BR), validNegative_BR)),
      count: tf.sum(tf.mul(numNegative_B, valid_B)),
    },
    zeroVectors: tf.sub(nonzero_B.shape[0], tf.sum(nonzero_B)),
    sample: { similarities_RK: firstAnchors(cosines), kinds_RK: firstAnchors(tf.sub(positive_BR, negative_BR)) },
  };
}

function firstAnchors(x_BR: tf.Tensor2D): tf.Tensor2D {
  const [numAnchors, numPartners] = x_BR.shape;
  const numRows = Math.min(numAnchors, Math.max(MIN_ANCHORS, Math.floor(SAMPLE_ENTRIES / numPartners)));
  return tf.slice2d(x_BR, [0, 0], [numRows, numPartners]);
}

function asFloat(mask: tf.Tensor): tf.Tensor2D {
  return tf.cast(mask as tf.Tensor2D, 'float32');
}
