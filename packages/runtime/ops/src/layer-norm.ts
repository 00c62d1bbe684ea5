import * as tf from '@tensorflow/tfjs-core';
import { fusedLayer } from './fusible.ts';
import { firstGradient, type KernelDefinition, runKernel } from './kernel.ts';

/** Layer normalisation of M rows of D features, as `torch.nn.LayerNorm`. It always computes in float32. */
export function layerNorm(
  x_MD: tf.Tensor2D,
  scale_D: tf.Tensor1D,
  offset_D: tf.Tensor1D,
  epsilon: number,
): tf.Tensor2D {
  return runKernel(LAYER_NORM, { x: x_MD, scale: scale_D, offset: offset_D }, { epsilon })[0] as tf.Tensor2D;
}

function standardise(x_MD: tf.Tensor, epsilon: number): { normalised_MD: tf.Tensor; inverseStd_M1: tf.Tensor } {
  const centred_MD = tf.sub(x_MD, tf.mean(x_MD, 1, true));
  const inverseStd_M1 = tf.rsqrt(tf.add(tf.mean(tf.square(centred_MD), 1, true), epsilon));
  return { normalised_MD: tf.mul(centred_MD, inverseStd_M1), inverseStd_M1 };
}

/** A custom op, whose forward pass and gradient are each one fused layer. */
const LAYER_NORM: KernelDefinition<'x' | 'scale' | 'offset'> = {
  name: 'CircletLayerNorm',
  composed: ({ x, scale, offset }, attributes) => {
    const epsilon = attributes['epsilon'] as number;
    return fusedLayer({
      name: 'layer_norm',
      epsilon,
      inputs: [x, scale, offset],
      feedsProducts: false, // The output stays float32. True would allow 16 bits, for a matmul that follows.
      body: (x_MD, scale_D, offset_D) => [tf.add(tf.mul(standardise(x_MD, epsilon).normalised_MD, scale_D), offset_D)],
    });
  },
  gradient: {
    inputsToSave: ['x', 'scale'],
    gradFunc: (dys, saved, attributes) => {
      const epsilon = attributes['epsilon'] as number;
      const [dx_MD, dScale_D, dOffset_D] = fusedLayer({
        name: 'layer_norm_gradient',
        epsilon,
        inputs: [firstGradient(dys), ...saved],
        feedsProducts: false,
        body(dy_MD, x_MD, scale_D) {
          const { normalised_MD, inverseStd_M1 } = standardise(x_MD, epsilon);
          // With n = the normalised x and dn = dy · scale, dx = (dn − mean(dn) − n · mean(dn · n)) / std.
          const dn_MD = tf.mul(dy_MD, scale_D);
          const projection_MD = tf.mul(normalised_MD, tf.mean(tf.mul(dn_MD, normalised_MD), 1, true));
          return [
            tf.mul(tf.sub(tf.sub(dn_MD, tf.mean(dn_MD, 1, true)), projection_MD), inverseStd_M1),
            tf.sum(tf.mul(dy_MD, normalised_MD), 0),
            tf.sum(dy_MD, 0),
          ];
        },
      }) as [tf.Tensor, tf.Tensor, tf.Tensor];
      return { x: () => dx_MD, scale: () => dScale_D, offset: () => dOffset_D };
    },
  },
};
