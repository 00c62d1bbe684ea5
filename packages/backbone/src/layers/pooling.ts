import type { Rank, Tensor, Tensor2D, Tensor4D } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import type { NetworkTable } from '../network-table.ts';
import type { ForwardContext } from '../network.ts';
import { ops, tf } from '../runtime.ts';
import { parameterOf } from './layers.ts';

/** `gem` is the generalized mean with a fixed power. With `gem-learned` the power is the parameter `pool.p`. */
export type Pooling = 'average' | 'maximum' | 'gem' | 'gem-learned';

const POOLINGS = ['average', 'maximum', 'gem', 'gem-learned'] as const;

/** The recipe key `model.pooling`, which several backbones share. */
export const poolingOption: z.ZodType<Pooling | null> = z
  .enum(POOLINGS)
  .nullable()
  .default(null)
  .describe(
    'Global pooling of a ResNet or bn-inception. null means average for a ResNet, and maximum for bn-inception.',
  );

/** Returns a message if the pooling is unknown. */
export function poolingProblems(pooling: Pooling): string[] {
  return POOLINGS.includes(pooling) ? [] : [`pooling must be one of ${POOLINGS.join(', ')}, got ${String(pooling)}`];
}

/** The fixed or initial power of GeM pooling. A power of 1 gives the mean, and ∞ the maximum. */
const GEM_POWER = 3;
/** GeM clamps activations to at least this, so that the root has a finite gradient for a channel of zeros. */
const GEM_FLOOR = 1e-6;

/** Pools feature maps [B, H, W, C] to [B, C]. */
export type Pool = (x_BHWC: Tensor4D, context: ForwardContext) => Tensor2D;

/**
 * Global pooling. GeM (Radenović et al., TPAMI 2018) is (mean of max(x, 1e-6)^p)^(1/p) per channel; its powers are
 * taken in fp32, because cubes of small activations vanish in fewer bits.
 */
export function globalPool(table: NetworkTable, kind: Pooling): Pool {
  if (kind === 'average') return (x_BHWC) => tf.mean(x_BHWC, [1, 2]);
  if (kind === 'maximum') return (x_BHWC) => tf.reshape<Rank.R2>(maxPoolStripes(x_BHWC, 1), [x_BHWC.shape[0], -1]);
  if (kind === 'gem') return (x_BHWC) => generalizedMean(x_BHWC, GEM_POWER);
  // The power has the role of a bias, because weight decay would pull it to 0, where GeM is undefined.
  const power = table.parameter('pool.p', [1], 'bias', { kind: 'constant', value: GEM_POWER });
  return (x_BHWC, context) => generalizedMean(x_BHWC, parameterOf(context, power));
}

function generalizedMean(x_BHWC: Tensor4D, power: Tensor | number): Tensor2D {
  return ops.fp32(() => {
    // With its gradients, `tf.pow` takes several times as long as this.
    const powers_BHWC = tf.exp(tf.mul(tf.log(tf.maximum(x_BHWC, GEM_FLOOR)), power));
    return tf.pow(tf.mean(powers_BHWC, [1, 2]), tf.div(1, power));
  });
}

/**
 * Max-pools horizontal stripes, from [B, H, W, C] to [B, numStripes, 1, C]. As in PyTorch, only one of several equal
 * maxima gets the gradient; `tf.max` would give it to all. `numStripes` must divide H.
 */
export function maxPoolStripes(x_BHWC: Tensor4D, numStripes: number): Tensor4D {
  const [, height, width] = x_BHWC.shape;
  const strip: [number, number] = [height / numStripes, width];
  return tf.maxPool(x_BHWC, strip, strip, 'valid');
}

/** Max pooling with kernel 3, stride 2 and `ceil_mode`, as in Caffe. It pads with zeros, so its input must come from a ReLU. */
export function ceilMaxPool(x_BHWC: Tensor4D): Tensor4D {
  const [, height, width] = x_BHWC.shape;
  const paddingOf = (side: number): [number, number] => [0, side % 2 === 0 ? 1 : 0];
  const padding: [number, number][] = [[0, 0], paddingOf(height), paddingOf(width), [0, 0]];
  const isUnpadded = padding.every(([, after]) => after === 0);
  return ops.maxPool(isUnpadded ? x_BHWC : tf.pad(x_BHWC, padding), { size: 3, stride: 2, padding: 0 });
}
