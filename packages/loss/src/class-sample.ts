import * as tf from '@tensorflow/tfjs-core';
import type { Sample } from './result.ts';

/** A sample for plots has at most this many anchors, and this many classes besides each anchor's target class. */
const SAMPLE_SIDE = 63;

/**
 * Takes a sample of a class-level loss's similarities for plots: the first anchors, with their target class in column 0
 * and the first classes after it.
 *
 * @param targetUsed_B 1 where `target_B` is valid. In a sharded head, only the rank that holds the target class may
 * know it.
 */
export function sampleOfClasses(
  logits_BC: tf.Tensor2D,
  target_B: tf.Tensor1D,
  oneHot_BC: tf.Tensor2D,
  used_B: tf.Tensor1D,
  targetUsed_B: tf.Tensor1D = used_B,
): Sample {
  const [numRows, numColumns] = logits_BC.shape.map((size) => Math.min(size, SAMPLE_SIDE)) as [number, number];
  const first = (x_BC: tf.Tensor2D): tf.Tensor2D => tf.slice2d(x_BC, [0, 0], [numRows, numColumns]);
  const column = (x_B: tf.Tensor1D): tf.Tensor2D => tf.expandDims(tf.slice1d(x_B, 0, numRows), 1);
  return {
    similarities_RK: tf.concat2d([column(target_B), first(logits_BC)], 1),
    kinds_RK: tf.concat2d([column(targetUsed_B), tf.mul(tf.sub(first(oneHot_BC), 1), column(used_B))], 1),
  };
}
