import * as tf from '@tensorflow/tfjs-core';
import { type KernelDefinition, runKernel } from './kernel.ts';

/**
 * Returns a 64-bit hash of x's bits as two int32 values, the low word first. Ranks use it to compare their weights.
 *
 *     h(x) = Σ_r m_r · Σ_c m_c · w(r·L + c)   mod 2⁶⁴
 *
 * w are the values' bits as 32-bit integers, in rows of L = 2048, and m are fixed pseudorandom odd numbers. Wrapping
 * integer sums do not depend on their order, so the hash is the same on any device and with any number of threads. One
 * flipped bit always changes it, because an odd number times 2ᵇ is never 0. Any other difference does with a
 * probability of at least 1 − 2⁻³¹ (multilinear hashing: Carter & Wegman 1979). It is not cryptographic.
 *
 * x may have at most 2²² values. The op has no gradient.
 */
export function bitHash(x: tf.Tensor): tf.Tensor1D {
  return runKernel(BIT_HASH, { x })[0] as tf.Tensor1D;
}

/** Computes the same hash as `bitHash` in JavaScript. */
export function bitHashOf(values: Float32Array): Int32Array {
  const words = new Int32Array(values.buffer, values.byteOffset, values.length);
  const multipliers = bitHashMultipliers();
  let hash = 0n;
  for (let begin = 0; begin < words.length; begin += BIT_HASH_ROW) {
    const row = words
      .subarray(begin, begin + BIT_HASH_ROW)
      .reduce((sum, word, column) => sum + BigInt(word) * (multipliers[column] as bigint), 0n);
    hash = BigInt.asUintN(64, hash + row * (multipliers[begin / BIT_HASH_ROW] as bigint));
  }
  return Int32Array.of(Number(BigInt.asIntN(32, hash)), Number(BigInt.asIntN(32, hash >> 32n)));
}

/** The row length L. The multipliers then take 16 kB, a quarter of the largest constant that a graph may have. */
export const BIT_HASH_ROW = 2048;

let cachedMultipliers: BigInt64Array | undefined;

/** Returns the L multipliers: the outputs of SplitMix64 (Steele, Lea & Flood 2014) from the seed 0, made odd. */
export function bitHashMultipliers(): BigInt64Array {
  cachedMultipliers ??= BigInt64Array.from({ length: BIT_HASH_ROW }, (_, index) => {
    let z = BigInt.asUintN(64, BigInt(index + 1) * 0x9e3779b97f4a7c15n);
    z = BigInt.asUintN(64, (z ^ (z >> 30n)) * 0xbf58476d1ce4e5b9n);
    z = BigInt.asUintN(64, (z ^ (z >> 27n)) * 0x94d049bb133111ebn);
    return BigInt.asIntN(64, (z ^ (z >> 31n)) | 1n);
  });
  return cachedMultipliers;
}

/** tfjs has no 64-bit integers and cannot reinterpret a float, so this fallback reads the values. */
const BIT_HASH: KernelDefinition<'x'> = {
  name: 'CircletBitHash',
  composed: ({ x }) => [tf.tensor1d(bitHashOf(x.dataSync<'float32'>()), 'int32')],
};
