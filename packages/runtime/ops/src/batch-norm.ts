import * as tf from '@tensorflow/tfjs-core';
import { OpInputError } from './errors.ts';
import { firstGradient, type KernelDefinition, runKernel } from './kernel.ts';
import { hasOtherRanks, synchronisedBatchNorm } from './synchronised-batch-norm.ts';

// Shapes: C = channels, on the last axis. Each channel's statistics are taken over its N values on all other axes.

export interface BatchNormOptions {
  /** This is added to the variance. */
  readonly epsilon: number;
}

export interface BatchNormTrainingOptions extends BatchNormOptions {
  /** Whether the statistics cover the batches of all ranks, as in SyncBatchNorm. Default: false. */
  readonly synchronised?: boolean;
}

export interface BatchNormTrainingResult<X extends tf.Tensor> {
  readonly y: X;
  /** The batch's mean, [C]. No gradient flows through it. */
  readonly mean: tf.Tensor1D;
  /** The batch's unbiased variance, [C], which running statistics use, as in PyTorch. No gradient flows through it. */
  readonly variance: tf.Tensor1D;
}

/**
 * Batch norm (Ioffe & Szegedy 2015) on batch statistics: y = (x − mean) / √(biased variance + ε) · scale + offset.
 *
 * @param x - [B, C] or [B, H, W, C].
 * @throws OpInputError for another rank, and for a single value per channel, which would always be normalized to 0
 */
export function batchNormTraining<X extends tf.Tensor>(
  x: X,
  scale: tf.Tensor1D,
  offset: tf.Tensor1D,
  options: BatchNormTrainingOptions,
): BatchNormTrainingResult<X> {
  assertRank2Or4('batchNormTraining', x);
  const { epsilon, synchronised = false } = options;
  const images = asImages(x);
  const spansRanks = synchronised && hasOtherRanks();
  // Axis 3 has the channels, so equal sizes mean that each channel has only one value.
  if (!spansRanks && x.size === images.shape[3]) {
    throw new OpInputError(
      'batchNormTraining',
      `expected at least 2 values per channel, got shape [${x.shape.join(', ')}]: their variance is 0 and the output constant; use a micro-batch size (batch.microBatchSize) of at least 2`,
    );
  }
  const [y, mean, variance] = spansRanks
    ? synchronisedBatchNorm(images, scale, offset, epsilon)
    : runKernel(BATCH_NORM_TRAINING, { x: images, scale, offset }, { epsilon });
  return { y: tf.reshape(y as tf.Tensor, x.shape) as X, mean: mean as tf.Tensor1D, variance: variance as tf.Tensor1D };
}

/** A backbone's `ForwardContext` has these fields, and explains them. */
export interface BatchNormMode {
  readonly training: boolean;
  readonly batchNorm: 'per-shard' | 'synchronised' | 'frozen';
  readonly frozenBuffers?: ReadonlySet<string>;
}

/** Tells whether the batch norm that owns a running statistic normalizes with the batch's statistics instead. */
export function usesBatchStatistics({ training, batchNorm, frozenBuffers }: BatchNormMode, buffer: string): boolean {
  return training && batchNorm !== 'frozen' && frozenBuffers?.has(buffer) !== true;
}

export function assertRank2Or4(op: string, x: tf.Tensor): void {
  if (x.rank !== 2 && x.rank !== 4) {
    throw new OpInputError(op, `expected x of rank 2 or 4, got shape [${x.shape.join(', ')}]`);
  }
}

/** Reshapes [B, C] to [B, 1, 1, C]. */
export function asImages(x: tf.Tensor): tf.Tensor4D {
  return x.rank === 4 ? (x as tf.Tensor4D) : tf.reshape(x, [x.shape[0] ?? 0, 1, 1, x.shape[1] ?? 0]);
}

const NON_CHANNEL_AXES = [0, 1, 2];

/**
 * This is like a `torch.autograd.Function`, and `composed` is its forward pass on backends without such a kernel.
 * The outputs are y, the mean, the unbiased variance, and three tensors saved for the backward pass (reserves).
 * Each backend defines the reserves, and TensorFlow's differ between CPU and GPU. Here they are the mean, the biased
 * variance and a dummy.
 */
const BATCH_NORM_TRAINING: KernelDefinition<'x' | 'scale' | 'offset'> = {
  name: 'CircletBatchNormTraining',
  composed: ({ x, scale, offset }, attributes) => {
    const count = x.size / (x.shape[3] ?? 1);
    const mean = tf.mean(x, NON_CHANNEL_AXES);
    const centred = tf.sub(x, mean);
    const biasedVariance = tf.mean(tf.square(centred), NON_CHANNEL_AXES);
    const inverseStd = tf.rsqrt(tf.add(biasedVariance, attributes['epsilon'] as number));
    const y = tf.add(tf.mul(centred, tf.mul(inverseStd, scale)), offset);
    return [y, mean, tf.mul(biasedVariance, count / (count - 1)), tf.clone(mean), biasedVariance, tf.zeros([1])];
  },
  gradient: {
    inputsToSave: ['x', 'scale'],
    outputsToSave: [false, false, false, true, true, true],
    gradFunc: (dys, saved, attributes) => {
      const [x, scale, reserve1, reserve2, reserve3] = saved as [tf.Tensor, tf.Tensor, tf.Tensor, tf.Tensor, tf.Tensor];
      const dy = firstGradient(dys);
      const inputs = { dy, x, scale, reserve1, reserve2, reserve3 };
      const gradients = runKernel(BATCH_NORM_TRAINING_GRADIENT, inputs, attributes);
      const [dx, dScale, dOffset] = gradients as [tf.Tensor, tf.Tensor, tf.Tensor];
      return { x: () => dx, scale: () => dScale, offset: () => dOffset };
    },
  },
};

/** dx = scale/√(v+ε) · (dy − mean(dy) − x̂ · mean(dy · x̂)), x̂ = (x − mean)/√(v+ε). */
const BATCH_NORM_TRAINING_GRADIENT: KernelDefinition<'dy' | 'x' | 'scale' | 'reserve1' | 'reserve2' | 'reserve3'> = {
  name: 'CircletBatchNormTrainingGradient',
  composed: ({ dy, x, scale, reserve1: mean, reserve2: biasedVariance }, attributes) => {
    const inverseStd = tf.rsqrt(tf.add(biasedVariance, attributes['epsilon'] as number));
    const normalised = tf.mul(tf.sub(x, mean), inverseStd);
    const dScale = tf.sum(tf.mul(dy, normalised), NON_CHANNEL_AXES);
    const dOffset = tf.sum(dy, NON_CHANNEL_AXES);
    const count = x.size / (x.shape[3] ?? 1);
    const projectedDy = tf.sub(tf.sub(dy, tf.div(dOffset, count)), tf.mul(normalised, tf.div(dScale, count)));
    return [tf.mul(projectedDy, tf.mul(inverseStd, scale)), dScale, dOffset];
  },
};
