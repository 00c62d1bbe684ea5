import * as tf from '@tensorflow/tfjs-core';
import { OpInputError } from './errors.ts';
import { runKernel, type KernelDefinition } from './kernel.ts';
import { statelessUniform } from './philox.ts';

export interface DropoutOptions {
  /** The probability that a value is set to zero. It is at least 0 and below 1. */
  readonly rate: number;
  /** Two int32 values. The same seed gives the same mask on any backend. A compiled graph must take it as an input. */
  readonly seed: tf.Tensor;
}

/** Zeroes values at random and scales the rest by 1/(1 − rate) (Srivastava et al. 2014). */
export function dropout<X extends tf.Tensor>(x: X, options: DropoutOptions): X {
  const { rate, seed } = options;
  if (!(rate >= 0 && rate < 1)) {
    throw new OpInputError('dropout', `expected a rate of at least 0 and below 1, got ${rate}`);
  }
  if (rate === 0) {
    return x;
  }
  const [uniform] = runKernel(STATELESS_UNIFORM, { seed }, { shape: x.shape });
  const kept = tf.cast(tf.greaterEqual(uniform as tf.Tensor, rate), 'float32');
  return tf.mul(x, tf.mul(kept, 1 / (1 - rate)));
}

/** Draws uniform numbers in [0, 1) that depend only on the seed. */
const STATELESS_UNIFORM: KernelDefinition<'seed'> = {
  name: 'CircletStatelessUniform',
  composed: ({ seed }, attributes) => {
    const shape = attributes['shape'] as number[];
    const [first = 0, second = 0] = seed.dataSync();
    const values = statelessUniform([first, second], tf.util.sizeFromShape(shape));
    return [tf.tensor(values, shape)];
  },
};

/** Returns the RNG key of a network's dropout layer. It offsets the run's seed by a large stride, so nearby seeds share no masks. */
export function layerSeed(seed: tf.Tensor, layer: number): tf.Tensor {
  return layer === 0 ? seed : tf.sub(seed, tf.tensor1d([layer * 65_537, 0], 'int32'));
}
