import { numElements } from '@circlet/common/values';
import { linear, matrixProduct } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { attribute, type OpTable } from '../op.ts';
import { identityOrder, storedAxis, tensorOf, type Value, valueOf } from '../value.ts';
import { combine, mapValue } from './elementwise.ts';
import { permute, reshape } from './shapes.ts';

// A `Value` is a tensor or a constant whose axes may be stored in another `order` than ONNX's, like `channels_last`.
// Shapes: M = rows, I, O = input and output features.

export const PRODUCT_OPS: OpTable = {
  MatMul: {
    run([a, b]) {
      if (b.shape.length === 2) return mapRows(a, (a_MI) => matrixProduct(a_MI, tensorOf(b) as tf.Tensor2D));
      // As in NumPy, a vector counts as one row on the left and as one column on the right.
      const left = a.shape.length === 1 ? reshape(a, [1, ...a.shape]) : a;
      const right = b.shape.length === 1 ? reshape(b, [...b.shape, 1]) : b;
      const product = batchedProduct(left, right);
      const [rows = 1, columns = 1] = product.shape.slice(-2);
      const sizesWithoutAddedAxes = [
        ...(a.shape.length === 1 ? [] : [rows]),
        ...(b.shape.length === 1 ? [] : [columns]),
      ];
      return reshape(product, [...product.shape.slice(0, -2), ...sizesWithoutAddedAxes]);
    },
  },
  Gemm: {
    run([a, b, c], node) {
      // From op set 29 on, the first operand may have any rank.
      const oriented = (x: Value, flag: string): Value =>
        attribute(node, flag, 0) === 0 || x.shape.length < 2 ? x : permute(x, lastTwoSwapped(x.shape.length));
      const [left, b_IO] = [oriented(a, 'transA'), tensorOf(oriented(b, 'transB')) as tf.Tensor2D];
      const [alpha, beta] = [attribute(node, 'alpha', 1), attribute(node, 'beta', 1)];
      const hasBiasVector = c !== undefined && c.shape.length === 1 && c.shape[0] === b_IO.shape[1];
      if (alpha === 1 && beta === 1 && hasBiasVector) {
        return mapRows(left, (a_MI) => linear(a_MI, b_IO, tensorOf(c) as tf.Tensor1D));
      }
      const scaled = (x: Value, factor: number): Value => (factor === 1 ? x : mapValue(x, (y) => tf.mul(y, factor)));
      const product = mapRows(left, (a_MI) => matrixProduct(a_MI, b_IO));
      return combine([scaled(product, alpha), c && scaled(c, beta)], tf.add);
    },
  },
};

/** Flattens `x` to a matrix with `axis` as its columns, applies `body`, and restores the other axes. */
export function mapRows(x: Value, body: (x_MI: tf.Tensor2D) => tf.Tensor2D, axis: number = x.shape.length - 1): Value {
  const order = [...x.order.filter((other) => other !== axis), axis];
  const stored = tensorOf(x, order);
  const leading = stored.shape.slice(0, -1);
  const y_MO = body(tf.reshape(stored, [numElements(leading), x.shape[axis] as number]));
  return valueOf(tf.reshape(y_MO, [...leading, y_MO.shape[1]]), order);
}

function lastTwoSwapped(rank: number): number[] {
  return [...identityOrder(rank - 2), rank - 1, rank - 2];
}

function batchedProduct(a: Value, b: Value): Value {
  const batch = tf.backend_util.assertAndGetBroadcastShape(a.shape.slice(0, -2), b.shape.slice(0, -2));
  const rank = batch.length + 2;
  const operand = (x: Value): [tf.Tensor, isTransposed: boolean] => {
    // If the last two axes are stored swapped, `matMul`'s transpose flag saves copying the tensor.
    const isTransposed = storedAxis(x, -1) < storedAxis(x, -2);
    const tensor = tensorOf(x, isTransposed ? lastTwoSwapped(rank) : identityOrder(rank));
    // The gradient of tfjs's product does not sum over the axes that it broadcasts.
    const shape = [...batch, ...tensor.shape.slice(-2)];
    return [tf.util.arraysEqual(shape, tensor.shape) ? tensor : tf.broadcastTo(tensor, shape), isTransposed];
  };
  const [left, transposeA] = operand(a);
  const [right, transposeB] = operand(b);
  return valueOf(tf.matMul(left, right, transposeA, transposeB));
}
