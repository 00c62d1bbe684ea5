import type { Engine } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { numValues } from '../plan/model.ts';

interface Shaped {
  readonly shape: readonly number[];
}

/**
 * On a CPU, concatenating a tensor with more values than this costs more than the ops that it saves. A network has
 * hundreds of smaller ones: norm layers' weights and biases, and PReLU's slopes.
 */
const MAX_SMALL_VALUES = 4096;

/**
 * The same limit on a GPU. Concatenating moves up to 40 more bytes for each value, and saves at least five launches of
 * 5 µs for each tensor. At 1.5 TB/s, these are equal for about a million values.
 */
const MAX_SMALL_VALUES_ON_GPU = 2 ** 20;

/** Returns whether a tensor is so small that it should be processed together with others, as part of one vector. */
export function isSmall(spec: Shaped, { usesGpu = false }: Pick<Engine, 'usesGpu'> = {}): boolean {
  return numValues([spec]) <= (usesGpu ? MAX_SMALL_VALUES_ON_GPU : MAX_SMALL_VALUES);
}

/**
 * Flattens and concatenates one or more tensors, like `torch.nn.utils.parameters_to_vector`. One op can then do the
 * work of hundreds, which matters on a GPU, where launching a small op takes longer than computing it.
 */
export function pack(values: readonly tf.Tensor[]): tf.Tensor1D {
  const vectors = values.map((value) => tf.reshape(value, [value.size]) as tf.Tensor1D);
  return vectors.length === 1 ? (vectors[0] as tf.Tensor1D) : tf.concat(vectors);
}

/** Splits a vector into tensors of these shapes. It is the inverse of {@link pack}. */
export function unpack(vector: tf.Tensor1D, specs: readonly Shaped[]): tf.Tensor[] {
  const sizes = specs.map((spec) => numValues([spec]));
  const vectors = specs.length === 1 ? [vector] : tf.split(vector, sizes);
  return specs.map(({ shape }, index) => tf.reshape(vectors[index] as tf.Tensor, [...shape]));
}
