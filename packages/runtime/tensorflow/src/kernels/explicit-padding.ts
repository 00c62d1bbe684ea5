import * as tf from '@tensorflow/tfjs-core';
import { BACKEND_NAME, type KernelBackend } from '../backend/backend-contract.ts';
import { type Kernel, kernelFunction, overrideKernel } from './kernel.ts';

/** The zeros before and after each axis of a BHWC tensor. */
type Padding = [[number, number], [number, number], [number, number], [number, number]];

/** This is below every activation, but finite, because −Infinity · 0 in a gradient would be NaN. */
const MAX_POOL_PADDING = -3e38;

const CONVOLUTIONS = [
  [tf.Conv2D, tf.Conv2DBackpropInput, tf.Conv2DBackpropFilter],
  [tf.DepthwiseConv2dNative, tf.DepthwiseConv2dNativeBackpropInput, tf.DepthwiseConv2dNativeBackpropFilter],
] as const;

/**
 * Makes tfjs's convolution and pooling kernels accept numeric padding, by padding first and then running the kernel
 * with VALID. tfjs-node's own kernels either reject it (pooling and gradients) or use TensorFlow's EXPLICIT padding,
 * which is slow on CPUs.
 */
export function explicitPaddingKernels(): void {
  const overrideIfPadded = (kernelName: string, wrap: (original: tf.KernelFunc) => Kernel): void =>
    overrideKernel(kernelName, (original) => {
      const explicit = kernelFunction(wrap(original));
      return (call) => (hasNumericPadding(call.attrs) ? explicit(call) : original(call));
    });
  const runValid = (
    original: tf.KernelFunc,
    inputs: tf.NamedTensorInfoMap,
    attributes: tf.NamedAttrMap,
    backend: KernelBackend,
  ) => original({ inputs, attrs: { ...attributes, pad: 'valid' }, backend }) as tf.Tensor;

  for (const [forward, inputGradient, filterGradient] of CONVOLUTIONS) {
    overrideIfPadded(forward, (original) => ({ x, filter }, attributes, backend) => {
      const info = convolutionPadding((x as tf.TensorInfo).shape, (filter as tf.TensorInfo).shape, attributes);
      const inputs = { x: tf.pad(x as tf.Tensor, info.padding), filter: filter as tf.TensorInfo };
      return runValid(original, inputs, attributes, backend);
    });
    overrideIfPadded(inputGradient, (original) => ({ dy, filter }, attributes, backend) => {
      const shape = attributes['inputShape'] as number[];
      const { padding, paddedShape } = convolutionPadding(shape, (filter as tf.TensorInfo).shape, attributes);
      const inputs = { dy: dy as tf.TensorInfo, filter: filter as tf.TensorInfo };
      const paddedGradient = runValid(original, inputs, { ...attributes, inputShape: paddedShape }, backend);
      return removePadding(paddedGradient, padding, shape);
    });
    overrideIfPadded(filterGradient, (original) => ({ x, dy }, attributes, backend) => {
      const info = convolutionPadding((x as tf.TensorInfo).shape, attributes['filterShape'] as number[], attributes);
      const inputs = { x: tf.pad(x as tf.Tensor, info.padding), dy: dy as tf.TensorInfo };
      return runValid(original, inputs, attributes, backend);
    });
  }
  overrideIfPadded(tf.MaxPool, (original) => ({ x }, attributes, backend) => {
    const { padding } = poolPadding((x as tf.TensorInfo).shape, attributes);
    return runValid(original, { x: tf.pad(x as tf.Tensor, padding, MAX_POOL_PADDING) }, attributes, backend);
  });
  overrideIfPadded(tf.MaxPoolGrad, (original) => ({ dy, input, output }, attributes, backend) => {
    const { shape } = input as tf.TensorInfo;
    const { padding } = poolPadding(shape, attributes);
    const padded = tf.pad(input as tf.Tensor, padding, MAX_POOL_PADDING);
    const inputs = { dy: dy as tf.TensorInfo, input: padded, output: output as tf.TensorInfo };
    return removePadding(runValid(original, inputs, attributes, backend), padding, shape);
  });
  // tfjs leaves the padding out of the average, like PyTorch's `count_include_pad=False`. So an average that includes
  // the zeros is divided by the fraction of its window that lies inside the image.
  overrideIfPadded(tf.AvgPool, (original) => ({ x }, attributes, backend) => {
    const { shape } = x as tf.TensorInfo;
    const { padding } = poolPadding(shape, attributes);
    const average = runValid(original, { x: tf.pad(x as tf.Tensor, padding) }, attributes, backend);
    const fraction = fractionInside(shape, padding, (ones) => runValid(original, { x: ones }, attributes, backend));
    return tf.div(average, fraction);
  });
  overrideIfPadded(tf.AvgPoolGrad, (original) => ({ dy, input }, attributes, backend) => {
    const { shape } = input as tf.TensorInfo;
    const { padding } = poolPadding(shape, attributes);
    const pool = tf.getKernel(tf.AvgPool, BACKEND_NAME).kernelFunc;
    const fraction = fractionInside(shape, padding, (ones) => runValid(pool, { x: ones }, attributes, backend));
    const inputs = { dy: tf.div(dy as tf.Tensor, fraction), input: tf.pad(input as tf.Tensor, padding) };
    return removePadding(runValid(original, inputs, attributes, backend), padding, shape);
  });
}

function hasNumericPadding(attributes: tf.NamedAttrMap | undefined): boolean {
  const pad = attributes?.['pad'];
  const isChannelsLast = ((attributes?.['dataFormat'] as string | undefined) ?? 'NHWC') === 'NHWC';
  return isChannelsLast && (typeof pad === 'number' || Array.isArray(pad));
}

interface Padded {
  readonly padding: Padding;
  readonly paddedShape: number[];
}

function convolutionPadding(inputShape: number[], filterShape: number[], attributes: tf.NamedAttrMap): Padded {
  const info = tf.backend_util.computeConv2DInfo(
    inputShape as [number, number, number, number],
    filterShape as [number, number, number, number],
    attributes['strides'] as [number, number],
    (attributes['dilations'] as [number, number] | undefined) ?? 1,
    attributes['pad'] as number,
    attributes['dimRoundingMode'] as 'floor',
  );
  return paddedBy(inputShape, info.padInfo);
}

function poolPadding(inputShape: number[], attributes: tf.NamedAttrMap): Padded {
  const info = tf.backend_util.computePool2DInfo(
    inputShape as [number, number, number, number],
    attributes['filterSize'] as [number, number],
    attributes['strides'] as [number, number],
    1,
    attributes['pad'] as number,
    attributes['dimRoundingMode'] as 'floor',
  );
  return paddedBy(inputShape, info.padInfo);
}

function paddedBy(shape: readonly number[], amounts: tf.backend_util.PadInfo): Padded {
  const padding: Padding = [
    [0, 0],
    [amounts.top, amounts.bottom],
    [amounts.left, amounts.right],
    [0, 0],
  ];
  const paddedShape = shape.map((size, axis) => size + (padding[axis]?.[0] ?? 0) + (padding[axis]?.[1] ?? 0));
  return { padding, paddedShape };
}

function removePadding(padded: tf.Tensor, padding: Padding, shape: number[]): tf.Tensor {
  const begin = padding.map(([before]) => before);
  return tf.slice(padded, begin, shape);
}

/** Returns the fraction of each pooling window that lies inside the image. */
function fractionInside(shape: number[], padding: Padding, average: (ones: tf.Tensor) => tf.Tensor): tf.Tensor {
  const [, height = 0, width = 0] = shape;
  return average(tf.pad(tf.ones([1, height, width, 1]), padding));
}
