import * as tf from '@tensorflow/tfjs-core';
import type { LossResult } from './contract.ts';

/** The sum and count of a mean. The mean is 0 if the count is. */
export interface Tally {
  readonly sum: tf.Scalar;
  readonly count: tf.Scalar;
}

/** The raw statistics of a batch, from which `lossResult` computes the means that are logged. */
export interface Tallies {
  /** This and `negative` sum the similarities of same-class pairs and of different-class pairs. */
  readonly positive: Tally;
  readonly negative: Tally;
  /** This counts the negative pairs that already lie beyond the loss's margin. */
  readonly pastBoundary: Tally;
  /** The number of embeddings with a norm near 0, which the loss ignores. */
  readonly zeroVectors: tf.Scalar;
  /** A few rows of the similarity matrix for plots, and not a training sample. */
  readonly sample: Sample;
}

/** An excerpt of the similarities, for plots. The R rows are anchors, and the K columns are samples or classes. */
export interface Sample {
  readonly similarities_RK: tf.Tensor2D;
  /** 1 positive, −1 negative, 0 neither. */
  readonly kinds_RK: tf.Tensor2D;
}

/** Builds a loss's result from B anchors' losses. `losses_B` and the mask `valid_B` are 0 for ignored anchors. */
export function lossResult(losses_B: tf.Tensor1D, valid_B: tf.Tensor1D, tallies: Tallies): LossResult {
  const validAnchors = tf.sum<tf.Scalar>(valid_B);
  return {
    loss: meanOverAnchors(losses_B, validAnchors),
    losses_B,
    valid_B,
    statistics: {
      meanPositive: mean(tallies.positive),
      meanNegative: mean(tallies.negative),
      pastBoundary: mean(tallies.pastBoundary),
      validAnchors,
      zeroVectors: tallies.zeroVectors,
    },
    sample_2RK: tf.stack([tallies.sample.similarities_RK, tallies.sample.kinds_RK]) as tf.Tensor3D,
  };
}

/** @param losses_B 0 where the anchor is not valid */
export function meanOverAnchors(losses_B: tf.Tensor1D, validAnchors: tf.Scalar): tf.Scalar {
  return mean({ sum: tf.sum(losses_B), count: validAnchors });
}

function mean({ sum, count }: Tally): tf.Scalar {
  return tf.div(sum, tf.maximum(count, 1));
}
