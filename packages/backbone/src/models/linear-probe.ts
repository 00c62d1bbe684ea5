import type { Tensor2D } from '@tensorflow/tfjs-core';
import { l2Normalize, parameterOf } from '../layers/layers.ts';
import { networkTable } from '../network-table.ts';
import type { ForwardContext, Network } from '../network.ts';
import { tf } from '../runtime.ts';

/** The names of the probe's parameters begin with this. */
export const PROBE_PREFIX = 'probe.';

const ZERO = { kind: 'constant', value: 0 } as const;

/**
 * Freezes a backbone and adds one trainable linear layer to its normalised embeddings: x + x·W + b. W and b start at 0,
 * so the untrained probe gives the backbone's own similarities, and weight decay pulls it back towards them. `folded`
 * lists the tensors that evaluation reads. Shapes: B = batch size, D = embedding dimension, HWC = image.
 */
export function withLinearProbe(backbone: Network): Network {
  const dimension = backbone.embeddingDimension;
  const table = networkTable();
  const weight = table.parameter(`${PROBE_PREFIX}weight`, [dimension, dimension], 'weight', ZERO);
  const bias = table.parameter(`${PROBE_PREFIX}bias`, [dimension], 'bias', ZERO);
  const project = (features_BD: Tensor2D, context: ForwardContext): Tensor2D => {
    const x_BD = l2Normalize(features_BD);
    return tf.add(x_BD, tf.add(tf.matMul(x_BD, parameterOf(context, weight) as Tensor2D), parameterOf(context, bias)));
  };
  return {
    ...backbone,
    parameters: [...backbone.parameters.map((spec) => ({ ...spec, trainable: false })), ...table.parameters],
    folded: [...backbone.folded, ...table.folded()],
    probe: { backbone, folded: table.folded(), project },
    forward(images_BHWC, context) {
      const features_BD = backbone.forward(images_BHWC, { ...context, training: false }).embeddings_BD;
      const embeddings_BD = project(features_BD, context);
      return { embeddings_BD, features_BD: embeddings_BD };
    },
  };
}
