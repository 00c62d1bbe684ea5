import * as tf from '@tensorflow/tfjs-core';
import { allReduce, canCommunicate } from './collectives.ts';
import { firstGradient, type KernelDefinition, runKernel } from './kernel.ts';
import { fp32 } from './precision.ts';

// Shapes: B = this rank's batch, H = height, W = width, C = channels; N = values per channel over all ranks.

const NOT_SYNCHRONISED =
  "batchNorm: 'synchronised' (SyncBatchNorm) works only in Circlet's trainer, because a tfjs forward pass cannot wait for " +
  "other processes. Here each process uses the statistics of its own batch. Pass batchNorm: 'per-shard' to accept that, " +
  "or 'frozen' to use the running statistics. This is reported only once.";

let hasWarned = false;

/**
 * SyncBatchNorm: batch norm with the statistics of all ranks' batches. The forward pass has two all-reduces (the sums
 * with the count, then the squared deviations), and the backward pass has one. The mean comes first, because E[x²] −
 * mean² would lose the variance's digits in fp32.
 *
 * The gradients of scale and offset cover only this rank's batch. They are all-reduced later, with those of all other
 * parameters.
 */
export function synchronisedBatchNorm(
  x_BHWC: tf.Tensor4D,
  scale: tf.Tensor1D,
  offset: tf.Tensor1D,
  epsilon: number,
): { y: tf.Tensor4D; mean: tf.Tensor1D; variance: tf.Tensor1D } {
  if (!hasWarned && !canCommunicate()) {
    hasWarned = true;
    console.warn(NOT_SYNCHRONISED);
  }
  return fp32(() => {
    const [y, mean, variance] = runKernel(SYNCHRONISED_BATCH_NORM, { x: x_BHWC, scale, offset }, { epsilon });
    return { y: y as tf.Tensor4D, mean: mean as tf.Tensor1D, variance: variance as tf.Tensor1D };
  });
}

const AXES = [0, 1, 2];

/** The outputs are y, the mean, the unbiased variance, 1/√(biased variance + ε), and N. */
const SYNCHRONISED_BATCH_NORM: KernelDefinition<'x' | 'scale' | 'offset'> = {
  name: 'CircletSynchronisedBatchNorm',
  composed: ({ x, scale, offset }, attributes) => {
    const channels = x.shape[3] ?? 0;
    const localSums = tf.concat([tf.sum(x, AXES), tf.fill([1], x.size / channels)]);
    // The `urgent` lane is a communication stream that never waits behind the all-reduce of gradient buckets.
    const sums = allReduce(localSums, { name: 'batchNorm/sums', lane: 'urgent' });
    const count = tf.slice(sums, channels, 1);
    const mean = tf.div(tf.slice(sums, 0, channels), count);
    const centred = tf.sub(x, mean);
    const squares = allReduce(tf.sum(tf.square(centred), AXES), { name: 'batchNorm/squares', lane: 'urgent' });
    const inverseStd = tf.rsqrt(tf.add(tf.div(squares, count), attributes['epsilon'] as number));
    const y = tf.add(tf.mul(centred, tf.mul(inverseStd, scale)), offset);
    return [y, mean, tf.div(squares, tf.sub(count, 1)), inverseStd, count];
  },
  gradient: {
    inputsToSave: ['x', 'scale'],
    outputsToSave: [false, true, false, true, true],
    // dx = scale/√(v+ε) · (dy − mean(dy) − x̂ · mean(dy · x̂)) for normalized x̂, with both means over all ranks.
    gradFunc: (dys, saved) => {
      const [x, scale, mean, inverseStd, count] = saved as [tf.Tensor, tf.Tensor, tf.Tensor, tf.Tensor, tf.Tensor];
      const dy = firstGradient(dys);
      const channels = x.shape[3] ?? 0;
      const normalised = tf.mul(tf.sub(x, mean), inverseStd);
      const dScale = tf.sum(tf.mul(dy, normalised), AXES);
      const dOffset = tf.sum(dy, AXES);
      const sums = allReduce(tf.concat([dOffset, dScale]), { name: 'batchNorm/gradient', lane: 'urgent' });
      const meanDy = tf.div(tf.slice(sums, 0, channels), count);
      const meanDyTimesNormalised = tf.div(tf.slice(sums, channels, channels), count);
      const centred = tf.sub(tf.sub(dy, meanDy), tf.mul(normalised, meanDyTimesNormalised));
      const dx = tf.mul(centred, tf.mul(inverseStd, scale));
      return { x: () => dx, scale: () => dScale, offset: () => dOffset };
    },
  },
};
