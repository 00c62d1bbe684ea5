import { warnOfUnknownOptions } from '@circlet/common/internal';
import type { Tensor2D } from '@tensorflow/tfjs-core';
import { l2Normalize, parameterOf } from '../layers/layers.ts';
import { networkTable } from '../network-table.ts';
import type { ForwardContext, LinearProbe, Network, Stem } from '../network.ts';
import { tf } from '../runtime.ts';

/** The names of the linear layer's parameters begin with this. */
export const PROBE_PREFIX = 'probe.';

const ZERO = { kind: 'constant', value: 0 } as const;

/** Freezes a backbone and adds a trainable {@link withProjection}, which weight decay pulls back towards the identity. */
export function withLinearProbe(backbone: Network): Network {
  const frozen: Network = {
    ...backbone,
    parameters: backbone.parameters.map((spec) => ({ ...spec, trainable: false })),
    forward: (images_BHWC, context) => backbone.forward(images_BHWC, { ...context, training: false }),
  };
  const network = withProjection(frozen, { trainable: true });
  const stem = (): Stem => ({
    length: backbone.embeddingDimension,
    forward: (images_BHWC, context) => frozen.forward(images_BHWC, context).embeddings_BD,
  });
  return { ...network, probe: network.projection, stem };
}

/**
 * Adds one linear layer to a backbone's normalised embeddings: x + x·W + b. W and b start at 0, which gives the
 * backbone's own similarities. Shapes: B = batch size, D = embedding dimension, HWC = image.
 */
export function withProjection(
  backbone: Network,
  options: { readonly trainable: boolean },
): Network & { readonly projection: LinearProbe } {
  warnOfUnknownOptions('withProjection', options, { trainable: true });
  const dimension = backbone.embeddingDimension;
  const table = networkTable();
  const weight = table.parameter(`${PROBE_PREFIX}weight`, [dimension, dimension], 'weight', ZERO, options);
  const bias = table.parameter(`${PROBE_PREFIX}bias`, [dimension], 'bias', ZERO, options);
  const project = (features_BD: Tensor2D, context: ForwardContext): Tensor2D => {
    const x_BD = l2Normalize(features_BD);
    return tf.add(x_BD, tf.add(tf.matMul(x_BD, parameterOf(context, weight) as Tensor2D), parameterOf(context, bias)));
  };
  return {
    ...backbone,
    parameters: [...backbone.parameters, ...table.parameters],
    folded: [...backbone.folded, ...table.folded()],
    projection: { backbone, folded: table.folded(), project },
    forward(images_BHWC, context) {
      const result = backbone.forward(images_BHWC, context);
      return { ...result, embeddings_BD: project(result.embeddings_BD, context) };
    },
  };
}
