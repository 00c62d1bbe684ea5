import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import type { SimilarityBlock } from '@circlet/evaluation';

// Within-class whitening shrinks the directions in which the images of one class differ, such as pose and light
// (Hatch et al., 2006; Radenović et al., 2018). Shapes: N = images, D = dimension.

/** The mean of some L2-normalised embeddings, and the sum of the outer products of their offsets from their class means. */
export interface ClassScatter {
  readonly mean_D: Float64Array;
  readonly scatter_DD: Float32Array;
}

/** The affine map x · matrix + bias. */
export interface AffineMap {
  readonly matrix_DD: Float32Array;
  readonly bias_D: Float32Array;
}

/** The factorisation takes seconds in 2,048 dimensions, so it yields to the event loop after this many rows. */
const ROWS_PER_TURN = 32;

/** @param multiply - Returns A · Bᵀ for two matrices whose rows have the given length. */
export async function classScatter(
  features_ND: Float32Array,
  labels: readonly string[],
  multiply: SimilarityBlock,
): Promise<ClassScatter> {
  const numImages = labels.length;
  const dimension = features_ND.length / numImages;
  const rowsByClass = new Map<string, number[]>();
  labels.forEach((label, row) => {
    const rows = rowsByClass.get(label);
    if (rows === undefined) rowsByClass.set(label, [row]);
    else rows.push(row);
  });
  const mean_D = new Float64Array(dimension);
  const offsets_DN = new Float32Array(dimension * numImages);
  for (const rows of rowsByClass.values()) {
    const units = rows.map((row) => normalised(features_ND.subarray(row * dimension, (row + 1) * dimension)));
    for (let d = 0; d < dimension; d++) {
      const sum = units.reduce((total, unit) => total + (unit[d] as number), 0);
      mean_D[d] = (mean_D[d] as number) + sum / numImages;
      rows.forEach((row, at) => (offsets_DN[d * numImages + row] = (units[at]?.[d] as number) - sum / rows.length));
    }
  }
  return { mean_D, scatter_DD: await multiply(offsets_DN, offsets_DN, numImages) };
}

/**
 * Returns the map that centres embeddings and whitens their within-class covariance C, after shrinking it to
 * (1 − shrinkage) · C + shrinkage · mean(diag C) · I. Returns null if no class varies or a value is not finite.
 */
export async function whitening({ mean_D, scatter_DD }: ClassScatter, shrinkage: number): Promise<AffineMap | null> {
  const dimension = mean_D.length;
  const trace = mean_D.reduce((sum, _, d) => sum + (scatter_DD[d * dimension + d] as number), 0);
  if (!(trace > 0 && trace < Infinity)) return null;
  // The covariance is scaled to a mean variance of 1, so that the map stays near the identity in size.
  const lower_DD = Float64Array.from(scatter_DD, (value) => ((1 - shrinkage) * dimension * value) / trace);
  const at = (row: number, column: number): number => lower_DD[row * dimension + column] as number;
  // First the Cholesky factor L, with L · Lᵀ = the shrunk C, overwrites the lower triangle.
  for (let row = 0; row < dimension; row++) {
    for (let column = 0; column <= row; column++) {
      // This is C[row, column] − Σ L[row, k] · L[column, k], over k < column.
      const rest = at(row, column) - dotOfSlices(lower_DD, row * dimension, lower_DD, column * dimension, column);
      // The term shrinkage · I is added here, on the diagonal.
      lower_DD[row * dimension + column] = column < row ? rest / at(column, column) : Math.sqrt(rest + shrinkage);
    }
    if (row % ROWS_PER_TURN === 0) await yieldToEventLoop();
  }
  // Then matrix = L⁻ᵀ, which gives the same cosines as C^(−1/2), and bias = −mean · matrix.
  const matrix_DD = new Float32Array(dimension * dimension);
  const bias_D = new Float64Array(dimension);
  const solution_D = new Float64Array(dimension);
  for (let row = 0; row < dimension; row++) {
    // This row of L⁻ᵀ solves L · x = e by forward substitution, where e is the row's unit vector.
    for (let column = row; column < dimension; column++) {
      const solvedTerms = dotOfSlices(lower_DD, column * dimension + row, solution_D, row, column - row);
      const value = (Number(column === row) - solvedTerms) / at(column, column);
      matrix_DD[row * dimension + column] = solution_D[column] = value;
      bias_D[column] = (bias_D[column] as number) - (mean_D[row] as number) * value;
    }
    if (row % ROWS_PER_TURN === 0) await yieldToEventLoop();
  }
  return { matrix_DD, bias_D: Float32Array.from(bias_D) };
}

function normalised(values: Float32Array): Float32Array {
  const norm = Math.hypot(...values) || 1;
  return values.map((value) => value / norm);
}

function dotOfSlices(a: Float64Array, firstOfA: number, b: Float64Array, firstOfB: number, length: number): number {
  let sum = 0;
  for (let k = 0; k < length; k++) sum += (a[firstOfA + k] as number) * (b[firstOfB + k] as number);
  return sum;
}
