import * as tf from '@tensorflow/tfjs-core';
import { withGradient } from './custom-gradient.ts';
import { hasHalfTextures, isWebGl } from './webgl.ts';

/**
 * Subtracting this masks a logit out. It is finite, because −Infinity gives NaN for a fully masked row. It lies far
 * beyond every real logit (Circle loss at scale γ = 1024 reaches ±4032), and twice its value still fits in the backend's floats.
 */
export function maskOffset(): number {
  return hasHalfTextures() ? 2e4 : 1e30;
}

/**
 * Computes a masked `logsumexp` of each row of [N, K]. A fully masked row gives about −1e30, which a softplus turns
 * into a loss of 0 with gradient 0. The gradient reuses the exponentials of the forward pass.
 *
 * @param excluded_NK A float32 mask that is 1 for the entries to leave out.
 */
export function logSumExp(z_NK: tf.Tensor2D, excluded_NK?: tf.Tensor2D): tf.Tensor1D {
  return withGradient([z_NK], () => {
    const kept_NK = excluded_NK === undefined ? z_NK : tf.sub(z_NK, tf.mul(excluded_NK, maskOffset()));
    const largest_N1 = tf.max(kept_NK, 1, true);
    const shifted_NK = tf.sub(kept_NK, largest_N1);
    // WebGL pads odd sizes, and computes on the padding too. An overflow there would make the gradient's product NaN.
    const terms_NK = tf.exp(isWebGl() ? tf.minimum(shifted_NK, 0) : shifted_NK);
    const total_N1 = tf.sum(terms_NK, 1, true);
    return {
      value: tf.squeeze<tf.Tensor1D>(tf.add(largest_N1, tf.log(total_N1)), [1]),
      saved: [terms_NK, total_N1],
      gradient: (dy_N, [terms, total]) => [tf.mul(terms!, tf.div(tf.expandDims(dy_N, 1), total!))],
    };
  });
}

/** Computes log(1 + exp x) with full relative precision, because a converged loss can be as small as 1e-12. */
export function softplus<X extends tf.Tensor>(x: X): X {
  return withGradient<X>([x], () => ({
    value: tf.add<X>(tf.relu(x), log1p(tf.exp(tf.neg(tf.abs(x))))),
    saved: [x],
    gradient: (dy, [kept]) => [tf.mul(dy, tf.sigmoid(kept!))],
  }));
}

/** log(1 + y) = 2 artanh(y / (2 + y)). tf.log1p of the wasm backend adds the 1 first and so returns 0 for 1e-8. */
function log1p<X extends tf.Tensor>(y: X): X {
  return tf.mul<X>(tf.atanh(tf.div(y, tf.add(y, 2))), 2);
}
