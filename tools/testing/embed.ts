import type { ForwardContext, Network } from '@circlet/backbone';
import type { TensorMap } from '@circlet/checkpoint';
import * as tf from '@tensorflow/tfjs-core';

/** The network's own forward pass, on whichever backend is set. BHWC in, [B, D] out. */
export function embed(network: Network, tensors: TensorMap, images: Float32Array): Float32Array {
  return tf.tidy(() => {
    const given = (specs: readonly { readonly name: string; readonly shape: readonly number[] }[]) =>
      Object.fromEntries(
        specs.map(({ name, shape }) => [name, tf.tensor(tensors.get(name)?.values as Float32Array, [...shape])]),
      );
    const context: ForwardContext = {
      parameters: given(network.parameters),
      buffers: given(network.buffers),
      training: false,
      batchNorm: 'per-shard',
    };
    const images_BHWC = tf.reshape<tf.Rank.R4>(tf.tensor1d(images), [-1, ...network.inputShape]);
    return network.forward(images_BHWC, context).embeddings_BD.dataSync<'float32'>().slice();
  });
}
