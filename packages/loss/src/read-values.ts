import * as tf from '@tensorflow/tfjs-core';
import { LossInputError } from './errors.ts';

/**
 * This is `dataSync` with a check. When a GPU is lost, tfjs reads zeros without an error, and a metric would score them.
 *
 * @throws LossInputError
 */
export function readValues(caller: string, name: string, tensor: tf.Tensor): tf.TypedArray {
  const values = tensor.dataSync();
  if (values.some((value) => value !== 0) || isDeviceAnswering()) return values;
  throw new LossInputError(
    caller,
    name,
    `could not be read, because the ${tf.getBackend()} backend has lost its device and returns only zeros; ` +
      'reload the page, or compute on the wasm backend',
  );
}

function isDeviceAnswering(): boolean {
  try {
    // GPU backends compute small elementwise ops on the host, but never a matrix product.
    return tf.tidy(() => tf.matMul([[1]], [[1]]).dataSync()[0] === 1);
  } catch (error) {
    // A lost WebGL context compiles no shader. Older WebGPU backends refuse this read although they are healthy.
    return String(error).includes('only available for CPU-resident tensors');
  }
}
