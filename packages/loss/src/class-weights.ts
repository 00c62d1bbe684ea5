import { countProblems, throwIfAny } from './option-checks.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

export interface ClassWeightOptions {
  /** The embedding dimension D. */
  readonly dimension: number;
  readonly numClasses: number;
  readonly seed: number;
  /** The standard deviation. Default: 0.01, as in Partial FC. Losses on cosines use only the direction. */
  readonly standardDeviation?: number;
  /** Draws only `numRows` rows from this class on, for a sharded head. Default: all rows. */
  readonly firstClass?: number;
  readonly numRows?: number;
}

/**
 * Draws normally distributed class weights [C, D] in row-major order. Each class has its own random stream, so a shard equals the
 * same rows of the whole matrix.
 *
 * @throws LossOptionsError
 * @example
 * const initial = tf.variable(tf.tensor2d(initialClassWeights({ numClasses: 10, dimension: 128, seed: 1 }), [10, 128]));
 */
export function initialClassWeights(options: ClassWeightOptions): Float32Array<ArrayBuffer> {
  const { dimension, numClasses, seed, standardDeviation = 0.01, firstClass = 0 } = options;
  const { numRows = numClasses - firstClass } = options;
  warnOfUnknownOptions('initialClassWeights', options, {
    dimension,
    numClasses,
    seed,
    standardDeviation,
    firstClass,
    numRows,
  });
  throwIfAny('initialClassWeights', [
    ...countProblems({ dimension, numClasses, numRows }),
    ...(firstClass + numRows > numClasses
      ? [`rows ${firstClass} to ${firstClass + numRows - 1} exceed ${numClasses} classes`]
      : []),
  ]);
  const weights = new Float32Array(dimension * numRows);
  for (let row = 0; row < numRows; row++) {
    const uniform = uniformStream(seed, firstClass + row);
    for (let column = 0; column < dimension; column++) {
      // This is the Box–Muller transform. 1 − u keeps the logarithm's argument above 0.
      const normal = Math.sqrt(-2 * Math.log(1 - uniform())) * Math.cos(2 * Math.PI * uniform());
      weights[row * dimension + column] = normal * standardDeviation;
    }
  }
  return weights;
}

/** Returns a Mulberry32 generator of uniform numbers in [0, 1), seeded with a hash of both arguments. */
function uniformStream(seed: number, stream: number): () => number {
  let state = mix(mix(seed | 0) + Math.imul(stream + 1, 0x9e3779b1));
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let t = Math.imul(state ^ (state >>> 15), 1 | state);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return ((t ^ (t >>> 14)) >>> 0) / 4294967296;
  };
}

/** The finaliser of MurmurHash3: every input bit reaches every output bit. */
function mix(value: number): number {
  let h = value | 0;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return h ^ (h >>> 16);
}
