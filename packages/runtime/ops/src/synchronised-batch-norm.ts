import * as tf from '@tensorflow/tfjs-core';
import { batchNormSums } from './channel-sums.ts';
import { allGather, allReduce, worldSize } from './collectives.ts';
import { fusedLayer, type FusedLayer } from './fusible.ts';
import { firstGradient, type KernelDefinition, runKernel } from './kernel.ts';
import { fp32 } from './precision.ts';

// Shapes: B = this rank's batch, H = height, W = width, C = channels, R = ranks. N is the number of values per channel
// over all ranks. Only four fused layers read the activations, and all other ops are on vectors of C values.

const NOT_SYNCHRONISED =
  "batchNorm: 'synchronised' (SyncBatchNorm) works only in Circlet's trainer, because a tfjs forward pass cannot wait for " +
  "other processes. Here each process uses the statistics of its own batch. Pass batchNorm: 'per-shard' to accept that, " +
  "or 'frozen' to use the running statistics. This is reported only once.";

let hasWarned = false;

/** Tells whether there are other ranks to synchronise with, and warns if this backend could never reach any. */
export function hasOtherRanks(): boolean {
  const numRanks = worldSize();
  if (numRanks === null && !hasWarned) {
    hasWarned = true;
    console.warn(NOT_SYNCHRONISED);
  }
  return (numRanks ?? 1) > 1;
}

/**
 * SyncBatchNorm: batch norm with the statistics of all ranks' batches. As in PyTorch, the forward pass all-gathers each
 * rank's mean, variance and count, and the backward pass all-reduces two sums. An all-reduce of x and x² would be smaller,
 * but E[x²] − mean² loses the variance's digits in fp32.
 *
 * The gradients of scale and offset cover only this rank's batch. They are all-reduced later, with those of all other
 * parameters.
 */
export function synchronisedBatchNorm(
  x_BHWC: tf.Tensor4D,
  scale: tf.Tensor1D,
  offset: tf.Tensor1D,
  epsilon: number,
): tf.Tensor[] {
  return runKernel(SYNCHRONISED_BATCH_NORM, { x: x_BHWC, scale, offset }, { epsilon });
}

const AXES = [0, 1, 2];

/** The outputs are y, the mean, the unbiased variance, the biased variance, and N. */
const SYNCHRONISED_BATCH_NORM: KernelDefinition<'x' | 'scale' | 'offset'> = {
  name: 'CircletSynchronisedBatchNorm',
  composed: ({ x, scale, offset }, attributes) => {
    const epsilon = attributes['epsilon'] as number;
    const { mean, variance, count } = momentsOverRanks(x);
    const y = normalize(x, scale, offset, mean, variance, epsilon);
    return [y, mean, tf.mul(variance, tf.div(count, tf.sub(count, 1))), variance, count];
  },
  gradient: {
    inputsToSave: ['x', 'scale'],
    outputsToSave: [false, true, false, true, true],
    // dx = scale/√(v+ε) · (dy − mean(dy) − x̂ · mean(dy · x̂)) for normalized x̂, with both means over all ranks.
    gradFunc: (dys, saved, attributes) => {
      const [x, scale, mean, variance, count] = saved as [tf.Tensor, tf.Tensor, tf.Tensor, tf.Tensor, tf.Tensor];
      const epsilon = attributes['epsilon'] as number;
      const dy = firstGradient(dys);
      const [dScale, dOffset] = batchNormSums(dy, x, mean, variance, epsilon);
      const sums = allReduce(tf.concat([dScale, dOffset]), { name: 'batchNorm/gradient' });
      const [meanProduct, meanDy] = tf.split(tf.div(sums, count), 2) as [tf.Tensor, tf.Tensor];
      const inverseStd = tf.rsqrt(tf.add(variance, epsilon));
      const inputs = [x, dy, mean, meanDy, tf.mul(meanProduct, inverseStd), tf.mul(scale, inverseStd)];
      const [dx] = fusedLayer({ name: 'batch_norm_input_gradient', inputs, feedsProducts: true, body: inputGradient });
      return { x: () => dx as tf.Tensor, scale: () => dScale, offset: () => dOffset };
    },
  },
};

/** Returns each channel's mean and biased variance over all ranks, combined as by Chan, Golub and LeVeque (1979). */
function momentsOverRanks(x_BHWC: tf.Tensor): Record<'mean' | 'variance' | 'count', tf.Tensor> {
  const channels = x_BHWC.shape[3] ?? 0;
  const moments = fusedLayer({
    name: 'batch_norm_moments',
    inputs: [x_BHWC],
    feedsProducts: false,
    body: localMoments,
  });
  return fp32(() => {
    const local = tf.expandDims(tf.concat([...moments, tf.fill([1], x_BHWC.size / channels)]));
    // Every rank contributes one row, and no gradient needs to know which, so all ranks can share one graph.
    const counts = Array.from({ length: worldSize() ?? 1 }, () => 1);
    const gathered = allGather(local, { name: 'batchNorm/moments', counts, rank: 0 });
    const [mean_RC, variance_RC, count_R1] = tf.split(gathered, [channels, channels, 1], 1) as [
      tf.Tensor,
      tf.Tensor,
      tf.Tensor,
    ];
    const count = tf.sum(count_R1, 0);
    const share_R1 = tf.div(count_R1, count);
    const mean = tf.sum(tf.mul(mean_RC, share_R1), 0);
    const variance = tf.sum(tf.mul(tf.add(variance_RC, tf.squaredDifference(mean_RC, mean)), share_R1), 0);
    return { mean, variance, count };
  });
}

function localMoments(x_BHWC: tf.Tensor): tf.Tensor[] {
  const mean = tf.mean(x_BHWC, AXES);
  return [mean, tf.mean(tf.square(tf.sub(x_BHWC, mean)), AXES)];
}

function normalize(
  x: tf.Tensor,
  scale: tf.Tensor,
  offset: tf.Tensor,
  mean: tf.Tensor,
  variance: tf.Tensor,
  epsilon: number,
): tf.Tensor {
  const body: FusedLayer['body'] = (x, scale, offset, mean, variance) => [
    tf.add(tf.mul(tf.sub(x, mean), tf.mul(scale, tf.rsqrt(tf.add(variance, epsilon)))), offset),
  ];
  const inputs = [x, scale, offset, mean, variance];
  return fusedLayer({ name: 'batch_norm', epsilon, inputs, feedsProducts: true, body })[0] as tf.Tensor;
}

const inputGradient: FusedLayer['body'] = (x, dy, mean, meanDy, slope, factor) => [
  tf.mul(tf.sub(tf.sub(dy, meanDy), tf.mul(tf.sub(x, mean), slope)), factor),
];
