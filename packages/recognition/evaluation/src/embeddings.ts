import { EmbeddingNotFiniteError, EvaluationInputError } from './errors.ts';

// Shapes: N = embeddings, D = dimensions.

/** Embeddings with their class labels. They need not be normalized. */
export interface LabelledEmbeddings {
  /** [N, D], row-major. */
  readonly embeddings: Float32Array;
  readonly dimension: number;
  /** The class of each embedding. Only equality of labels matters. */
  readonly labels: ArrayLike<number>;
}

export interface UnitEmbeddings {
  /** [N, D] with rows of length 1, and rows of zeros where the embedding was zero. */
  readonly values: Float32Array;
  readonly count: number;
  readonly dimension: number;
  /** The number of embeddings that were all zeros. */
  readonly numZero: number;
}

/**
 * L2-normalizes each row, in double precision. A row of zeros stays zero, has similarity 0 to everything, and is counted in
 * `numZero`.
 *
 * @param what - The word for a row in error messages.
 * @param firstRow - The index of the first row in error messages.
 * @throws EmbeddingNotFiniteError for NaN or ±Infinity, and EvaluationInputError if the length is not a multiple of the dimension
 * @example
 * unitEmbeddings(Float32Array.of(0, 5), 2).values; // => Float32Array.of(0, 1)
 */
export function unitEmbeddings(
  embeddings: Float32Array,
  dimension: number,
  what = 'embedding',
  firstRow = 0,
): UnitEmbeddings {
  if (!Number.isInteger(dimension) || dimension < 1) {
    throw new EvaluationInputError(`dimension must be an integer of at least 1, got ${dimension}`);
  }
  const count = embeddings.length / dimension;
  if (!Number.isInteger(count)) {
    throw new EvaluationInputError(
      `${embeddings.length} values cannot be split into ${what}s of ${dimension} dimensions`,
    );
  }
  const values = new Float32Array(embeddings.length);
  let numZero = 0;
  for (let row = 0; row < count; row += 1) {
    const start = row * dimension;
    let squares = 0;
    for (let d = 0; d < dimension; d += 1) {
      const value = embeddings[start + d] ?? NaN;
      if (!Number.isFinite(value)) throw new EmbeddingNotFiniteError(what, firstRow + row, d, value);
      squares += value * value; // The square of a float32 is at most 1e77, so a double cannot overflow.
    }
    if (squares === 0) numZero += 1;
    const factor = squares === 0 ? 0 : 1 / Math.sqrt(squares);
    for (let d = 0; d < dimension; d += 1) values[start + d] = (embeddings[start + d] ?? 0) * factor;
  }
  return { values, count, dimension, numZero };
}

/** Returns the dot product of two rows, in double precision. */
export function rowProduct(rows: Pick<UnitEmbeddings, 'values' | 'dimension'>, a: number, b: number): number {
  const { values, dimension } = rows;
  let sum = 0;
  for (let d = 0; d < dimension; d += 1) {
    sum += (values[a * dimension + d] as number) * (values[b * dimension + d] as number);
  }
  return sum;
}

/** Throws unless there is one label per embedding. */
export function assertOnePerEmbedding(labels: ArrayLike<number>, count: number, what: string): void {
  if (labels.length === count) return;
  throw new EvaluationInputError(`${what} must have one entry per embedding: expected ${count}, got ${labels.length}`);
}

/** Maps each label to the ascending indices at which it occurs. */
export function positionsByLabel(labels: ArrayLike<number>): Map<number, number[]> {
  const positions = new Map<number, number[]>();
  for (let index = 0; index < labels.length; index += 1) {
    const label = labels[index] ?? NaN;
    const list = positions.get(label);
    if (list === undefined) positions.set(label, [index]);
    else list.push(index);
  }
  return positions;
}
