import { numElements } from '@circlet/common/values';
import * as tf from '@tensorflow/tfjs-core';
import { attribute, type Op, type OpCall, type OpTable } from '../op.ts';
import {
  aligned,
  identityOrder,
  integers,
  isConstant,
  numbersOf,
  storedAxis,
  tensorOf,
  type Value,
  valueOf,
} from '../value.ts';
import { reshape } from './shapes.ts';

// A `Value` is a tensor or a constant whose axes may be stored in another `order` than ONNX's, like `channels_last`.
// `tensorOf(x, x.order)` is the tensor as stored, and `tensorOf(x)` transposes it to ONNX's order.
// Shapes: B = batch, K = indices, R = rows of the data, D = values in a row.

/** Converts an axis that may count from the end to one that counts from the start. It throws if there is none. */
export function positiveAxis(x: Value, axis: number): number {
  return x.order[storedAxis(x, axis)] as number; // `storedAxis` wraps and checks it, and `order` maps it back.
}

/** Takes `start:end:step` of one axis, with Python's rules for negative and excessive limits. */
export function sliceAxis(x: Value, axis: number, start: number, end: number, step = 1): Value {
  if (step === 0) throw new Error('its step is 0');
  const [tensor, storedIndex] = [tensorOf(x, x.order), storedAxis(x, axis)];
  const size = tensor.shape[storedIndex] as number;
  const fromStart = (index: number): number => (index < 0 ? index + size : index);
  // A backward slice starts at the last element at most, and may stop at −1, before the first.
  const [minStop, maxIndex] = step > 0 ? [0, size] : [-1, size - 1];
  const first = tf.util.clamp(0, fromStart(start), maxIndex);
  const stop = tf.util.clamp(minStop, fromStart(end), maxIndex);
  const count = Math.max(0, Math.ceil((stop - first) / step));
  if (count === size && step === 1) return x;
  const shape = tensor.shape.with(storedIndex, count);
  if (numElements(shape) === 0) return valueOf(tf.zeros(shape, x.dtype), x.order);
  // A negative step takes the same elements in ascending order, and reverses them afterwards.
  const span = (count - 1) * Math.abs(step);
  const lowest = step > 0 ? first : first - span;
  const begin = shape.map(() => 0).with(storedIndex, lowest);
  const strides = shape.map(() => 1).with(storedIndex, Math.abs(step));
  const isContiguous = count === 1 || Math.abs(step) === 1;
  const sliced = isContiguous
    ? tf.slice(tensor, begin, shape)
    : tf.stridedSlice(tensor, begin, shape.with(storedIndex, lowest + span + 1), strides);
  return valueOf(step > 0 ? sliced : tf.reverse(sliced, storedIndex), x.order);
}

/** Adds the size of their axis to negative indices. */
function wrapNegative(indices: tf.Tensor, size: number | readonly number[]): tf.Tensor {
  const isNegative = tf.cast(tf.less(indices, tf.scalar(0, 'int32')), 'int32');
  return tf.add(indices, tf.mul(isNegative, tf.tensor(size as number[], undefined, 'int32')));
}

function gather(x: Value, indices: Value, axis: number): Value {
  const size = x.shape[axis] as number;
  const shape = x.shape.toSpliced(axis, 1, ...indices.shape);
  const gatherAt = (indices_K: tf.Tensor): Value =>
    reshape(valueOf(tf.gather(tensorOf(x, x.order), indices_K, storedAxis(x, axis)), x.order), shape);
  if (!isConstant(indices)) return gatherAt(wrapNegative(tf.reshape(tensorOf(indices), [-1]), size));
  const constantIndices = numbersOf(indices);
  const outside = constantIndices.find((index) => index < -size || index >= size);
  if (outside !== undefined) throw new Error(`its index ${outside} is outside an axis of size ${size}`);
  const wrapped = constantIndices.map((index) => (index + size) % size);
  if (wrapped.length !== 1) return gatherAt(tensorOf(integers(wrapped)));
  // A single index becomes a slice, which has a cheaper gradient.
  const [only = 0] = wrapped;
  return reshape(sliceAxis(x, axis, only, only + 1), shape);
}

// The other gathers and scatters see their data as a list of rows, and compute the row that each index means. For
// example, pairs of indices see data of shape [2, 3, 5] as 6 rows of 5 values, and (1, 2) means row 1 · 3 + 2 = 5.

/** Returns the rows for indices [..., n] into the first n axes of `shape`. */
function rowsOfTuples(indices: Value, shape: readonly number[]): tf.Tensor {
  const sizes = shape.slice(0, indices.shape.at(-1));
  const strides = tf.tensor1d([...tf.util.computeStrides(sizes), 1], 'int32');
  return tf.sum(tf.mul(wrapNegative(tf.reshape(tensorOf(indices), [-1, sizes.length]), sizes), strides), 1);
}

/** Returns the rows, each of one value, for indices along one axis as in `torch.gather`. */
function rowsOfElements(indices: Value, shape: readonly number[], axis: number): tf.Tensor {
  // A flat index is Σ position · stride. The position is the given index along `axis`, and the element's own elsewhere.
  const offsets = indices.shape.map((count, eachAxis) => {
    const positions =
      eachAxis === axis
        ? wrapNegative(tensorOf(indices), shape[axis] as number)
        : tf.reshape(tf.range(0, count, 1, 'int32'), shape.map(() => 1).with(eachAxis, count));
    return tf.mul(positions, tf.scalar(numElements(shape.slice(eachAxis + 1)), 'int32'));
  });
  return tf.reshape(
    offsets.reduce((a, b) => tf.add(a, b)),
    [-1],
  );
}

export function gatherElements(x: Value, indices: Value, axis: number): Value {
  const rows = rowsOfElements(indices, x.shape, positiveAxis(x, axis));
  return reshape(valueOf(tf.gather(tf.reshape(tensorOf(x), [-1]), rows)), indices.shape);
}

function scatterOp(rowsOf: (indices: Value, x: Value, node: OpCall) => tf.Tensor): Op {
  return {
    refuses(node) {
      const reduction = attribute(node, 'reduction', 'none');
      return ['none', 'add'].includes(reduction) ? undefined : `reduction=${reduction}`;
    },
    run([x, indices, updates], node) {
      if (numElements(indices.shape) === 0) return x;
      const rows_K1 = tf.expandDims(rowsOf(indices, x, node), 1);
      const updates_KD = tf.reshape<tf.Rank.R2>(tensorOf(updates as Value), [rows_K1.size, -1]);
      const x_RD = tf.reshape<tf.Rank.R2>(tensorOf(x), [-1, updates_KD.shape[1]]);
      if (attribute(node, 'reduction', 'none') === 'add') {
        return reshape(valueOf(tf.add(x_RD, tf.scatterND(rows_K1, updates_KD, x_RD.shape))), x.shape);
      }
      // Each row is gathered from the data or from the updates, which gives both their gradients. Once the two are
      // concatenated, update k is row R + k.
      const [numRows] = x_RD.shape;
      const updated_K = tf.range(numRows, numRows + rows_K1.size, 1, 'int32');
      const sources_R = tf.tensorScatterUpdate(tf.range(0, numRows, 1, 'int32'), rows_K1, updated_K);
      return reshape(valueOf(tf.gather(tf.concat([x_RD, updates_KD]), sources_R)), x.shape);
    },
  };
}

/** Divides `size` into parts of `length`, of which the last may be shorter. `identityOrder` is Python's `range`. */
export function chunks(size: number, length: number): number[] {
  if (!(length > 0)) throw new Error(`it cannot split into parts of ${length}`);
  return identityOrder(Math.ceil(size / length)).map((part) => Math.min(length, size - part * length));
}

/** The ops that take parts of tensors, or put them together. */
export const INDEXING_OPS: OpTable = {
  Slice: {
    constantInputs: [1, 2, 3, 4],
    run([x, ...optional], node) {
      // Before op set 10, these are attributes.
      const [starts = [], ends = [], axes = [], steps = []] = ['starts', 'ends', 'axes', 'steps'].map((name, index) =>
        optional[index] === undefined ? attribute(node, name, []) : numbersOf(optional[index]),
      );
      return starts.reduce(
        (sliced, start, index) => sliceAxis(sliced, axes[index] ?? index, start, ends[index] ?? 0, steps[index]),
        x,
      );
    },
  },
  Concat: {
    run(inputs, node) {
      const axis = positiveAxis(inputs[0], attribute(node, 'axis', 0));
      // Empty inputs are skipped. As in `torch.cat`, that includes a tensor of shape [0] among those of any rank.
      const parts = (inputs as readonly Value[]).filter(({ shape }) => shape[axis] !== 0 && shape.join() !== '0');
      if (parts.length <= 1) return parts[0] ?? inputs[0];
      const { tensors, order } = aligned(parts);
      return valueOf(tf.concat(tensors, storedAxis({ order }, axis)), order);
    },
  },
  Split: {
    constantInputs: [1],
    run([x, ...optional], node) {
      const axis = positiveAxis(x, attribute(node, 'axis', 0));
      const size = x.shape[axis] as number;
      const listed = optional[0] === undefined ? attribute(node, 'split', []) : numbersOf(optional[0]);
      const sizes = listed.length > 0 ? [...listed] : chunks(size, Math.ceil(size / node.outputs.length));
      return tf.split(tensorOf(x, x.order), sizes, storedAxis(x, axis)).map((part) => valueOf(part, x.order));
    },
  },
  Gather: { run: ([x, indices], node) => gather(x, indices, positiveAxis(x, attribute(node, 'axis', 0))) },
  GatherElements: { run: ([x, indices], node) => gatherElements(x, indices, attribute(node, 'axis', 0)) },
  GatherND: {
    run([x, indices], node) {
      const batchRank = attribute(node, 'batch_dims', 0);
      const indexedRank = batchRank + (indices.shape.at(-1) ?? 0);
      const batch = numElements(x.shape.slice(0, batchRank));
      const [numRows, rowShape] = [numElements(x.shape.slice(0, indexedRank)), x.shape.slice(indexedRank)];
      // Each batch element's indices count from its own first row.
      const firstRows_B1 = tf.expandDims(tf.range(0, numRows, numRows / batch, 'int32'), 1);
      const rows_BK = tf.add(tf.reshape(rowsOfTuples(indices, x.shape.slice(batchRank)), [batch, -1]), firstRows_B1);
      const gathered = tf.gather(tf.reshape(tensorOf(x), [numRows, -1]), tf.reshape(rows_BK, [-1]));
      return reshape(valueOf(gathered), [...indices.shape.slice(0, -1), ...rowShape]);
    },
  },
  ScatterND: scatterOp((indices, x) => rowsOfTuples(indices, x.shape)),
  ScatterElements: scatterOp((indices, x, node) =>
    rowsOfElements(indices, x.shape, positiveAxis(x, attribute(node, 'axis', 0))),
  ),
};
