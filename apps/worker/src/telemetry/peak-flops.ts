import { type Engine, productRate, type ProgramDefinition } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';

interface Size {
  /** The size of the square matrices. */
  readonly side: number;
  /** The number of products in one run. */
  readonly chain: number;
}

/** A run has 1 GFLOP, which takes a CPU core about 10 ms. */
const ON_CPU: Size = { side: 512, chain: 4 };
/** A run has 2 TFLOP, which takes a GPU about 10 ms. */
const ON_GPU: Size = { side: 4096, chain: 16 };

/**
 * Measures this worker's peak FLOP/s, against which its utilization is reported. It takes the fastest of a few runs of
 * large matrix products, with the engine, precision and threads that training uses.
 */
export function measurePeakFlops(
  engine: Engine,
  precision: ProgramDefinition['precision'],
  isGpu: boolean,
): Promise<number> {
  const { side, chain } = isGpu ? ON_GPU : ON_CPU;
  return productRate(engine, {
    name: 'hardware-limit',
    precision,
    chain,
    x: [side, side],
    weight: [side, side],
    runs: 3,
    weights: new Float32Array(side * side).fill(1 / side),
    product: (x, weight) => tf.matMul(x as tf.Tensor2D, weight as tf.Tensor2D),
  });
}
