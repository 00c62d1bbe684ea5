import * as tf from '@tensorflow/tfjs-core';
import { compiledLayer, fusedLayer, type FusedLayer } from './fusible.ts';

/** Sums over all axes but the last, as the gradient of a bias does. It has no gradient of its own. */
export function channelSums(x: tf.Tensor): tf.Tensor {
  const body = (x: tf.Tensor): tf.Tensor[] => [tf.sum(x, [...x.shape.keys()].slice(0, -1))];
  const [sums] = compiledLayer({ name: 'channel_sums', inputs: [x], feedsProducts: false, body }) ?? body(x);
  return sums as tf.Tensor;
}

/** Returns Σ dy · x̂ and Σ dy for each channel, which are the gradients of a batch norm's scale and offset. */
export function batchNormSums(
  dy: tf.Tensor,
  x: tf.Tensor,
  mean: tf.Tensor,
  variance: tf.Tensor,
  epsilon: number,
): [tf.Tensor, tf.Tensor] {
  const body: FusedLayer['body'] = (dy, x, mean, variance) => [
    tf.mul(tf.sum(tf.mul(dy, tf.sub(x, mean)), [0, 1, 2]), tf.rsqrt(tf.add(variance, epsilon))),
    tf.sum(dy, [0, 1, 2]),
  ];
  const inputs = [dy, x, mean, variance];
  return fusedLayer({ name: 'batch_norm_sums', epsilon, inputs, feedsProducts: false, body }) as [tf.Tensor, tf.Tensor];
}
