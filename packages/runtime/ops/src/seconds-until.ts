import * as tf from '@tensorflow/tfjs-core';
import { type KernelDefinition, runKernel } from './kernel.ts';

/**
 * Returns the seconds from the start of a compiled graph's run until x was computed. The graph must use x elsewhere
 * too, or TensorFlow prunes it. The op has no gradient.
 *
 * The result is NaN in eager mode, on a GPU, where ops are queued ahead of time, and in deterministic mode, where
 * TensorFlow has no clock.
 */
export function secondsUntil(x: tf.Tensor): tf.Scalar {
  return runKernel(SECONDS_UNTIL, { x })[0] as tf.Scalar;
}

const SECONDS_UNTIL: KernelDefinition<'x'> = {
  name: 'CircletSecondsUntil',
  // This fallback runs on backends that have no kernel of this name.
  composed: () => [tf.scalar(NaN)],
};
