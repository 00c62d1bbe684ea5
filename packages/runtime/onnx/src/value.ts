import { numElements } from '@circlet/common/values';
import * as tf from '@tensorflow/tfjs-core';
import type { OnnxTensor, OnnxType } from './graph.ts';

/** A permutation of axes: axis i of the stored tensor is axis `order[i]` of the ONNX tensor. */
export type AxisOrder = readonly number[];

/** NCHW maps are stored as NHWC. */
export const CHANNELS_LAST: AxisOrder = [0, 2, 3, 1];

/**
 * A tensor of an ONNX graph, with a memory format like PyTorch's `channels_last`. Ops keep the format wherever they can,
 * so a transpose runs only when an op needs another one.
 */
export interface Value {
  /** The shape as ONNX sees it. */
  readonly shape: readonly number[];
  readonly dtype: OnnxType;
  readonly order: AxisOrder;
  /** The stored tensor, or the values of a constant, which become a tensor only when an op computes with them. */
  readonly stored: tf.Tensor | OnnxTensor;
}

export function identityOrder(rank: number): number[] {
  return Array.from({ length: rank }, (_, axis) => axis);
}

/** Wraps a tensor whose axes are in the given order. The default is ONNX's own. */
export function valueOf(stored: tf.Tensor | OnnxTensor, order: AxisOrder = identityOrder(stored.shape.length)): Value {
  const shape = order.map((_, axis) => stored.shape[order.indexOf(axis)] as number);
  return { shape, dtype: stored.dtype as OnnxType, order, stored };
}

/** Returns a constant of integers, which is a vector unless `shape` says otherwise. */
export function integers(values: readonly number[], shape: readonly number[] = [values.length]): Value {
  return valueOf({ dtype: 'int32', shape, values: Int32Array.from(values) });
}

export function isConstant({ stored }: Value): boolean {
  return !(stored instanceof tf.Tensor);
}

/** Returns the values of a constant, such as a shape or a list of axes. */
export function numbersOf({ stored, order }: Value): number[] {
  if (stored instanceof tf.Tensor) {
    throw new Error('an input that must be a constant depends on the image or on a trained weight');
  }
  // The inverse permutation restores ONNX's order.
  const axes = order.map((_, axis) => order.indexOf(axis));
  return Array.from(transposed(stored, axes).values);
}

/**
 * Returns a value as a tensor whose axes are in the given order, and transposes it only if it must. The default is
 * ONNX's own order, and `tensorOf(x, x.order)` is free. A value of lower rank gets leading axes, as in broadcasting.
 */
export function tensorOf(value: Value, order: AxisOrder = identityOrder(value.shape.length)): tf.Tensor {
  const { stored } = value;
  const numAdded = order.length - value.shape.length;
  const shape = order.map((axis) => value.shape[axis - numAdded] ?? 1);
  // This permutation takes the stored axes to the wanted order. The added axes, of size 1, come from the reshape.
  const storedToWanted = order.filter((axis) => axis >= numAdded).map((axis) => value.order.indexOf(axis - numAdded));
  if (!(stored instanceof tf.Tensor)) return constantTensor({ ...transposed(stored, storedToWanted), shape });
  const moved = changesMemoryOrder(stored.shape, storedToWanted) ? tf.transpose(stored, storedToWanted) : stored;
  return tf.util.arraysEqual(moved.shape, shape) ? moved : tf.reshape(moved, shape);
}

/** Returns the operands of an elementwise op or a concatenation as tensors in one order, which is that of the largest. */
export function aligned(values: readonly Value[]): { readonly tensors: tf.Tensor[]; readonly order: AxisOrder } {
  const rank = Math.max(...values.map(({ shape }) => shape.length));
  const transposeCost = (value: Value): number => (isConstant(value) ? 0 : numElements(value.shape));
  const { order } = values
    .filter(({ shape }) => shape.length === rank)
    .reduce((largest, value) => (transposeCost(value) > transposeCost(largest) ? value : largest));
  // A scalar, or a vector along the last stored axis, broadcasts as it is.
  const needsNoReordering = ({ shape }: Value): boolean =>
    shape.length === 0 || (shape.length === 1 && order.at(-1) === rank - 1);
  return {
    tensors: values.map((value) => (needsNoReordering(value) ? tensorOf(value) : tensorOf(value, order))),
    order,
  };
}

/** Returns the axis of the stored tensor for one of ONNX's axes, which may be negative. */
export function storedAxis({ order }: Pick<Value, 'order'>, axis: number): number {
  const stored = order.indexOf(axis < 0 ? axis + order.length : axis);
  if (stored < 0) throw new Error(`a tensor of rank ${order.length} has no axis ${axis}`);
  return stored;
}

/** Returns the order that remains when some of ONNX's axes, none of them negative, are removed. */
export function orderWithout(order: AxisOrder, removed: readonly number[]): AxisOrder {
  return order
    .filter((axis) => !removed.includes(axis))
    .map((axis) => axis - removed.filter((other) => other < axis).length);
}

/** Transposes values in JavaScript, like `numpy.transpose(tensor, axes)`. */
export function transposed<T extends Pick<OnnxTensor, 'shape' | 'values'>>(tensor: T, axes: AxisOrder): T {
  const shape = axes.map((axis) => tensor.shape[axis] as number);
  if (!changesMemoryOrder(tensor.shape, axes) || tensor.values.length === 0) return { ...tensor, shape };
  const strides = axes.map((axis) => numElements(tensor.shape.slice(axis + 1)));
  const source = tensor.values;
  const values = source.slice();
  let next = 0;
  const copy = (axis: number, offset: number): void => {
    const [size, stride] = [shape[axis] as number, strides[axis] as number];
    if (axis + 1 < shape.length) for (let i = 0; i < size; i += 1) copy(axis + 1, offset + i * stride);
    else for (let i = 0; i < size; i += 1) values[next++] = source[offset + i * stride] as number;
  };
  copy(0, 0);
  return { ...tensor, shape, values };
}

/** A transpose that moves only axes of size 1 is a reshape. */
function changesMemoryOrder(shape: readonly number[], axes: AxisOrder): boolean {
  const nonUnitAxes = axes.filter((axis) => shape[axis] !== 1);
  return nonUnitAxes.some((axis, index) => axis < (nonUnitAxes[index - 1] ?? 0));
}

/** The tracer limits the size of a constant, so a large one is concatenated from parts of this many values. */
const MAX_CONSTANT_VALUES = 16_384;

function constantTensor({ dtype, shape, values }: OnnxTensor): tf.Tensor {
  if (values.length <= MAX_CONSTANT_VALUES) return tf.tensor(values, [...shape], dtype);
  const parts = Array.from({ length: Math.ceil(values.length / MAX_CONSTANT_VALUES) }, (_, part) =>
    tf.tensor1d(values.slice(part * MAX_CONSTANT_VALUES, (part + 1) * MAX_CONSTANT_VALUES), dtype),
  );
  return tf.reshape(tf.concat(parts), [...shape]);
}
