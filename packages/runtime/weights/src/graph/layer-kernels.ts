import { numElements } from '@circlet/common';
import * as tf from '@tensorflow/tfjs-core';
import { assertSupported, binary, filled, node, reshape } from './builders.ts';
import type { Constant, GraphValue, Padding, Sides } from './graph.ts';
import type { RecordedKernels, Recording } from './kernel-recording.ts';

/** These stand in for tfjs's kernels during an export. Each computes nothing, and returns a node of the graph. */
export const layerKernels: RecordedKernels = {
  CircletConv2d: circletConvolution,
  CircletGroupedConv2d: circletConvolution,
  Conv2D: (call) => tfjsConvolution(call, call.constant('filter')),
  DepthwiseConv2dNative(call) {
    const filter = call.constant('filter');
    const [height = 0, width = 0, numIn = 0, multiplier = 0] = filter.shape;
    return tfjsConvolution(call, { ...filter, shape: [height, width, 1, numIn * multiplier] });
  },
  MaxPool(call) {
    const { x, size, stride, sides: edgePadding, shape } = poolingWindow(call);
    const [padding] = edgePadding;
    const uneven = edgePadding.every((pixels) => pixels === padding) ? {} : { sides: edgePadding };
    return node({ kind: 'maxPool', x, size, stride, padding, ...uneven }, shape);
  },
  AvgPool(call) {
    const { x, size, stride, sides: edgePadding, shape } = poolingWindow(call);
    assertSupported(Math.max(...edgePadding) === 0, 'with padding');
    return node({ kind: 'averagePool', x, size, stride }, shape);
  },
  CircletBatchNormInference({ value, constant, attrs }) {
    const input = value('x');
    // Features [B, C] arrive reshaped to [B, 1, 1, C]. The norm is recorded on the features themselves.
    const beforeReshape = input.kind === 'computed' && input.op.kind === 'reshape' ? input.op.x : input;
    const x = beforeReshape.shape.length === 2 && beforeReshape.shape[1] === input.shape[3] ? beforeReshape : input;
    const affine = { scale: constant('scale'), offset: constant('offset') };
    const statistics = { mean: constant('mean'), variance: constant('variance') };
    const epsilon = attrs['epsilon'] as number;
    return reshape(node({ kind: 'batchNorm', x, ...affine, ...statistics, epsilon }, x.shape), input.shape);
  },
  // A layer norm of tfjs-layers calls this one, with statistics that it has computed.
  FusedBatchNorm({ value, inputs: { scale = filled(1), offset = filled(0) }, attrs }) {
    const variance = binary('add', value('variance'), filled(attrs['varianceEpsilon'] as number));
    const factor = binary('multiply', scale, binary('power', variance, filled(-0.5)));
    return binary('add', binary('multiply', binary('subtract', value('x'), value('mean')), factor), offset);
  },
  CircletPrelu: ({ value, constant }) => prelu(value('x'), constant('alpha')),
  Prelu: ({ value, constant }) => prelu(value('x'), constant('alpha')),
  LeakyRelu: ({ value, attrs }) => prelu(value('x'), filled(attrs['alpha'] as number, [1])),
};

function prelu(x: GraphValue, slope: Constant): GraphValue {
  const size = numElements(slope.shape);
  assertSupported(size === (slope.shape.at(-1) ?? 1), 'with a slope for each position');
  return node({ kind: 'prelu', x, slope: reshape(slope, [size]) }, x.shape);
}

function circletConvolution({ value, constant, attrs }: Recording): GraphValue {
  return convolution(value('x'), constant('filter'), attrs['stride'] as number, attrs['padding'], attrs['dilations']);
}

function tfjsConvolution({ value, attrs }: Recording, filter: Constant): GraphValue {
  const [stride, other] = pairOf(attrs['strides']);
  assertSupported(stride === other, 'with two different strides');
  assertSupported(attrs['dataFormat'] === 'NHWC' && roundsDown(attrs), 'in NCHW, or with rounding up');
  return convolution(value('x'), filter, stride, attrs['pad'], attrs['dilations']);
}

function convolution(input: GraphValue, filter: Constant, stride: number, pad: unknown, rates: unknown): GraphValue {
  const dilation = pairOf(rates ?? 1);
  const [height = 0, width = 0, inputsPerGroup = 1, numOut = 0] = filter.shape;
  const { sides: edgePadding, shape } = windowsOf(input, [height, width], [stride, stride], dilation, pad);
  const precedingPad = input.kind === 'computed' && input.op.kind === 'pad' ? input.op : null;
  // A pad op becomes part of the convolution if it leaves the batch (axis 0) and the channels (axis 3) alone.
  const isAbsorbed =
    precedingPad !== null && [precedingPad.paddings[0], precedingPad.paddings[3]].flat().every((size) => size === 0);
  const absorbed = isAbsorbed ? precedingPad.paddings.slice(1, 3).flat() : [];
  const padding = edgePadding.map((pixels, side) => pixels + (absorbed[side] ?? 0)) as unknown as Padding;
  const groups = (input.shape[3] as number) / inputsPerGroup;
  const x = isAbsorbed ? precedingPad.x : input;
  const optional = { ...(groups === 1 ? {} : { groups }), ...(Math.max(...dilation) === 1 ? {} : { dilation }) };
  return node({ kind: 'convolution', x, filter, bias: null, stride, padding, ...optional }, shape.with(3, numOut));
}

interface Windows {
  /** The padding at the top, bottom, left and right. */
  readonly sides: Padding;
  /** The output's shape, with the input's channels. */
  readonly shape: readonly number[];
}

function poolingWindow({ value, attrs }: Recording): Windows & { x: GraphValue; size: Sides; stride: Sides } {
  const [x, size, stride] = [value('x'), pairOf(attrs['filterSize']), pairOf(attrs['strides'])];
  assertSupported(roundsDown(attrs), 'with rounding up');
  return { x, size, stride, ...windowsOf(x, size, stride, [1, 1], attrs['pad']) };
}

function windowsOf(x: GraphValue, size: Sides, stride: Sides, dilation: Sides, pad: unknown): Windows {
  const shape = [...x.shape] as [number, number, number, number];
  const { top, bottom, left, right } = tf.backend_util.computePool2DInfo(
    shape,
    [...size],
    [...stride],
    [...dilation],
    pad as 'same' | 'valid' | number,
  ).padInfo;
  const outputSize = (padded: number, axis: 0 | 1): number =>
    Math.floor((padded - dilation[axis] * (size[axis] - 1) - 1) / stride[axis]) + 1;
  return {
    sides: [top, bottom, left, right],
    shape: [shape[0], outputSize(top + shape[1] + bottom, 0), outputSize(left + shape[2] + right, 1), shape[3]],
  };
}

/** Expands a single number to [height, width], like PyTorch's `_pair`. */
function pairOf(size: unknown): Sides {
  return Array.isArray(size) ? (size as unknown as Sides) : [size as number, size as number];
}

/** Whether a convolution or pooling has PyTorch's `ceil_mode=False`. */
function roundsDown(attrs: Recording['attrs']): boolean {
  return (attrs['dimRoundingMode'] ?? 'floor') === 'floor';
}
