import * as tf from '@tensorflow/tfjs-core';
import { biasAdd } from './bias-add.ts';
import { composite, firstGradient, type KernelDefinition, runKernel } from './kernel.ts';

/**
 * Computes (x · weight + bias) · scale for M rows, with I input and O output features, like `F.linear`.
 *
 * The scale is applied to the weight and the bias, which are smaller than the result. TensorFlow can then fuse the
 * product, the bias, and a GELU or a residual sum after them into one op.
 *
 * @param scale A scalar, or one factor for each output. Default: 1.
 */
export function linear(x_MI: tf.Tensor2D, weight_IO: tf.Tensor2D, bias_O: tf.Tensor1D, scale?: tf.Tensor): tf.Tensor2D {
  const scaled = (x: tf.Tensor): tf.Tensor => (scale === undefined ? x : tf.mul(x, scale));
  // `composite` just runs the function below, except in a model export, which records it as one named op.
  return composite('CircletLinear', { x: x_MI, weight: weight_IO, bias: bias_O, ...(scale && { scale }) }, {}, () =>
    biasAdd(matMul(x_MI, scaled(weight_IO), false, false), scaled(bias_O) as tf.Tensor1D),
  );
}

/** Multiplies two matrices with the op into which TensorFlow can fuse others. */
export function matrixProduct(a_MI: tf.Tensor2D, b_IO: tf.Tensor2D): tf.Tensor2D {
  return matMul(a_MI, b_IO, false, false);
}

function matMul(a: tf.Tensor, b: tf.Tensor, transposeA: boolean, transposeB: boolean): tf.Tensor2D {
  return runKernel(MAT_MUL, { a, b }, { transposeA, transposeB })[0] as tf.Tensor2D;
}

/** `tf.matMul` becomes TensorFlow's batched product even for two matrices, and nothing is fused into that one. */
const MAT_MUL: KernelDefinition<'a' | 'b'> = {
  name: 'CircletMatMul',
  composed: ({ a, b }, { transposeA, transposeB }) => [tf.matMul(a, b, transposeA as boolean, transposeB as boolean)],
  gradient: {
    inputsToSave: ['a', 'b'],
    // The forward pass transposes neither operand.
    gradFunc: (dys, saved) => {
      const [a, b] = saved as [tf.Tensor, tf.Tensor];
      const dy = firstGradient(dys);
      return { a: () => matMul(dy, b, false, true), b: () => matMul(a, dy, true, false) };
    },
  },
};
