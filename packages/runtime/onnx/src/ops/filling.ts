import * as tf from '@tensorflow/tfjs-core';
import type { OnnxTensor } from '../graph.ts';
import { attribute, type OpTable } from '../op.ts';
import { integers, numbersOf, tensorOf, type Value, valueOf } from '../value.ts';
import { cast, mapValue, TYPES } from './elementwise.ts';
import { permute, reshape } from './shapes.ts';

/** Returns a matrix of each element's column minus its row, which is 0 on the main diagonal. */
export function diagonals(numRows: number, numColumns: number): tf.Tensor {
  const positions = (count: number): tf.Tensor => tensorOf(range(0, count, 1));
  return tf.sub(positions(numColumns), tf.expandDims(positions(numRows), 1));
}

function range(start: number, limit: number, delta: number): Value {
  const count = Math.max(0, Math.ceil((limit - start) / delta));
  if (count === 0) return cast(integers([]), 'float32');
  return valueOf(tf.add(tf.mul(tf.range(0, count), delta), start));
}

function tile(x: Value, repeats: readonly number[]): Value {
  if (repeats.every((count) => count === 1)) return x;
  // The axes may be stored permuted, like `channels_last`. Stored axis i is ONNX's axis `x.order[i]`.
  const repeatsInMemoryOrder = x.order.map((axis) => repeats[axis] as number);
  return mapValue(x, (tensor) => tf.tile(tensor, repeatsInMemoryOrder));
}

/** These ops fill or copy into a new shape. `constantInputs` lists the inputs that must be known at compile time. */
export const FILLING_OPS: OpTable = {
  ConstantOfShape: {
    constantInputs: [0],
    run([shape], { attributes }) {
      const value = attributes['value'] as OnnxTensor | undefined;
      return valueOf(tf.fill(numbersOf(shape), value?.values[0] ?? 0, value?.dtype ?? 'float32'));
    },
  },
  Range: {
    constantInputs: [0, 1, 2],
    run(inputs) {
      const [start = 0, limit = 0, delta = 1] = (inputs as readonly Value[]).flatMap(numbersOf);
      return cast(range(start, limit, delta), inputs[0].dtype);
    },
  },
  EyeLike: {
    run([{ shape, dtype }], node) {
      const [numRows = 0, numColumns = 0] = shape;
      const isOne = tf.equal(diagonals(numRows, numColumns), attribute(node, 'k', 0));
      return cast(valueOf(isOne), TYPES.get(attribute(node, 'dtype', 0)) ?? dtype);
    },
  },
  Trilu: {
    constantInputs: [1],
    run([x, ...optional], node) {
      const [k = 0] = optional[0] === undefined ? [] : numbersOf(optional[0]);
      const isKept = attribute(node, 'upper', 1) === 0 ? tf.lessEqual : tf.greaterEqual;
      const tensor = tensorOf(x);
      if (tensor.size === 0) return x;
      const [numRows = 0, numColumns = 0] = x.shape.slice(-2);
      return valueOf(tf.where(isKept(diagonals(numRows, numColumns), k), tensor, tf.zerosLike(tensor)));
    },
  },
  // The TorchScript exporter uses this op on constants, for `arange` and for indexing with a mask.
  NonZero: {
    constantInputs: [0],
    run([x]) {
      const shape = x.shape.length === 0 ? [1] : [...x.shape];
      const strides = tf.util.computeStrides(shape);
      const found = numbersOf(x).flatMap((value, index) => (value === 0 ? [] : [index]));
      const locations = found.flatMap((index) => tf.util.indexToLoc(index, shape.length, strides));
      return permute(integers(locations, [found.length, shape.length]), [1, 0]);
    },
  },
  Tile: { constantInputs: [1], run: ([x, repeats]) => tile(x, numbersOf(repeats)) },
  Expand: {
    constantInputs: [1],
    run([x, targetShape]) {
      const shape = tf.backend_util.assertAndGetBroadcastShape([...x.shape], numbersOf(targetShape));
      // Shapes align at their ends, so [3, 4] becomes [1, 3, 4] for rank 3. A negative index reads undefined.
      const withLeadingOnes = shape.map((_, axis) => x.shape[axis - shape.length + x.shape.length] ?? 1);
      return tile(
        reshape(x, withLeadingOnes),
        shape.map((size, axis) => (withLeadingOnes[axis] === size ? 1 : size)),
      );
    },
  },
  // The next two are pixel shuffles. The depth axis is [side, side, channels] in mode DCR, and otherwise [channels,
  // side, side] as in PyTorch. Both build an NHWC result, which the last `permute` views as NCHW.
  DepthToSpace: {
    run([x], node) {
      const [batch = 0, depth = 0, height = 0, width = 0] = x.shape;
      const side = attribute(node, 'blocksize', 1);
      const channels = depth / side ** 2;
      // Either way, this is [batch, height, side, width, side, channels].
      const blocks =
        attribute(node, 'mode', 'DCR') === 'DCR'
          ? permute(reshape(x, [batch, side, side, channels, height, width]), [0, 4, 1, 5, 2, 3])
          : permute(reshape(x, [batch, channels, side, side, height, width]), [0, 4, 2, 5, 3, 1]);
      return permute(reshape(blocks, [batch, height * side, width * side, channels]), [0, 3, 1, 2]);
    },
  },
  SpaceToDepth: {
    run([x], node) {
      const [batch = 0, channels = 0, height = 0, width = 0] = x.shape;
      const side = attribute(node, 'blocksize', 1);
      const [rows, columns] = [height / side, width / side];
      // The blocks are [batch, rows, columns], followed by the three parts of the depth axis.
      const axes = attribute(node, 'mode', 'DCR') === 'DCR' ? [0, 2, 4, 3, 5, 1] : [0, 2, 4, 1, 3, 5];
      const blocks = permute(reshape(x, [batch, channels, rows, side, columns, side]), axes);
      return permute(reshape(blocks, [batch, rows, columns, channels * side ** 2]), [0, 3, 1, 2]);
    },
  },
};
