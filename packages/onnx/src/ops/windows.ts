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
      const y_BHWC = conv2d(
        usesSamePadding ? x_BHWC : pad(x_BHWC, rows.pads, columns.pads),
        asImages(filter, FILTER_ORDER),
        {
          stride: hasEqualStrides ? rows.stride : 1,
          padding: usesSamePadding ? 'same' : 'valid',
          groups: attribute(node, 'group', 1),
          dilation: [rows.dilation, columns.dilation],
        },
      );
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
      const fullSize = ({ size, stride, extent }: Sliding): number => (size - 1) * stride + extent;
      const inputs = groups === 1 ? [asImages(x, CHANNELS_LAST)] : tf.split(asImages(x, CHANNELS_LAST), groups, 3);
      const parts = tf.split<tf.Tensor4D>(asImages(filter, FILTER_ORDER), groups, 3).map((filter_HWOI, group) => {
        const shape: tf.Tensor4D['shape'] = [x.shape[0] ?? 0, fullSize(rows), fullSize(columns), filter_HWOI.shape[2]];
        return tf.conv2dTranspose(
          inputs[group] as tf.Tensor4D,
          filter_HWOI,
          shape,
          [rows.stride, columns.stride],
          'valid',
        );
      });
      const outputPadding = forTwoAxes(attribute(node, 'output_padding', []), 0);
      const outputShape = forTwoAxes(attribute(node, 'output_shape', []), 0);
      const autoPad = attribute(node, 'auto_pad', 'NOTSET');
      // The pads of a transposed convolution crop its result.
      const margins = [rows, columns].map((axis, index): Pair => {
        const added = outputPadding[index] as number;
        // A size of 0 means that the node prescribes none, so its explicit pads apply.
        const size = outputShape[index] || (autoPad.startsWith('SAME') ? axis.size * axis.stride : 0);
        const [before, after] =
          size === 0 ? axis.pads : splitPadding(fullSize(axis) + added - size, autoPad === 'SAME_UPPER');
        // A result that is smaller than the prescribed size is padded only at its end.
        return before < 0 ? [0, added - after - before] : [-before, added - after];
      }) as [Pair, Pair];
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
      // TensorFlow divides by the whole window. These factors take the cells that do not count out of the divisor.
      const countsPads = attribute(node, 'count_include_pad', 0) === 1;
      const [factors_H = [], factors_W = []] = axes.map(
        ({ size, kernel: cells, stride, pads: [before, after] }, index) => {
          const [first, end] = countsPads ? [-before, size + after] : [0, size];
          return Array.from({ length: y_BHWC.shape[index + 1] as number }, (_, at) => {
            const start = at * stride - before;
            return cells / (Math.min(start + cells, end) - Math.max(start, first));
          });
        },
      );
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

function forTwoAxes(values: readonly number[], fallback: number): Pair {
  return [values.at(-2) ?? fallback, values.at(-1) ?? fallback];
}

function splitPadding(total: number, isLargerLast: boolean): Pair {
  const smaller = Math.floor(total / 2);
  return isLargerLast ? [smaller, total - smaller] : [total - smaller, smaller];
}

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
    return {
      ...axis,
      pads: autoPad.startsWith('SAME') ? splitPadding(samePadding(axis), autoPad === 'SAME_UPPER') : pads,
    };
  };
  return [along(0), along(1)];
}

/** Returns the total padding with which the output has ⌈size / stride⌉ cells. */
function samePadding({ size, stride, extent }: Omit<Sliding, 'pads'>): number {
  return Math.max((Math.ceil(size / stride) - 1) * stride + extent - size, 0);
}

/** TensorFlow's SAME rule spares a padded copy of the input, where it gives the same pads. */
function padsLikeSame(axes: readonly Sliding[]): boolean {
  const usesSamePadding = axes.every((axis) => tf.util.arraysEqual(axis.pads, splitPadding(samePadding(axis), true)));
  return usesSamePadding && axes.some(({ pads }) => pads[1] > 0);
}

/** Returns a pooling's geometry. `pads` includes the cells that `ceil_mode` needs for a last, incomplete window. */
function poolingGeometry(
  node: OnnxNode,
  x: Value,
): { axes: Sliding[]; kernel: Pair; strides: Pair; pads: [Pair, Pair] } {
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
