import { numElements } from '@circlet/common/values';
import * as tf from '@tensorflow/tfjs-core';
import type { OnnxNode, OnnxTensor } from '../graph.ts';
import { attribute, type OpTable } from '../op.ts';
import {
  type AxisOrder,
  identityOrder,
  integers,
  numbersOf,
  storedAxis,
  tensorOf,
  type Value,
  valueOf,
} from '../value.ts';

// A `Value` is a tensor or a constant with a memory format: axis i of `stored` is axis `order[i]` of ONNX's `shape`.

/** The ops that move no values: they read a shape, or see the same values under another one. */
export const SHAPE_OPS: OpTable = {
  Identity: { run: ([x]) => x },
  Constant: {
    refuses: ({ attributes }) => Object.keys(attributes).find((name) => !/^value(_ints?|_floats?)?$/.test(name)),
    run(_, { attributes }) {
      const [[name, value]] = Object.entries(attributes) as [[string, OnnxTensor | number | number[]]];
      if (name === 'value') return valueOf(value as OnnxTensor);
      const values = [value].flat() as number[];
      const shape = Array.isArray(value) ? [values.length] : [];
      return name.includes('int')
        ? integers(
            values.map((each) => tf.util.clamp(-(2 ** 31), each, 2 ** 31 - 1)),
            shape,
          )
        : valueOf({ dtype: 'float32', shape, values: Float32Array.from(values) });
    },
  },
  Shape: {
    run: ([x], node) => integers(x.shape.slice(attribute(node, 'start', 0), attribute(node, 'end', x.shape.length))),
  },
  Size: { run: ([x]) => integers([numElements(x.shape)], []) },
  Transpose: {
    run: ([x], node) => permute(x, attribute(node, 'perm', identityOrder(x.shape.length).reverse())),
  },
  Reshape: {
    constantInputs: [1],
    run([x, shape], node) {
      const zeroKeepsSize = attribute(node, 'allowzero', 0) === 0;
      const sizes = numbersOf(shape).map((size, axis) => (size === 0 && zeroKeepsSize ? (x.shape[axis] ?? 0) : size));
      return reshape(x, tf.util.inferFromImplicitShape(sizes, numElements(x.shape)));
    },
  },
  Flatten: {
    run([x], node) {
      const axis = attribute(node, 'axis', 1);
      return reshape(x, [numElements(x.shape.slice(0, axis)), numElements(x.shape.slice(axis))]);
    },
  },
  Squeeze: {
    constantInputs: [1],
    run([x, axesInput], node) {
      const axes = axesOf(axesInput, node, x.shape.length);
      return reshape(
        x,
        x.shape.filter((size, axis) => (axes.length === 0 ? size !== 1 : !axes.includes(axis))),
      );
    },
  },
  Unsqueeze: {
    constantInputs: [1],
    run([x, axesInput], node) {
      // Negative axes refer to the result's rank, so the first call only counts the axes.
      const rank = x.shape.length + axesOf(axesInput, node, 0).length;
      const axes = axesOf(axesInput, node, rank);
      const sizes = [...x.shape];
      return reshape(
        x,
        identityOrder(rank).map((axis) => (axes.includes(axis) ? 1 : (sizes.shift() as number))),
      );
    },
  },
};

/** Returns an op's axes, none of them negative. Older op sets have them in an attribute, and newer ones in an input. */
export function axesOf(input: Value | undefined, node: OnnxNode, rank: number): number[] {
  const axes = input === undefined ? attribute(node, 'axes', []) : numbersOf(input);
  return axes.map((axis) => (axis < 0 ? axis + rank : axis));
}

/** Reorders a value's axes without moving anything, like `torch.permute`. */
export function permute(x: Value, axes: AxisOrder): Value {
  if (new Set(axes).size !== x.shape.length) throw new Error(`[${axes.join(', ')}] does not permute its input's axes`);
  // This maps each new axis to its stored axis, and the result's order is the inverse of that.
  const stored = axes.map((axis) => storedAxis(x, axis));
  return valueOf(
    x.stored,
    stored.map((_, axis) => stored.indexOf(axis)),
  );
}

/** Reshapes a value. Like `torch.reshape`, it moves values only if it merges axes that are not stored side by side. */
export function reshape(x: Value, shape: readonly number[]): Value {
  if (numElements(shape) !== numElements(x.shape)) {
    throw new Error(`it cannot reshape [${x.shape.join(', ')}] to [${shape.join(', ')}]`);
  }
  const order = viewOrder(x, shape);
  if (order === null) return valueOf(tf.reshape(tensorOf(x), [...shape]));
  const storedShape = order.map((axis) => shape[axis] as number);
  const { stored } = x;
  return valueOf(
    stored instanceof tf.Tensor ? tf.reshape(stored, storedShape) : { ...stored, shape: storedShape },
    order,
  );
}

/** Returns the order in which the stored values of `x` already have the new shape, or null if there is none. */
function viewOrder(x: Value, shape: readonly number[]): AxisOrder | null {
  if (numElements(shape) === 0) return identityOrder(shape.length);
  // A run is a sequence of axes that follow each other both in ONNX and in memory, so it can be divided in any way.
  // It has `size` values, and takes the places from `position` to before `end` among the stored axes.
  const nonUnitAxes = x.order.filter((axis) => x.shape[axis] !== 1);
  const runs: { size: number; readonly position: number; end: number }[] = [];
  for (const axis of nonUnitAxes.toSorted((a, b) => a - b)) {
    const size = x.shape[axis] as number;
    const position = nonUnitAxes.indexOf(axis);
    const last = runs.at(-1);
    if (last?.end === position) Object.assign(last, { size: last.size * size, end: position + 1 });
    else runs.push({ size, position, end: position + 1 });
  }
  // Each new axis divides its size out of the current run, and takes that run's position in memory. A run is used up at
  // size 1. An axis of size 1 stays behind the axis before it, or comes first (−1) if there is none.
  const positions: number[] = [];
  for (const size of shape) {
    if (size !== 1 && runs[0]?.size === 1) runs.shift();
    const [run] = runs;
    if (run !== undefined && run.size % size !== 0) return null;
    if (run !== undefined) run.size /= size;
    positions.push(size === 1 ? (positions.at(-1) ?? -1) : (run?.position ?? 0));
  }
  return identityOrder(shape.length).sort((a, b) => (positions[a] as number) - (positions[b] as number));
}
