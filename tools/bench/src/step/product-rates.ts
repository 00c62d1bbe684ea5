import { type Engine, type ProductChain, productRate } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import type { NetworkName, StepConfiguration } from './configuration.ts';

/** The best measured FLOP/s of this device for matrix products and for convolutions. */
export interface ProductRates {
  /** The rate of a square matrix product of size 2,048, or 4,096 on a GPU. */
  readonly gemm: number;
  /** The forward rate of the network's fastest 3×3 convolution with stride 1. */
  readonly convolution: number;
  /** That convolution's height, width and channels, such as `14×14×256`. */
  readonly convolutionShape: string;
}

interface Size {
  /** The size of the square matrices. */
  readonly side: number;
  /** The number of products in one run. */
  readonly chain: number;
}

const ON_CPU: Size = { side: 2048, chain: 4 };
/** A GPU needs more work, because it finishes the CPU's in less than the overhead of a call. */
const ON_GPU: Size = { side: 4096, chain: 64 };
const RUNS = 5;
/** The result must be 1 within this tolerance, which allows for bf16's rounding. */
const CHAIN_TOLERANCE = 0.1;

/** The height, width and channels of the 3×3 convolutions with stride 1, in each stage. */
const FACE_MAPS = [
  [56, 56, 64],
  [28, 28, 128],
  [14, 14, 256],
  [7, 7, 512],
] as const;
const REID_MAPS = [
  [64, 32, 64],
  [32, 16, 128],
  [16, 8, 256],
  [16, 8, 512],
] as const;

/** Measures the rates with the engine, precision and threads that training uses. */
export async function measureProductRates(
  engine: Engine,
  { network, batch, precision }: StepConfiguration,
  isGpu: boolean,
): Promise<ProductRates> {
  const { side, chain } = isGpu ? ON_GPU : ON_CPU;
  const gemm = await rateOf(engine, {
    name: 'rate-gemm',
    precision,
    chain,
    x: [side, side],
    weight: [side, side],
    // These weights map a matrix of ones to itself.
    weights: new Float32Array(side * side).fill(1 / side),
    product: (x, weight) => tf.matMul(x as tf.Tensor2D, weight as tf.Tensor2D),
  });
  let best = { rate: 0, shape: '' };
  for (const [height, width, channels] of mapsOf(network)) {
    const rate = await rateOf(engine, {
      name: `rate-convolution-${height}`,
      precision,
      chain,
      x: [batch, height, width, channels],
      weight: [3, 3, channels, channels],
      weights: meanOfPixel(channels),
      product: (x, weight) => tf.conv2d(x as tf.Tensor4D, weight as tf.Tensor4D, 1, 'same'),
    });
    if (rate > best.rate) best = { rate, shape: `${height}×${width}×${channels}` };
  }
  return { gemm, convolution: best.rate, convolutionShape: best.shape };
}

function mapsOf(network: NetworkName): typeof FACE_MAPS | typeof REID_MAPS {
  return network === 'reid50' ? REID_MAPS : FACE_MAPS;
}

/** Returns a 3×3 filter with only a center tap, so that padding cannot change the result of a long chain. */
function meanOfPixel(channels: number): Float32Array {
  const square = channels * channels;
  return new Float32Array(9 * square).fill(1 / channels, 4 * square, 5 * square);
}

/** Times a chain of products, and throws if ones do not stay ones. */
function rateOf(engine: Engine, product: Omit<ProductChain, 'runs' | 'onValue'>): Promise<number> {
  return productRate(engine, {
    ...product,
    runs: RUNS,
    onValue(value) {
      if (!(value !== undefined && Math.abs(value - 1) < CHAIN_TOLERANCE))
        throw new Error(`${product.name} gave ${value} where it must be 1`);
    },
  });
}
