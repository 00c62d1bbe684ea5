import * as tf from '@tensorflow/tfjs-core';
import { firstGradient, type KernelDefinition, runKernel } from './kernel.ts';

/** Returns Σ x², the squared norm. TensorFlow has a one-pass kernel, and other backends run `composed` below. */
export function sumOfSquares(x: tf.Tensor): tf.Scalar {
  return runKernel(SUM_OF_SQUARES, { x })[0] as tf.Scalar;
}

const SUM_OF_SQUARES: KernelDefinition<'x'> = {
  name: 'CircletSumOfSquares',
  composed: ({ x }) => [tf.sum(tf.square(x))],
  gradient: {
    inputsToSave: ['x'],
    gradFunc: (dys, saved) => {
      const [x] = saved as [tf.Tensor];
      return { x: () => tf.mul(tf.mul(x, 2), firstGradient(dys)) };
    },
  },
};
