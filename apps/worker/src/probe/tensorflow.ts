import { performance } from 'node:perf_hooks';
import {
  type CudaFacts,
  cudaFacts,
  gpusOf,
  locateRuntime,
  type Runtime,
  startRuntime,
  tensorflowEngine,
} from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';

/** Describes the libraries that compute in this process. */
export interface RuntimeInfo {
  readonly version: string;
  readonly gpus: number;
  /** This is null without a GPU. */
  readonly cuda: CudaFacts | null;
}

export function runtimeInfo(runtime: Runtime): RuntimeInfo {
  const gpus = gpusOf(runtime).length;
  return { version: runtime.version, gpus, cuda: gpus > 0 ? cudaFacts() : null };
}

/** The result of `circlet doctor`'s test of TensorFlow, which runs in a separate process. */
export interface TensorflowProbe extends RuntimeInfo {
  readonly directory: string;
  /** Whether the libraries' `directory` was named in the environment, chosen by `circlet install`, or found. */
  readonly source: string;
  /** Whether bf16 is computed natively, and not emulated in float32. */
  readonly isBf16Native: boolean;
  /** The time from loading the libraries to the first matrix product. */
  readonly seconds: number;
}

/** The test multiplies square matrices of this size, whose sums are exact in fp32. */
const SIDE = 256;

/**
 * Loads TensorFlow and checks a matrix product on its default device, because a GPU can be listed and still fail.
 *
 * @throws RuntimeMissingError, RuntimeLoadError, or an Error if the product is wrong.
 */
export async function probeTensorflow(): Promise<TensorflowProbe> {
  const begin = performance.now();
  const { directory, source } = locateRuntime();
  const runtime = startRuntime({ directory });
  await using engine = tensorflowEngine(runtime);
  await tf.setBackend('tensorflow');
  const product = tf.tidy(() => tf.matMul(tf.ones([SIDE, SIDE]), tf.ones([SIDE, SIDE])));
  const values = await product.data();
  product.dispose();
  if (!values.every((value) => value === SIDE)) {
    throw new Error(
      `${engine.description} gives a wrong result: a product of matrices of ones is not ${SIDE} everywhere`,
    );
  }
  return {
    ...runtimeInfo(runtime),
    directory,
    source,
    isBf16Native: !runtime.emulatesBf16,
    seconds: (performance.now() - begin) / 1000,
  };
}
