import { biasAdd, conv2d } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import type { OnnxNode } from '../graph.ts';
import { attribute, type Op, type OpTable } from '../op.ts';
import { type AxisOrder, CHANNELS_LAST, identityOrder, tensorOf, type Value, valueOf } from '../value.ts';
import { mean, reduce } from './reductions.ts';
import { reshape } from './shapes.ts';

// Convolutions and pooling, which run channels-last. An op with one spatial axis runs on images of one row.
// Shapes: B = batch, H, W = height and width, C = channels, I, O = input and output channels.

/** ONNX's filters are OIHW, and TensorFlow's are HWIO. */
export const FILTER_ORDER: AxisOrder = [2, 3, 1, 0];

/** This is below every activation, but finite, because −Infinity · 0 in a gradient would be NaN. */
const MAX_POOL_PADDING = -3e38;

type Pair = [number, number];

/** How a window slides along the height or the width. */
interface Sliding {
  /** The input's height or width. */
  readonly size: number;
  readonly kernel: number;
  readonly stride: number;
  readonly dilation: number;
  /** The cells from the window's first to its last. */
  readonly extent: number;
  readonly pads: Pair;
}

const refuseThreeAxes: Op['refuses'] = (node) =>
  ['kernel_shape', 'strides'].some((name) => attribute(node, name, []).length > 2) ? 'three spatial axes' : undefined;

const poolRefuses: Op['refuses'] = (node, opset) => {
  if (attribute(node, 'dilations', []).some((rate) => rate !== 1)) return 'dilations';
  return node.outputs[1] ? 'the output Indices' : refuseThreeAxes(node, opset);
};

export const WINDOW_OPS: OpTable = {
  Conv: {
    refuses: refuseThreeAxes,
    run([x, filter, bias], node) {
      const axes = slidings(node, x, filter.shape.slice(2));
      const [rows, columns] = axes;
      // `conv2d` takes one stride for both axes. With unequal ones it runs with 1, and its result is subsampled.
      const hasEqualStrides = rows.stride === columns.stride;
      const x_BHWC = asImages(x, CHANNELS_LAST);
      const usesSamePadding = hasEqualStrides && padsLikeSame(axes);
      const padded_BHWC = usesSamePadding ? x_BHWC : pad(x_BHWC, rows.pads, columns.pads);
      const y_BHWC = conv2d(padded_BHWC, asImages(filter, FILTER_ORDER), {
        stride: hasEqualStrides ? rows.stride : 1,
        padding: usesSamePadding ? 'same' : 'valid',
        groups: attribute(node, 'group', 1),
        dilation: [rows.dilation, columns.dilation],
      });
      if (hasEqualStrides) return toOutput(x, y_BHWC, bias);
      const strides = [1, rows.stride, columns.stride, 1];
      return toOutput(x, tf.stridedSlice(y_BHWC, [0, 0, 0, 0], y_BHWC.shape, strides), bias);
    },
  },
  ConvTranspose: {
    refuses: (node, opset) =>
      attribute(node, 'dilations', []).some((rate) => rate !== 1) ? 'dilations' : refuseThreeAxes(node, opset),
    run([x, filter, bias], node) {
      const [rows, columns] = slidings(node, x, filter.shape.slice(2));
      const groups = attribute(node, 'group', 1);
      const strides: Pair = [rows.stride, columns.stride];
      const inputs = groups === 1 ? [asImages(x, CHANNELS_LAST)] : tf.split(asImages(x, CHANNELS_LAST), groups, 3);
      const parts = tf.split<tf.Tensor4D>(asImages(filter, FILTER_ORDER), groups, 3).map((filter_HWOI, group) => {
        const shape: tf.Tensor4D['shape'] = [x.shape[0] ?? 0, fullSize(rows), fullSize(columns), filter_HWOI.shape[2]];
        return tf.conv2dTranspose(inputs[group] as tf.Tensor4D, filter_HWOI, shape, strides, 'valid');
      });
      const margins = transposedMargins(node, [rows, columns]);
      return toOutput(x, padOrCrop(tf.concat(parts, 3), [[0, 0], ...margins, [0, 0]]), bias);
    },
  },
  MaxPool: {
    refuses: poolRefuses,
    run([x], node) {
      const { axes, kernel, strides, pads } = poolingGeometry(node, x);
      const usesSamePadding = padsLikeSame(axes) && attribute(node, 'ceil_mode', 0) === 0;
      const x_BHWC = asImages(x, CHANNELS_LAST);
      const padded_BHWC = usesSamePadding ? x_BHWC : pad(x_BHWC, ...pads, MAX_POOL_PADDING);
      return toOutput(x, tf.maxPool(padded_BHWC, kernel, strides, usesSamePadding ? 'same' : 'valid'));
    },
  },
  AveragePool: {
    refuses: poolRefuses,
    run([x], node) {
      const { axes, kernel, strides, pads } = poolingGeometry(node, x);
      const y_BHWC = tf.avgPool(pad(asImages(x, CHANNELS_LAST), ...pads), kernel, strides, 'valid');
      const countsPads = attribute(node, 'count_include_pad', 0) === 1;
      const factors_H = averageCorrections(axes[0], y_BHWC.shape[1], countsPads);
      const factors_W = averageCorrections(axes[1], y_BHWC.shape[2], countsPads);
      if ([...factors_H, ...factors_W].every((factor) => factor === 1)) return toOutput(x, y_BHWC);
      const factors_HW1 = tf.mul(
        tf.tensor(factors_H, [factors_H.length, 1, 1]),
        tf.tensor(factors_W, [factors_W.length, 1]),
      );
      return toOutput(x, tf.mul(y_BHWC, factors_HW1));
    },
  },
  GlobalAveragePool: { run: ([x]) => reduce(x, identityOrder(x.shape.length).slice(2), true, mean) },
  GlobalMaxPool: {
    run([x]) {
      const x_BHWC = asImages(x, CHANNELS_LAST);
      return toOutput(x, tf.maxPool(x_BHWC, [x_BHWC.shape[1], x_BHWC.shape[2]], 1, 'valid'));
    },
  },
};

/** Pads each axis at both ends with a constant. A negative amount crops. */
export function padOrCrop(x: tf.Tensor, amounts: readonly Pair[], value: number = 0): tf.Tensor {
  const added = amounts.map(([before, after]): Pair => [Math.max(before, 0), Math.max(after, 0)]);
  const padded = amounts.flat().some((amount) => amount > 0) ? tf.pad(x, added, value) : x;
  if (amounts.flat().every((amount) => amount >= 0)) return padded;
  const begin = amounts.map(([before]) => Math.max(-before, 0));
  const sizes = amounts.map(([before, after], axis) => before + (x.shape[axis] as number) + after);
  return tf.slice(padded, begin, sizes);
}

function pad(x_BHWC: tf.Tensor4D, rows: Pair, columns: Pair, value = 0): tf.Tensor4D {
  return padOrCrop(x_BHWC, [[0, 0], rows, columns, [0, 0]], value) as tf.Tensor4D;
}

function asImages(x: Value, order: AxisOrder): tf.Tensor4D {
  if (x.shape.length !== 3 && x.shape.length !== 4) {
    throw new Error(`it needs one or two spatial axes, and got the shape [${x.shape.join(', ')}]`);
  }
  return tensorOf(x.shape.length === 3 ? reshape(x, x.shape.toSpliced(2, 0, 1)) : x, order) as tf.Tensor4D;
}

/** Adds the bias, and returns a result of the input's rank. */
function toOutput(x: Value, y_BHWC: tf.Tensor, bias?: Value): Value {
  const y = valueOf(bias === undefined ? y_BHWC : biasAdd(y_BHWC, tensorOf(bias) as tf.Tensor1D), CHANNELS_LAST);
  return x.shape.length === 3 ? reshape(y, y.shape.toSpliced(2, 1)) : y;
}

/** Reads how a node's window slides along the height and along the width of `x`. */
function slidings(node: OnnxNode, x: Value, kernelShape: readonly number[]): [Sliding, Sliding] {
  const allPads = attribute(node, 'pads', []);
  const autoPad = attribute(node, 'auto_pad', 'NOTSET');
  const along = (index: 0 | 1): Sliding => {
    const pick = (values: readonly number[], fallback: number): number => forTwoAxes(values, fallback)[index];
    const [size, kernel] = [pick(x.shape.slice(2), 1), pick(kernelShape, 1)];
    const [stride, dilation] = [pick(attribute(node, 'strides', []), 1), pick(attribute(node, 'dilations', []), 1)];
    const axis = { size, kernel, stride, dilation, extent: (kernel - 1) * dilation + 1 };
    // ONNX lists the pads before all axes, and then the pads after them.
    const numAxes = allPads.length / 2;
    const pads: Pair = [pick(allPads.slice(0, numAxes), 0), pick(allPads.slice(numAxes), 0)];
    if (!autoPad.startsWith('SAME')) return { ...axis, pads };
    return { ...axis, pads: splitPadding(samePadding(axis), autoPad === 'SAME_UPPER') };
  };
  return [along(0), along(1)];
}

/** Returns the total padding with which the output has ⌈size / stride⌉ cells. */
function samePadding({ size, stride, extent }: Omit<Sliding, 'pads'>): number {
  return Math.max((Math.ceil(size / stride) - 1) * stride + extent - size, 0);
}

/** Tells whether there is padding, and it equals TensorFlow's SAME padding, which needs no padded copy of the input. */
function padsLikeSame(axes: readonly Sliding[]): boolean {
  const usesSamePadding = axes.every((axis) => tf.util.arraysEqual(axis.pads, splitPadding(samePadding(axis), true)));
  return usesSamePadding && axes.some(({ pads }) => pads[1] > 0);
}

/** Returns a pooling's geometry. `pads` includes the cells that `ceil_mode` needs for a last, incomplete window. */
function poolingGeometry(
  node: OnnxNode,
  x: Value,
): { axes: [Sliding, Sliding]; kernel: Pair; strides: Pair; pads: [Pair, Pair] } {
  const axes = slidings(node, x, attribute(node, 'kernel_shape', []));
  const pads = axes.map(({ size, kernel, stride, pads: [before, after] }): Pair => {
    if (attribute(node, 'ceil_mode', 0) === 0) return [before, after];
    // No window starts in the padding at the end.
    const lastWindow = Math.min(
      Math.ceil((before + size + after - kernel) / stride),
      Math.ceil((before + size) / stride) - 1,
    );
    return [before, Math.max(0, lastWindow * stride + kernel - before - size)];
  }) as [Pair, Pair];
  return { axes, pads, kernel: [axes[0].kernel, axes[1].kernel], strides: [axes[0].stride, axes[1].stride] };
}

/**
 * Returns a factor for each window's average, because TensorFlow divides by the whole window, and ONNX only by the
 * cells that count. A window of 3 cells, one of which is uncounted padding, gets 3 / 2.
 */
function averageCorrections(axis: Sliding, numWindows: number, countsPads: boolean): number[] {
  const { size, kernel, stride, pads } = axis;
  const [countedStart, countedEnd] = countsPads ? [-pads[0], size + pads[1]] : [0, size];
  return Array.from({ length: numWindows }, (_, index) => {
    const start = index * stride - pads[0];
    const numCounted = Math.min(start + kernel, countedEnd) - Math.max(start, countedStart);
    return kernel / numCounted;
  });
}

/** Returns the size of a transposed convolution's uncropped result. */
function fullSize({ size, stride, extent }: Sliding): number {
  return (size - 1) * stride + extent;
}

/**
 * Returns the cells to add before and after each axis of that result. The node's pads crop it, and `output_padding`
 * extends its end, so the pads [1, 1] with an `output_padding` of 1 give [−1, 0].
 */
function transposedMargins(node: OnnxNode, axes: readonly Sliding[]): Pair[] {
  const outputPadding = forTwoAxes(attribute(node, 'output_padding', []), 0);
  const outputShape = forTwoAxes(attribute(node, 'output_shape', []), 0);
  const autoPad = attribute(node, 'auto_pad', 'NOTSET');
  return axes.map((axis, index): Pair => {
    const extension = outputPadding[index] as number;
    // A node may prescribe the output's size instead of pads. The size is 0 if it does not.
    const prescribedSize = outputShape[index] || (autoPad.startsWith('SAME') ? axis.size * axis.stride : 0);
    const excess = fullSize(axis) + extension - prescribedSize;
    const [cropBefore, cropAfter] = prescribedSize === 0 ? axis.pads : splitPadding(excess, autoPad === 'SAME_UPPER');
    const [addBefore, addAfter] = [-cropBefore, extension - cropAfter];
    // A result that is too small grows only at its end.
    return addBefore > 0 ? [0, addBefore + addAfter] : [addBefore, addAfter];
  });
}

function forTwoAxes(values: readonly number[], fallback: number): Pair {
  return [values.at(-2) ?? fallback, values.at(-1) ?? fallback];
}

function splitPadding(total: number, isLargerLast: boolean): Pair {
  const smaller = Math.floor(total / 2);
  return isLargerLast ? [smaller, total - smaller] : [total - smaller, smaller];
}
