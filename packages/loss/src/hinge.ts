import * as tf from '@tensorflow/tfjs-core';
import { withGradient } from './custom-gradient.ts';

/** Returns max(x, 0), with gradient 0 at 0. */
export function hinge<X extends tf.Tensor>(x: X): X {
  return withGradient([x], () => ({
    value: positivePart(x),
    saved: [x],
    gradient: (dy, [kept]) => [tf.mul(dy, tf.step(kept!))],
  }));
}

/**
 * Returns max(x, 0) for use inside a custom gradient. The wasm backend's `tf.relu` would hide a NaN whose sign bit is
 * set, which is what 0 · ∞ gives on x86.
 */
export function positivePart<X extends tf.Tensor>(x: X): X {
  return tf.where(tf.less(x, 0), tf.zerosLike(x), x);
}
