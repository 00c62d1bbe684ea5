import * as tf from '@tensorflow/tfjs-core';
import type { TfjsBackend } from '../backend/backend-contract.ts';
import { kernelFunction, overrideKernel } from './kernel.ts';

type Operands = Record<'x' | 'dy' | 'filter', tf.Tensor>;

/** Turns images into one row for each pixel, or a 1 × 1 filter into its matrix. */
const rows = (x: tf.Tensor): tf.Tensor => tf.reshape(x, [-1, x.shape[3] as number]);
const asImagesOf = ({ shape }: tf.Tensor, product: tf.Tensor): tf.Tensor =>
  tf.reshape(product, [...shape.slice(0, 3), -1]);

const PRODUCTS: Readonly<Record<string, (operands: Operands) => tf.Tensor>> = {
  [tf.Conv2D]: ({ x, filter }) => asImagesOf(x, tf.matMul(rows(x), rows(filter))),
  [tf.Conv2DBackpropInput]: ({ dy, filter }) => asImagesOf(dy, tf.matMul(rows(dy), rows(filter), false, true)),
  [tf.Conv2DBackpropFilter]: ({ x, dy }) =>
    tf.reshape(tf.matMul(rows(x), rows(dy), true), [1, 1, x.shape[3] as number, -1]),
};

/**
 * Makes XLA compute 1 × 1 convolutions of stride 1 as matrix products. These read the filter as it is stored, whereas cuDNN
 * needs a transposed copy, and returns a transposed gradient.
 */
export function pointwiseConvolutionKernels(tfjs: TfjsBackend): void {
  for (const [name, product] of Object.entries(PRODUCTS)) {
    overrideKernel(name, (original) => (call) => {
      const { strides, pad, dataFormat = 'NHWC', filterShape } = call.attrs as unknown as tf.Conv2DBackpropFilterAttrs;
      const [height, width] = call.inputs['filter']?.shape ?? filterShape;
      const isPointwise = [height, width, strides].flat().every((size) => size === 1) && typeof pad === 'string';
      if (!process.env['X_DOT'] || tfjs.activeProgram()?.trace.xla !== true || !isPointwise || dataFormat !== 'NHWC')
        return original(call);
      return kernelFunction((inputs) => product(inputs as Operands))(call);
    });
  }
}
