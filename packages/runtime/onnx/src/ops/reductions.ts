import { numElements } from '@circlet/common/values';
import { stopGradient } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { attribute, type Op, type OpTable } from '../op.ts';
import { identityOrder, numbersOf, orderWithout, storedAxis, tensorOf, type Value, valueOf } from '../value.ts';
import { cast, combine, mapValue } from './elementwise.ts';
import { gatherElements } from './indexing.ts';
import { axesOf } from './shapes.ts';

// A `Value` is a tensor or a constant whose axes may be stored in another `order` than ONNX's, like `channels_last`.
// Stored axis i is ONNX's axis `order[i]`. NCHW stored as NHWC has the order [0, 2, 3, 1], and `storedAxis(x, 1)` is 3.

type Reduce = (x: tf.Tensor, axes: number[], keepDims: boolean) => tf.Tensor;

/** Applies a function that works along the last axis of a tensor to any axis of a value. */
export function alongLastAxis(x: Value, axis: number, compute: (x: tf.Tensor) => tf.Tensor): Value {
  const stored = storedAxis(x, axis);
  const otherAxes = x.order.toSpliced(stored, 1);
  const order = [...otherAxes, x.order[stored] as number];
  return valueOf(compute(tensorOf(x, order)), order);
}

export function reduce(x: Value, axes: readonly number[], keepDims: boolean, compute: Reduce): Value {
  const stored = axes.map((axis) => storedAxis(x, axis));
  const removedOnnxAxes = keepDims ? [] : stored.map((axis) => x.order[axis] as number);
  return valueOf(compute(tensorOf(x, x.order), stored, keepDims), orderWithout(x.order, removedOnnxAxes));
}

/** Integers and booleans are reduced as floats, because tfjs's kernels differ in the types that they take. */
function reductionOp(compute: Reduce): Op {
  return {
    constantInputs: [1], // Input 1, the axes, must be known at trace time.
    run([x, axesInput], node) {
      const listed = axesOf(axesInput, node, x.shape.length);
      const reducesAll = listed.length === 0 && attribute(node, 'noop_with_empty_axes', 0) === 0;
      const axes = reducesAll ? identityOrder(x.shape.length) : listed; // `identityOrder(n)` is 0, 1, …, n − 1.
      // Sums and products of integers are the exception, because float32 would round large ones.
      const staysInteger = x.dtype === 'int32' && [tf.sum, tf.prod].some((exact) => exact === compute);
      const keepDims = attribute(node, 'keepdims', 1) !== 0;
      return cast(reduce(staysInteger ? x : cast(x, 'float32'), axes, keepDims, compute), x.dtype);
    },
  };
}

/** Dividing after the sum spares the gradient two passes over the input, which `tf.mean` takes. */
export const mean: Reduce = (x, axes, keepDims) =>
  tf.div(tf.sum(x, axes, keepDims), numElements(axes.map((axis) => x.shape[axis] as number)));

const l1Norm: Reduce = (x, axes, keepDims) => tf.sum(tf.abs(x), axes, keepDims);

const sumOfSquares: Reduce = (x, axes, keepDims) => tf.sum(tf.square(x), axes, keepDims);

/** As in PyTorch, the gradient of a norm of 0 is 0. That of the square root would be infinite. */
const l2Norm: Reduce = (x, axes, keepDims) => {
  const squares = sumOfSquares(x, axes, keepDims);
  return tf.where(tf.equal(squares, 0), squares, tf.sqrt(replaceZerosByOne(squares)));
};

function replaceZerosByOne(x: tf.Tensor): tf.Tensor {
  return tf.add(x, tf.cast(tf.equal(x, 0), 'float32'));
}

function argReductionOp(find: (x: tf.Tensor, axis: number) => tf.Tensor): Op {
  return {
    run: ([x], node) =>
      reduce(x, [attribute(node, 'axis', 0)], attribute(node, 'keepdims', 1) !== 0, (tensor, [axis = 0], keepDims) => {
        const last = tf.scalar((tensor.shape[axis] as number) - 1, 'int32');
        const takesLast = attribute(node, 'select_last_index', 0) !== 0;
        const indices = takesLast ? tf.sub(last, find(tf.reverse(tensor, axis), axis)) : find(tensor, axis);
        return keepDims ? tf.expandDims(indices, axis) : indices;
      }),
  };
}

/** The ops that combine the values along some axes. */
export const REDUCTION_OPS: OpTable = {
  ReduceSum: reductionOp(tf.sum),
  ReduceMean: reductionOp(mean),
  ReduceProd: reductionOp(tf.prod),
  ReduceMax: reductionOp(tf.max),
  ReduceMin: reductionOp(tf.min),
  ReduceL1: reductionOp(l1Norm),
  ReduceL2: reductionOp(l2Norm),
  ReduceSumSquare: reductionOp(sumOfSquares),
  ReduceLogSum: reductionOp((x, axes, keepDims) => tf.log(tf.sum(x, axes, keepDims))),
  ReduceLogSumExp: reductionOp(tf.logSumExp),
  ArgMax: argReductionOp(tf.argMax),
  ArgMin: argReductionOp(tf.argMin),
  CumSum: {
    constantInputs: [1],
    // tfjs's gradient is right only for the last axis.
    run: ([x, axis], node) =>
      alongLastAxis(x, numbersOf(axis)[0] ?? 0, (tensor) =>
        tf.cumsum(tensor, tensor.rank - 1, attribute(node, 'exclusive', 0) !== 0, attribute(node, 'reverse', 0) !== 0),
      ),
  },
  TopK: {
    constantInputs: [1],
    run([x, kInput], node) {
      const k = node.opset < 10 ? attribute(node, 'k', 1) : numbersOf(kInput)[0];
      const [axis, isLargest] = [attribute(node, 'axis', -1), attribute(node, 'largest', 1) !== 0];
      const indices = alongLastAxis(x, axis, (tensor) => {
        const keys = stopGradient(tensor);
        return tf.topk(isLargest ? keys : tf.neg(keys), k).indices;
      });
      return [gatherElements(x, indices, axis), indices];
    },
  },
  LpNormalization: {
    run([x], node) {
      const norm = reduce(x, [attribute(node, 'axis', -1)], true, attribute(node, 'p', 2) === 1 ? l1Norm : l2Norm);
      return combine([x, mapValue(norm, replaceZerosByOne)], tf.div);
    },
  },
  RMSNormalization: {
    run([x, scale], node) {
      const axes = identityOrder(x.shape.length).slice(attribute(node, 'axis', -1));
      const inverseRms = reduce(x, axes, true, (tensor, stored) =>
        tf.rsqrt(tf.add(mean(tf.square(tensor), stored, true), attribute(node, 'epsilon', 1e-5))),
      );
      return combine([x, inverseRms, scale], tf.mul);
    },
  },
};
