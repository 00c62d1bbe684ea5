import * as tf from '@tensorflow/tfjs-core';
import { noGrad, withGradient } from './custom-gradient.ts';
import { hasHalfTextures } from './webgl.ts';

// The gradients here are written by hand with `withGradient`, which is like a `torch.autograd.Function`.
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

/** L2-normalizes each row, like `F.normalize`. For u = x / ‖x‖, the gradient is dx = (dy − u (dy · u)) / ‖x‖. */
export function unitRows(x_BD: tf.Tensor2D): UnitRows {
  const { inverse: inverse_B1, nonzero: nonzero_B1 } = inverseNorms(x_BD);
  const unit_BD = withGradient([x_BD], () => {
    const value = tf.mul<tf.Tensor2D>(x_BD, inverse_B1);
    return {
      value,
      saved: [value, inverse_B1],
      gradient: (dy_BD, saved) => {
        const [u_BD, inverseNorm_B1] = saved as [tf.Tensor, tf.Tensor];
        const dot_B1 = tf.sum(tf.mul(dy_BD, u_BD), 1, true);
        return [tf.mul(inverseNorm_B1, tf.sub(dy_BD, tf.mul(u_BD, dot_B1)))];
      },
    };
  });
  return { unit_BD, nonzero_B: tf.squeeze(nonzero_B1, [1]) };
}

/** Returns only the mask of {@link unitRows}. */
export function nonzeroRows(x_BD: tf.Tensor2D): tf.Tensor1D {
  return tf.squeeze(inverseNorms(x_BD).nonzero, [1]);
}

/**
 * Returns the cosine of each unit row u with each class's weights w. It divides the [B, C] products by the norms, which
 * avoids a normalized [C, D] copy of the weights:
 *
 *     cosine = u · w / ‖w‖
 *     du = Σ_classes (dy / ‖w‖) w
 *     dw = Σ_samples (dy / ‖w‖) u − normTerm w,    where normTerm = Σ_samples dy cosine / ‖w‖²
 */
export function rowCosines(unit_BD: tf.Tensor2D, weights_CD: tf.Tensor2D): tf.Tensor2D {
  const inverse_C = tf.squeeze<tf.Tensor1D>(inverseNorms(weights_CD).inverse, [1]);
  return withGradient([unit_BD, weights_CD], () => {
    const value = tf.mul<tf.Tensor2D>(tf.matMul(unit_BD, weights_CD, false, true), inverse_C);
    return {
      value,
      saved: [unit_BD, weights_CD, inverse_C, value],
      gradient: (dy_BC, saved) => {
        const [u_BD, w_CD, inverseNorm_C, cosines_BC] = saved as [tf.Tensor, tf.Tensor, tf.Tensor, tf.Tensor];
        const dyOverNorm_BC = tf.mul(dy_BC, inverseNorm_C);
        const normTerm_C = tf.mul(tf.sum(tf.mul(dy_BC, cosines_BC), 0), tf.square(inverseNorm_C));
        const normTerm_C1 = tf.expandDims(normTerm_C, 1);
        const du_BD = tf.matMul(dyOverNorm_BC, w_CD);
        const dw_CD = tf.sub(tf.matMul(dyOverNorm_BC, u_BD, true, false), tf.mul(w_CD, normTerm_C1));
        return [du_BD, dw_CD];
      },
    };
  });
}

/** Returns 1 / ‖row‖ and a mask of the nonzero rows, as columns. Both are 0 for a zero vector. */
function inverseNorms(x: tf.Tensor2D): { inverse: tf.Tensor2D; nonzero: tf.Tensor2D } {
  const inverse = noGrad([x], () => {
    const { squared, isZero } = squaredNorms(x);
    // A zero vector gets 1 added, so that its rsqrt is finite before it is masked out.
    return tf.mul<tf.Tensor2D>(tf.rsqrt(tf.add(squared, isZero)), tf.sub(1, isZero));
  });
  const nonzero = noGrad([x], () => tf.sub<tf.Tensor2D>(1, squaredNorms(x).isZero));
  return { inverse, nonzero };
}

function squaredNorms(x: tf.Tensor2D): { squared: tf.Tensor; isZero: tf.Tensor } {
  const squared = tf.sum(tf.square(x), 1, true);
  // In 16 bits, the limit itself rounds to 0.
  const isBelow = hasHalfTextures() ? tf.lessEqual : tf.less;
  return { squared, isZero: tf.cast(isBelow(squared, SMALLEST_SQUARED_NORM), 'float32') };
}
