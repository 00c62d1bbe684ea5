import * as tf from '@tensorflow/tfjs-core';
import { uniformStream } from './random.ts';

// A P×K sampler repeats the samples of a small class. A copy is trivially its original's nearest neighbor, so a metric
// must find the copies, although it is told nothing about the sampler.
// Shapes: B = batch size, N = values of one sample.

/** Rows count as equal if they differ by less than about this fraction of their norm, which allows for rounding. */
export const COPY_TOLERANCE = 1e-5;

/** Rows are compared by this many random projections, which takes B² operations each instead of B² · N. */
const NUM_PROJECTIONS = 4;

/**
 * Returns a float32 mask of the pairs of samples that are copies of each other, including the diagonal. Copies have the
 * same label, and the same embedding or the same inputs.
 *
 * @param inputs - The model's inputs, if they are known. Under dropout, copies have different embeddings.
 */
export function copyMask(
  embeddings_BD: tf.Tensor2D,
  labels_B: tf.Tensor1D,
  inputs: readonly tf.Tensor[] = [],
): tf.Tensor2D {
  let areEqual_BB = equalRows(embeddings_BD);
  if (inputs.length > 0) {
    const haveEqualInputs_BB = inputs.map(equalRows).reduce((all, each) => tf.logicalAnd(all, each));
    areEqual_BB = tf.logicalOr(areEqual_BB, haveEqualInputs_BB);
  }
  const haveSameLabel_BB = tf.equal(tf.expandDims(labels_B, 1), tf.expandDims(labels_B, 0));
  return tf.cast(tf.logicalAnd<tf.Tensor2D>(areEqual_BB, haveSameLabel_BB), 'float32');
}

/**
 * Returns the batch that a layers model is training on, or nothing outside training. tfjs does not give a metric the
 * inputs, but they are on the gradient tape: no op has made them, and unlike dropout's noise they outlive their layer.
 */
export function inputsOnTape(batchSize: number): tf.Tensor[] {
  const { activeTape, gradientDepth } = tf.engine().state;
  if (gradientDepth === 0) return [];
  const made = new Set(activeTape.flatMap(({ outputs }) => outputs));
  // An op's optional input is null or undefined.
  const read = new Set(activeTape.flatMap(({ inputs }) => Object.values<tf.Tensor | undefined>(inputs)));
  return [...read].filter(
    (tensor): tensor is tf.Tensor =>
      tensor?.shape[0] === batchSize && !tensor.isDisposed && !made.has(tensor) && !('trainable' in tensor),
  );
}

function equalRows(x: tf.Tensor): tf.Tensor {
  return tf.tidy(() => {
    const x_BN = tf.cast(tf.reshape<tf.Rank.R2>(x, [x.shape[0]!, -1]), 'float32');
    const [, rowLength] = x_BN.shape;
    const uniform = uniformStream(0, 0);
    const directions = new Float32Array(rowLength * NUM_PROJECTIONS).map(() => 2 * uniform() - 1);
    const projections = tf.unstack(tf.matMul(x_BN, tf.tensor2d(directions, [rowLength, NUM_PROJECTIONS])), 1);
    const distances_BB = projections
      .map((projection_B) => tf.abs(tf.sub(tf.expandDims(projection_B, 1), projection_B)))
      .reduce((largest, each) => tf.maximum(largest, each));
    return tf.lessEqual(distances_BB, tf.mul(tf.sqrt(tf.sum(tf.square(x_BN), 1, true)), COPY_TOLERANCE));
  });
}
