import type { Conv2dOptions } from '@circlet/ops';
import type { Tensor, Tensor1D, Tensor2D, Tensor4D } from '@tensorflow/tfjs-core';
import { BackboneTensorMissingError } from '../errors.ts';
import type { NetworkTable } from '../network-table.ts';
import type { ForwardContext, Initializer } from '../network.ts';
import { ops, tf } from '../runtime.ts';

// Shapes: B = images, H, W = height and width, C = channels, I, O = input and output channels, D = features.
// Each factory here registers its parameters in `table` under the name prefix `path`, like a module's `__init__`, and
// returns its forward function. Registering returns a name, by which that function finds the tensor in its `context`.

/** Every batch norm adds this to the variance. It is PyTorch's default. */
export const EPSILON = 1e-5;

export type Layer<X extends Tensor = Tensor4D> = (x: X, context: ForwardContext) => X;

const constant = (value: number): Initializer => ({ kind: 'constant', value });

/** Kaiming normal initialization with fan_out, as in torchvision and fast-reid. */
export function kaimingNormal(kernelSize: number, outChannels: number): Initializer {
  return { kind: 'normal', standardDeviation: Math.sqrt(2 / (kernelSize * kernelSize * outChannels)) };
}

/** Returns the options of a convolution with Kaiming initialization. The arguments are those of `nn.Conv2d`. */
export function kaimingConv(
  inChannels: number,
  outChannels: number,
  kernelSize: number,
  stride = 1,
): ConvolutionOptions {
  return { inChannels, outChannels, kernelSize, stride, initializer: kaimingNormal(kernelSize, outChannels) };
}

export type BlockOptions = Pick<ConvolutionOptions, 'inChannels' | 'outChannels' | 'stride'>;

export interface ConvolutionOptions {
  readonly inChannels: number;
  readonly outChannels: number;
  readonly kernelSize: number;
  readonly stride: number;
  readonly initializer: Initializer;
  /** Adds a frozen bias for pretrained weights to fill. The next batch norm cancels its gradient. Default: false. */
  readonly hasBias?: boolean;
  /** As in PyTorch. Default 1. */
  readonly groups?: number;
  /** The height and width of the input. If given, the kernel has this size and no padding, so the output is 1×1. */
  readonly globalKernel?: readonly [number, number];
}

/** Returns the HWIO shape of a convolution's filter, and the options to apply it with. */
export function convolutionGeometry(options: ConvolutionOptions): {
  readonly shape: readonly number[];
  readonly convOptions: Conv2dOptions;
} {
  const { inChannels, outChannels, kernelSize, stride, groups = 1, globalKernel } = options;
  const padding = globalKernel === undefined ? (kernelSize - 1) / 2 : 'valid';
  return {
    shape: [...(globalKernel ?? [kernelSize, kernelSize]), inChannels / groups, outChannels],
    convOptions: { stride, padding, groups },
  };
}

/** Builds a convolution whose padding keeps the size at stride 1. Its filter has the layout HWIO. */
export function convolution(table: NetworkTable, path: string, options: ConvolutionOptions): Layer {
  const { outChannels, initializer, hasBias = false } = options;
  const { shape, convOptions } = convolutionGeometry(options);
  const weight = table.parameter(`${path}.weight`, shape, 'weight', initializer);
  const convolve: Layer = (x_BHWC, context) =>
    ops.conv2d(x_BHWC, parameterOf(context, weight) as Tensor4D, convOptions);
  if (!hasBias) return convolve;
  const bias = table.parameter(`${path}.bias`, [outChannels], 'bias', constant(0), { trainable: false });
  return (x_BHWC, context) => ops.biasAdd(convolve(x_BHWC, context), parameterOf(context, bias) as Tensor1D);
}

export interface BatchNormOptions {
  /** False freezes the scale at 1, as in the last batch norm of IResNet. Default: true. */
  readonly trainableScale?: boolean;
  /** False freezes the offset at 0, as in a BNNeck, to keep the embeddings centered on the origin. Default: true. */
  readonly trainableOffset?: boolean;
  /** Default: 1. */
  readonly initialScale?: number;
  /** Default: 0. */
  readonly initialOffset?: number;
}

/** Batch norm over all axes but the last, with the running statistics `running_mean` and `running_var` (unbiased). */
export function batchNorm<X extends Tensor2D | Tensor4D = Tensor4D>(
  table: NetworkTable,
  path: string,
  channels: number,
  options: BatchNormOptions = {},
): Layer<X> {
  const { trainableScale = true, trainableOffset = true, initialScale = 1, initialOffset = 0 } = options;
  const scale = table.parameter(`${path}.weight`, [channels], 'norm-scale', constant(initialScale), {
    trainable: trainableScale,
  });
  const offset = table.parameter(`${path}.bias`, [channels], 'norm-offset', constant(initialOffset), {
    trainable: trainableOffset,
  });
  const runningMean = table.buffer(`${path}.running_mean`, [channels], 0);
  const runningVariance = table.buffer(`${path}.running_var`, [channels], 1);
  return (x, context) => {
    const scale_C = parameterOf(context, scale) as Tensor1D;
    const offset_C = parameterOf(context, offset) as Tensor1D;
    if (!ops.usesBatchStatistics(context, runningMean)) {
      const mean_C = bufferOf(context, runningMean) as Tensor1D;
      const variance_C = bufferOf(context, runningVariance) as Tensor1D;
      return ops.batchNormInference(x, scale_C, offset_C, mean_C, variance_C, { epsilon: EPSILON });
    }
    const { y, mean, variance } = ops.batchNormTraining(x, scale_C, offset_C, {
      epsilon: EPSILON,
      synchronised: context.batchNorm === 'synchronised',
    });
    context.recordStatistics?.({ buffer: runningMean, value: mean }, { buffer: runningVariance, value: variance });
    return y;
  };
}

/**
 * Builds a PReLU with one slope for each channel, initialized to 0.25 as in PyTorch.
 *
 * @param isSignFolded Whether the convolutions around it, with their batch norms folded in for evaluation, negate the
 * channels whose slope is above 1. For those, PReLU(x) = −max(−x, −slope · x), so one fast max serves all channels.
 */
export function prelu(table: NetworkTable, path: string, channels: number, isSignFolded: boolean = false): Layer {
  const slope = table.parameter(`${path}.weight`, [channels], 'prelu', constant(0.25));
  return (x_BHWC, context) => {
    const slope_C = parameterOf(context, slope) as Tensor1D;
    return isSignFolded && context.folded === true
      ? tf.maximum(x_BHWC, tf.mul(x_BHWC, slope_C))
      : ops.prelu(x_BHWC, slope_C);
  };
}

/**
 * Builds a linear layer with PyTorch's default initialization, U(−1/√inFeatures, 1/√inFeatures). Its weight is stored
 * as [inFeatures, outFeatures], the transpose of PyTorch's.
 */
export function linear(table: NetworkTable, path: string, inFeatures: number, outFeatures: number): Layer<Tensor2D> {
  const initializer: Initializer = { kind: 'uniform', bound: 1 / Math.sqrt(inFeatures) };
  const weight = table.parameter(`${path}.weight`, [inFeatures, outFeatures], 'weight', initializer);
  const bias = table.parameter(`${path}.bias`, [outFeatures], 'bias', initializer);
  return (x_BI, context) =>
    tf.add(tf.matMul(x_BI, parameterOf(context, weight) as Tensor2D), parameterOf(context, bias) as Tensor1D);
}

/** Zeroes a fraction of the features while training. `index` gives each dropout layer of a network its own masks. */
export function dropout<X extends Tensor>(rate: number, index: number = 0): Layer<X> {
  if (rate === 0) return (x) => x;
  return (x, context) => {
    if (!context.training) return x;
    if (context.dropoutSeed === undefined) throw new BackboneTensorMissingError('dropout seed', 'dropoutSeed');
    return ops.dropout(x, { rate, seed: ops.layerSeed(context.dropoutSeed, index) });
  };
}

/** L2-normalizes each row in float32, like `F.normalize`. */
export function l2Normalize(x_BD: Tensor2D): Tensor2D {
  return ops.fp32(() => tf.mul(x_BD, tf.pow(tf.maximum(tf.sum(tf.mul(x_BD, x_BD), 1, true), 1e-12), -0.5)));
}

/** Runs layers one after the other, like `nn.Sequential`. */
export function sequence<X extends Tensor>(...layers: readonly Layer<X>[]): Layer<X> {
  return (x, context) => layers.reduce((value, layer) => layer(value, context), x);
}

/** Wraps a layer in activation checkpointing: the backward pass keeps only its input and computes the rest again. */
export function checkpointed(layer: Layer): Layer {
  return (x_BHWC, context) =>
    context.training ? ops.recomputed(() => layer(x_BHWC, context)) : layer(x_BHWC, context);
}

export function parameterOf(context: ForwardContext, name: string): Tensor {
  const tensor = context.parameters[name];
  if (tensor === undefined) throw new BackboneTensorMissingError('parameter', name);
  return tensor;
}

export function bufferOf(context: ForwardContext, name: string): Tensor {
  const tensor = context.buffers[name];
  if (tensor === undefined) throw new BackboneTensorMissingError('buffer', name);
  return tensor;
}
