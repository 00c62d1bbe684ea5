import * as tf from '@tensorflow/tfjs-core';
import type { Sample } from './result.ts';

/** The excerpt has at most this many rows, and this many classes besides each row's target class. */
const SAMPLE_SIDE = 63;

/**
 * Cuts a small excerpt out of the logits [B, C] (batch × classes), for plots. It holds the first R rows, with the
 * target class in column 0 and the first classes after it. `kinds_RK` marks each of the R × K entries as a target (1),
 * another class (−1) or unused (0).
 *
 * @param used_B 1 for the rows that count in the loss, and otherwise 0.
 * @param targetUsed_B 1 where the target logit `target_B` is valid. If the classes are sharded over ranks, only the
 * rank that holds the target class may know it.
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
