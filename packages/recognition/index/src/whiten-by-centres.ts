// Whitening shrinks the directions that many classes share. They are estimated from the centres of clusters, because
// an estimate from all vectors would shrink the direction of a huge class, and split it.
//
// A direction with the share s of the centres' variance has its variance divided by about 1 + s / halvedShare. In 128
// dimensions, `halvedShare` is 1/16, so a direction with s = 1/16 keeps half, and one with s = 3/16 keeps a quarter.
import type { Pause } from './neighbour-graph.ts';
import { dot } from './score-labels.ts';

/** `halvedShare` is this multiple of an average direction's share, 1 / D, but at least MIN_HALVED_SHARE. */
const TIMES_AVERAGE_SHARE = 8;
const MIN_HALVED_SHARE = 1 / 48;
/** This is added to the number of centres. With few centres, a direction belongs to one class and must not shrink. */
const PRIOR_CLUSTERS = 50;

/** With the centres X [C, D] and the Cholesky factorization I + weight · XᵀX = LLᵀ, each v becomes unit(L⁻¹v). */
export async function whitened(
  vectors: readonly Float32Array[],
  centres: readonly Float32Array[],
  pause: Pause,
): Promise<Float32Array[]> {
  const centres_DC = Array.from(vectors[0] as Float32Array, (_, axis) =>
    Float32Array.from(centres, (centre) => centre[axis] as number),
  );
  const dimension = centres_DC.length;
  const halvedShare = Math.max(TIMES_AVERAGE_SHARE / dimension, MIN_HALVED_SHARE);
  // The eigenvalues of XᵀX / C are the shares s, so those of I + weight · XᵀX are about 1 + s / halvedShare.
  const weight = 1 / halvedShare / (centres.length + PRIOR_CLUSTERS);
  const factor = await choleskyFactor(centres_DC, weight, pause);
  const result: Float32Array[] = [];
  for (const vector of vectors) {
    await pause();
    result.push(unit(solveInPlace(factor, vector.slice())));
  }
  return result;
}

/** A lower triangular matrix L. `lower[i]` holds the i entries of row i that precede `diagonal[i]`. */
interface Triangular {
  readonly lower: Float32Array[];
  readonly diagonal: number[];
}

/** Factors A = I + weight · XᵀX into LLᵀ, row by row. Row i solves L[:i, :i] · row = A[i, :i]. */
async function choleskyFactor(columns: readonly Float32Array[], weight: number, pause: Pause): Promise<Triangular> {
  const factor: Triangular = { lower: [], diagonal: [] };
  for (const [i, column] of columns.entries()) {
    await pause();
    const rowOfA = Float32Array.from(columns.slice(0, i), (other) => weight * dot(column, other));
    const row = solveInPlace(factor, rowOfA);
    factor.lower.push(row);
    factor.diagonal.push(Math.sqrt(1 + weight * dot(column, column) - dot(row, row)));
  }
  return factor;
}

/** Computes L⁻¹ · values by forward substitution. `dot` stops at the end of its first argument. */
function solveInPlace({ lower, diagonal }: Triangular, values: Float32Array): Float32Array {
  for (let i = 0; i < values.length; i++) {
    values[i] = ((values[i] as number) - dot(lower[i] as Float32Array, values)) / (diagonal[i] as number);
  }
  return values;
}

export function unit(vector: Float32Array): Float32Array {
  const length = Math.sqrt(dot(vector, vector));
  return vector.map((value) => value / length);
}
