import type { Tensor, Tensor1D, Tensor2D, Tensor4D } from '@tensorflow/tfjs-core';
import type { NetworkTable } from '../network-table.ts';
import type { TensorOf } from '../network.ts';
import { ops, tf } from '../runtime.ts';
import {
  batchNorm,
  type BatchNormOptions,
  bufferOf,
  convolution,
  convolutionGeometry,
  type ConvolutionOptions,
  EPSILON,
  type Layer,
  linear,
  parameterOf,
} from './layers.ts';

// Shapes: B = images, H × W = map, C = channels, I, O = input and output channels, F = flat features, D = embedding.
// `table` registers a network's tensors by name. `table.fold` declares one that is precomputed for evaluation, and
// lists the tensors that it replaces. `context.folded` is true in a forward pass that is given those folded tensors.
//
// In evaluation a batch norm is y = x · scale + shift, so it can be folded exactly into the weights before it. It can
// be folded into the weights after it too, unless they pad: the padding would have to be `shift` instead of 0. The
// first batch norm of an IResNet block therefore stays, and all others are folded.

export interface ConvBatchNormOptions extends ConvolutionOptions {
  /** The parameter name of the slopes of a PReLU before the convolution, to speed it up (see `convBatchNorm`). */
  readonly precedingPRelu?: string;
  /** The same for a PReLU after the batch norm. */
  readonly followingPRelu?: string;
}

/**
 * Builds a convolution and a batch norm, which evaluation folds into one convolution with a bias. Training does so in
 * each step if the statistics are frozen, so that the batch norm and its gradients read weights instead of activations.
 *
 * Folding can also speed up a PReLU between two such layers. Their weights negate the channels whose slope is above 1,
 * before the PReLU and again after it. The PReLU is then max(x, slope · x) on every channel, which takes two passes
 * over memory instead of four. (For a slope above 1, PReLU(x) = min(x, slope · x) = −max(−x, −slope · x).)
 */
export function convBatchNorm(
  table: NetworkTable,
  path: string,
  normPath: string,
  options: ConvBatchNormOptions,
  normOptions: BatchNormOptions = {},
): Layer {
  const { inChannels, outChannels, hasBias = false, precedingPRelu, followingPRelu } = options;
  const convolve = convolution(table, path, options);
  const normalise = batchNorm(table, normPath, outChannels, normOptions);
  const { shape, convOptions } = convolutionGeometry(options);
  const filter = table.fold({ name: `${path}.folded_weight`, shape, value: foldedFilter }, [`${path}.weight`]);
  const bias = table.fold({ name: `${path}.folded_bias`, shape: [outChannels], value: foldedBias }, [
    ...batchNormTensorNames(normPath),
    ...(hasBias ? [`${path}.bias`] : []),
  ]);

  function scaledFilter(tensorOf: TensorOf): Tensor {
    return tf.mul(tensorOf(`${path}.weight`), normScale(tensorOf, normPath));
  }

  function shift(tensorOf: TensorOf): Tensor {
    const shift_C = normShift(tensorOf, normPath);
    return hasBias ? tf.add(shift_C, tf.mul(tensorOf(`${path}.bias`), normScale(tensorOf, normPath))) : shift_C;
  }

  function foldedFilter(tensorOf: TensorOf): Tensor {
    const scaled_HWIO = tf.mul(scaledFilter(tensorOf), preluSigns(tensorOf, followingPRelu));
    return precedingPRelu === undefined
      ? scaled_HWIO
      : tf.mul(scaled_HWIO, tf.reshape(preluSigns(tensorOf, precedingPRelu), [inChannels, 1]));
  }

  function foldedBias(tensorOf: TensorOf): Tensor {
    return tf.mul(shift(tensorOf), preluSigns(tensorOf, followingPRelu));
  }

  return (x_BHWC, context) => {
    const apply = (filter_HWIO: Tensor, bias_C: Tensor): Tensor4D =>
      ops.biasAdd(ops.conv2d(x_BHWC, filter_HWIO as Tensor4D, convOptions), bias_C as Tensor1D);
    if (context.folded === true) return apply(parameterOf(context, filter), parameterOf(context, bias));
    const isFrozen = context.training && !ops.usesBatchStatistics(context, `${normPath}.running_mean`);
    if (!isFrozen) return normalise(convolve(x_BHWC, context), context);
    const tensorOf: TensorOf = (name) => (name.includes('.running_') ? bufferOf : parameterOf)(context, name);
    return apply(...ops.fp32((): [Tensor, Tensor] => [scaledFilter(tensorOf), shift(tensorOf)]));
  };
}

interface LinearBatchNormOptions {
  readonly inFeatures: number;
  readonly outFeatures: number;
  /** The batch norm before the flattening, which the caller has already declared. */
  readonly normBefore: { readonly path: string; readonly channels: number };
  readonly normAfter: { readonly path: string } & BatchNormOptions;
}

/** Builds a linear layer and a batch norm. Evaluation folds that norm, and the one before, into the linear layer. */
export function linearBatchNorm(
  table: NetworkTable,
  path: string,
  { inFeatures, outFeatures, normBefore, normAfter }: LinearBatchNormOptions,
): Layer<Tensor2D> {
  const multiply = linear(table, path, inFeatures, outFeatures);
  const normalise = batchNorm<Tensor2D>(table, normAfter.path, outFeatures, normAfter);
  const { channels } = normBefore;
  const weight = table.fold({ name: `${path}.folded_weight`, shape: [inFeatures, outFeatures], value: foldedWeight }, [
    `${path}.weight`,
    ...batchNormTensorNames(normBefore.path),
  ]);
  const bias = table.fold({ name: `${path}.folded_bias`, shape: [outFeatures], value: foldedBias }, [
    `${path}.bias`,
    ...batchNormTensorNames(normAfter.path),
  ]);

  // With norm 1 before and norm 2 after the layer, y = ((x · scale₁ + shift₁) W + b) · scale₂ + shift₂.
  // So the folded weight is scale₁ · W · scale₂, and the folded bias is (shift₁ W + b) · scale₂ + shift₂.

  /** Reshapes the weight to [positions, C, D], because its row f belongs to channel f mod C. */
  function byChannel(tensorOf: TensorOf): Tensor {
    return tf.reshape(tensorOf(`${path}.weight`), [inFeatures / channels, channels, outFeatures]);
  }

  function foldedWeight(tensorOf: TensorOf): Tensor {
    const before_C1 = tf.reshape(normScale(tensorOf, normBefore.path), [channels, 1]);
    const scaled = tf.mul(tf.mul(byChannel(tensorOf), before_C1), normScale(tensorOf, normAfter.path));
    return tf.reshape(scaled, [inFeatures, outFeatures]);
  }

  function foldedBias(tensorOf: TensorOf): Tensor {
    const before_C1 = tf.reshape(normShift(tensorOf, normBefore.path), [channels, 1]);
    const constant_D = tf.add(tf.sum(tf.mul(byChannel(tensorOf), before_C1), [0, 1]), tensorOf(`${path}.bias`));
    return tf.add(tf.mul(constant_D, normScale(tensorOf, normAfter.path)), normShift(tensorOf, normAfter.path));
  }

  return (x_BF, context) =>
    context.folded === true
      ? ops.biasAdd(tf.matMul(x_BF, parameterOf(context, weight) as Tensor2D), parameterOf(context, bias) as Tensor1D)
      : normalise(multiply(x_BF, context), context);
}

/** Skips a batch norm in evaluation, where it is folded into the next layer. */
export function unlessFolded(normalise: Layer): Layer {
  return (x_BHWC, context) => (context.folded === true ? x_BHWC : normalise(x_BHWC, context));
}

function batchNormTensorNames(path: string): string[] {
  return ['weight', 'bias', 'running_mean', 'running_var'].map((part) => `${path}.${part}`);
}

function normScale(tensorOf: TensorOf, path: string): Tensor {
  return tf.mul(tensorOf(`${path}.weight`), tf.rsqrt(tf.add(tensorOf(`${path}.running_var`), EPSILON)));
}

function normShift(tensorOf: TensorOf, path: string): Tensor {
  return tf.sub(tensorOf(`${path}.bias`), tf.mul(tensorOf(`${path}.running_mean`), normScale(tensorOf, path)));
}

/** Returns −1 for each channel whose slope is above 1, and otherwise 1. */
function preluSigns(tensorOf: TensorOf, slopes: string | undefined): Tensor {
  return slopes === undefined ? tf.scalar(1) : tf.where(tf.greater(tensorOf(slopes), 1), tf.scalar(-1), tf.scalar(1));
}
