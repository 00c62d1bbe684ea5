import { countProblems, throwIfAny } from './option-checks.ts';
import { uniformStream } from './random.ts';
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
