import * as tf from '@tensorflow/tfjs-core';
import { channelSums } from './channel-sums.ts';
import { firstGradient, type KernelDefinition, runKernel } from './kernel.ts';

/**
 * Adds one bias to each channel. It is a separate op because TensorFlow fuses it, and the activation after it, into the
 * preceding convolution or matrix product. `tf.add` would take another pass over memory.
 *
 * @param x - [B, C] or [B, H, W, C].
 */
export function biasAdd<X extends tf.Tensor>(x: X, bias_C: tf.Tensor1D): X {
  return runKernel(BIAS_ADD, { x, bias: bias_C })[0] as X;
}

const BIAS_ADD: KernelDefinition<'x' | 'bias'> = {
  name: 'CircletBiasAdd',
  composed: ({ x, bias }) => [tf.add(x, bias)],
  gradient: {
    gradFunc: (dys) => {
      const dy = firstGradient(dys);
      return { x: () => tf.clone(dy), bias: () => channelSums(dy) };
    },
  },
};
