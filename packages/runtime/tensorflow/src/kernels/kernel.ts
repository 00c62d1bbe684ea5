import * as tf from '@tensorflow/tfjs-core';
import { BACKEND_NAME, type KernelBackend } from '../backend/backend-contract.ts';
import { DT } from '../dtypes.ts';

/** A kernel of the backend `tensorflow`. `kernelFunction` wraps it for tfjs, and disposes its intermediate tensors. */
export type Kernel = (
  inputs: tf.NamedTensorInfoMap,
  attributes: tf.NamedAttrMap,
  backend: KernelBackend,
) => tf.Tensor | tf.Tensor[];

export function kernelFunction(kernel: Kernel): tf.KernelFunc {
  return ({ inputs, attrs, backend }) =>
    tf.tidy(() => kernel(inputs, attrs ?? {}, backend as unknown as KernelBackend));
}

/** Replaces a registered kernel of the backend `tensorflow` with a function that may call the original. */
export function overrideKernel(kernelName: string, wrap: (original: tf.KernelFunc) => tf.KernelFunc): void {
  const kernelFunc = wrap(tf.getKernel(kernelName, BACKEND_NAME).kernelFunc);
  tf.unregisterKernel(kernelName, BACKEND_NAME);
  tf.registerKernel({ kernelName, backendName: BACKEND_NAME, kernelFunc });
}

/** Returns TensorFlow's number for a tfjs type. */
export function backendType(dtype: string): number {
  const types: Record<string, number> = {
    float32: DT.FLOAT,
    int32: DT.INT32,
    bool: DT.BOOL,
    complex64: DT.COMPLEX64,
    string: DT.STRING,
  };
  return types[dtype] ?? DT.FLOAT;
}
