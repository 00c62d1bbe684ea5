import * as tf from '@tensorflow/tfjs-core';
import { withGradient } from './custom-gradient.ts';

// Shapes: B = samples, D = embedding dimension, C = classes.

/**
 * A vector whose squared norm is below this counts as zero. Dividing by a smaller norm would only amplify rounding
 * noise: libraries that divide by max(norm, 1e-12) return gradients of 1e14 for a zero vector.
 */
const SMALLEST_SQUARED_NORM = 1e-12;

export interface UnitRows {
  /** The rows x / ‖x‖. Zero vectors stay 0 and get no gradient. */
  readonly unit_BD: tf.Tensor2D;
  /** The mask is 0 for zero vectors, and otherwise 1. A row with NaN gets 1, so that the loss shows it. */
  readonly nonzero_B: tf.Tensor1D;
}

export function unitRows(x_BD: tf.Tensor2D): UnitRows {
  const { inverse: inverse_B1, nonzero: nonzero_B1 } = inverseNorms(x_BD);
  const unit_BD = withGradient([x_BD], () => {
    const value = tf.mul<tf.Tensor2D>(x_BD, inverse_B1);
    return {
      value,
      saved: [value, inverse_B1],
      // The part of the gradient along x cannot change the direction.
      gradient: (dy, [unit, inverse]) => [
        tf.mul(inverse!, tf.sub(dy, tf.mul(unit!, tf.sum(tf.mul(dy, unit!), 1, true)))),
      ],
    };
  });
  return { unit_BD, nonzero_B: tf.squeeze(nonzero_B1, [1]) };
}

/** Returns only the mask of {@link unitRows}. */
export function nonzeroRows(x_BD: tf.Tensor2D): tf.Tensor1D {
  return tf.squeeze(inverseNorms(x_BD).nonzero, [1]);
}

/**
 * Cosines of unit rows to the rows of `weights_CD`.
 *
 * The weights are not normalised themselves: scaling the products costs [B, C] instead of [C, D], and the gradient of the norm
 * is the column sum of dy · cosine.
 */
export function rowCosines(unit_BD: tf.Tensor2D, weights_CD: tf.Tensor2D): tf.Tensor2D {
  const inverse_C = tf.squeeze<tf.Tensor1D>(inverseNorms(weights_CD).inverse, [1]);
  return withGradient([unit_BD, weights_CD], () => {
    const value = tf.mul<tf.Tensor2D>(tf.matMul(unit_BD, weights_CD, false, true), inverse_C);
    return {
      value,
      saved: [unit_BD, weights_CD, inverse_C, value],
      gradient: (dy, [unit, weights, inverse, cosines]) => {
        const scaled_BC = tf.mul(dy, inverse!);
        const along_C1 = tf.expandDims(tf.mul(tf.sum(tf.mul(dy, cosines!), 0), tf.square(inverse!)), 1);
        return [
          tf.matMul(scaled_BC, weights!),
          tf.sub(tf.matMul(scaled_BC, unit!, true, false), tf.mul(weights!, along_C1)),
        ];
      },
    };
  });
}

/** Returns 1 / ‖row‖ and a mask of the nonzero rows, as columns. Both are 0 for a zero vector. */
function inverseNorms(x: tf.Tensor2D): { inverse: tf.Tensor2D; nonzero: tf.Tensor2D } {
  // These results have no gradient. They are computed off the tape, because tfjs cannot differentiate a comparison.
  const constant = (compute: (squared: tf.Tensor2D, isZero: tf.Tensor2D) => tf.Tensor2D): tf.Tensor2D =>
    withGradient([x], () => {
      const squared = tf.sum<tf.Tensor2D>(tf.square(x), 1, true);
      const isZero = tf.cast<tf.Tensor2D>(tf.less(squared, SMALLEST_SQUARED_NORM), 'float32');
      return { value: compute(squared, isZero), saved: [x], gradient: (_dy, [input]) => [tf.zerosLike(input!)] };
    });
  return {
    inverse: constant((squared, isZero) => tf.mul(tf.rsqrt(tf.add(squared, isZero)), tf.sub(1, isZero))),
    nonzero: constant((_squared, isZero) => tf.sub(1, isZero)),
  };
}
