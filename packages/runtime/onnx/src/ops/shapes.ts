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
// For example, the shape [N, C, H, W] with the order [0, 2, 3, 1] is stored channels-last.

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
      if (!name.includes('int')) return valueOf({ dtype: 'float32', shape, values: Float32Array.from(values) });
      const int32s = values.map((each) => tf.util.clamp(-(2 ** 31), each, 2 ** 31 - 1));
      return integers(int32s, shape);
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
      const shape = x.shape.filter((size, axis) => (axes.length === 0 ? size !== 1 : !axes.includes(axis)));
      return reshape(x, shape);
    },
  },
  Unsqueeze: {
    constantInputs: [1],
    run([x, axesInput], node) {
      // Negative axes refer to the result's rank, so the first call only counts the axes.
      const rank = x.shape.length + axesOf(axesInput, node, 0).length;
      const axes = axesOf(axesInput, node, rank);
      const sizes = [...x.shape];
      const shape = identityOrder(rank).map((axis) => (axes.includes(axis) ? 1 : (sizes.shift() as number)));
      return reshape(x, shape);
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
  const order = stored.map((_, axis) => stored.indexOf(axis));
  return valueOf(x.stored, order);
}

/** Reshapes a value. Like `torch.reshape`, it moves values only if it merges axes that are not stored side by side. */
export function reshape(x: Value, shape: readonly number[]): Value {
  if (numElements(shape) !== numElements(x.shape)) {
    throw new Error(`it cannot reshape [${x.shape.join(', ')}] to [${shape.join(', ')}]`);
  }
  const order = viewOrder(x, shape);
  if (order === null) return valueOf(tf.reshape(tensorOf(x), [...shape]));
  const storedShape = order.map((axis) => shape[axis] as number);
  if (x.stored instanceof tf.Tensor) return valueOf(tf.reshape(x.stored, storedShape), order);
  return valueOf({ ...x.stored, shape: storedShape }, order);
}

/**
 * Returns the order in which the stored values of `x` already have the new shape, or null if there is none.
 *
 * As in `torch.view`, each new axis must lie within one chunk: axes that are adjacent both in the shape and in memory.
 * A channels-last [2, 3, 4, 5] has chunks of 2, 3 and 4 · 5 values. So [2, 3, 20] is a view, and [2, 60] is not.
 */
function viewOrder(x: Value, shape: readonly number[]): AxisOrder | null {
  if (numElements(shape) === 0) return identityOrder(shape.length);
  const chunks = chunksOf(x);
  // The new axes divide up the chunks from left to right, and each takes its chunk's position in memory.
  const positions: number[] = [];
  let chunk: Chunk = { size: 1, position: -1 }; // This puts leading axes of size 1 first.
  for (const size of shape) {
    const isUsedUp = chunk.size === 1;
    if (isUsedUp && size !== 1) chunk = chunks.shift() ?? { size, position: 0 };
    if (chunk.size % size !== 0) return null;
    chunk.size /= size;
    positions.push(chunk.position);
  }
  return identityOrder(shape.length).sort((a, b) => (positions[a] as number) - (positions[b] as number));
}

interface Chunk {
  size: number;
  /** The index of its first axis among the stored axes. */
  readonly position: number;
}

/** Returns a value's chunks in the order of its shape. Axes of size 1 do not count. */
function chunksOf(x: Value): Chunk[] {
  const storedAxes = x.order.filter((axis) => x.shape[axis] !== 1);
  const chunks: Chunk[] = [];
  let nextPosition = 0;
  for (const axis of storedAxes.toSorted((a, b) => a - b)) {
    const size = x.shape[axis] as number;
    const position = storedAxes.indexOf(axis);
    const last = chunks.at(-1);
    if (last !== undefined && position === nextPosition) last.size *= size;
    else chunks.push({ size, position });
    nextPosition = position + 1;
  }
  return chunks;
}
