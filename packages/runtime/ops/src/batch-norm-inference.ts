import * as tf from '@tensorflow/tfjs-core';
import { asImages, type BatchNormOptions, assertRank2Or4 } from './batch-norm.ts';
import { batchNormSums } from './channel-sums.ts';
import { firstGradient, type KernelDefinition, runKernel } from './kernel.ts';

/**
 * Batch norm with given statistics, as in PyTorch's eval mode: y = (x − mean) / √(variance + ε) · scale + offset. No
 * gradient flows to the statistics.
 *
 * @param x - [B, C] or [B, H, W, C].
 * @throws OpInputError for another rank
 */
export function batchNormInference<X extends tf.Tensor>(
  x: X,
  scale: tf.Tensor1D,
  offset: tf.Tensor1D,
  mean: tf.Tensor1D,
  variance: tf.Tensor1D,
  options: BatchNormOptions,
): X {
  assertRank2Or4('batchNormInference', x);
  const inputs = { x: asImages(x), scale, offset, mean, variance };
  const [y] = runKernel(BATCH_NORM_INFERENCE, inputs, { epsilon: options.epsilon });
  return tf.reshape(y as tf.Tensor, x.shape) as X;
}

const BATCH_NORM_INFERENCE: KernelDefinition<'x' | 'scale' | 'offset' | 'mean' | 'variance'> = {
  name: 'CircletBatchNormInference',
  composed: ({ x, scale, offset, mean, variance }, attributes) => {
    const factor = tf.mul(scale, tf.rsqrt(tf.add(variance, attributes['epsilon'] as number)));
    return [tf.add(tf.mul(x, factor), tf.sub(offset, tf.mul(mean, factor)))];
  },
  gradient: {
    inputsToSave: ['x', 'scale', 'mean', 'variance'],
    gradFunc: (dys, saved, attributes) => {
      const [x, scale, mean, variance] = saved as [tf.Tensor, tf.Tensor, tf.Tensor, tf.Tensor];
      const dy = firstGradient(dys);
      const epsilon = attributes['epsilon'] as number;
      const [dScale, dOffset] = batchNormSums(dy, x, mean, variance, epsilon);
      return {
        x: () => tf.mul(dy, tf.mul(scale, tf.rsqrt(tf.add(variance, epsilon)))),
        scale: () => dScale,
        offset: () => dOffset,
        mean: () => tf.zerosLike(mean),
        variance: () => tf.zerosLike(variance),
      };
    },
  },
};
