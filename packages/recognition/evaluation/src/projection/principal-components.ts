import { EvaluationInputError } from '../errors.ts';

// Shapes: N = points, D = dimensions, 2 = axes of the picture.

export interface Projection {
  /** [N, 2], row-major. */
  readonly points_N2: Float64Array;
  /** The fraction of the variance that each axis explains, or 0 if there is no variance. */
  readonly shares: readonly [number, number];
}

/** This many iterations separate axes whose variances differ by 1%. If they are equal, any axes in their plane do. */
const MAX_ITERATIONS = 500;
/** The iteration has converged once the squared change of the axis is below this. */
const TOLERANCE = 1e-20;
/** A vector that orthogonalization shrinks to this fraction of its length is only rounding error. */
const ROUNDING = 1e-10;

/**
 * Projects points onto their first two principal components (PCA). It uses power iteration without forming the D × D covariance
 * matrix. The result is deterministic, and each axis points to where its largest coordinate is positive.
 *
 * @example
 * const { points_N2, shares } = principalComponents(embeddings, dimension);
 */
export function principalComponents(points_ND: Float32Array, dimension: number): Projection {
  const numPoints = points_ND.length / dimension;
  if (!Number.isInteger(numPoints)) {
    throw new EvaluationInputError(`${points_ND.length} values cannot be split into points of ${dimension} dimensions`);
  }
  const centred_ND = centred(points_ND, numPoints, dimension);
  const totalSquares = centred_ND.reduce((sum, value) => sum + value * value, 0);
  const first = leadingAxis(centred_ND, numPoints, dimension, []);
  const second = leadingAxis(centred_ND, numPoints, dimension, [first]);
  const points_N2 = new Float64Array(2 * numPoints);
  const squaresByAxis: [number, number] = [0, 0];
  for (let row = 0; row < numPoints; row += 1) {
    [first, second].forEach((axis, index) => {
      const value = dot(centred_ND, row * dimension, axis);
      points_N2[2 * row + index] = value;
      squaresByAxis[index as 0 | 1] += value * value;
    });
  }
  const explained = (sum: number): number => (totalSquares > 0 ? sum / totalSquares : 0);
  return { points_N2, shares: [explained(squaresByAxis[0]), explained(squaresByAxis[1])] };
}

function centred(points_ND: Float32Array, numPoints: number, dimension: number): Float64Array {
  const mean_D = new Float64Array(dimension);
  points_ND.forEach((value, index) => {
    mean_D[index % dimension] = (mean_D[index % dimension] as number) + value / Math.max(1, numPoints);
  });
  return Float64Array.from(points_ND, (value, index) => value - (mean_D[index % dimension] as number));
}

/** Finds by power iteration the axis of largest variance that is orthogonal to the previous ones. */
function leadingAxis(
  centred_ND: Float64Array,
  numPoints: number,
  dimension: number,
  previousAxes: readonly Float64Array[],
): Float64Array {
  let axis = normalize(orthogonalize(seedAxis(dimension), previousAxes));
  for (let round = 0; round < MAX_ITERATIONS; round += 1) {
    // This computes next = Xᵀ(X · axis) row by row, where X is `centred_ND`.
    const next = new Float64Array(dimension);
    for (let row = 0; row < numPoints; row += 1) {
      const projection = dot(centred_ND, row * dimension, axis);
      for (let d = 0; d < dimension; d += 1) {
        next[d] = (next[d] as number) + projection * (centred_ND[row * dimension + d] as number);
      }
    }
    // A second pass removes the rounding error of the first, which would dominate if little variance is left.
    const residual = orthogonalize(orthogonalize(next, previousAxes), previousAxes);
    // No variance is left, as for points on a line, and the current axis is already orthogonal to the previous ones.
    if (Math.hypot(...residual) <= ROUNDING * Math.hypot(...next)) break;
    const nextAxis = normalize(residual);
    const squaredChange = nextAxis.reduce((sum, value, d) => sum + (value - (axis[d] as number)) ** 2, 0);
    axis = nextAxis;
    if (squaredChange < TOLERANCE) break;
  }
  const largest = axis.reduce((extreme, value) => (Math.abs(value) > Math.abs(extreme) ? value : extreme), 0);
  return largest < 0 ? axis.map((value) => -value) : axis;
}

/** Returns a starting vector whose coordinates all differ, so it is unlikely to be orthogonal to a principal axis. */
function seedAxis(dimension: number): Float64Array {
  return Float64Array.from({ length: dimension }, (_, d) => 1 + Math.sin(d + 1) / 2);
}

function orthogonalize(vector: Float64Array, axes: readonly Float64Array[]): Float64Array {
  return axes.reduce((residual, axis) => {
    const projection = dot(residual, 0, axis);
    return residual.map((value, d) => value - projection * (axis[d] as number));
  }, vector);
}

function normalize(vector: Float64Array): Float64Array {
  const length = Math.hypot(...vector);
  return length > 0 ? vector.map((value) => value / length) : vector;
}

function dot(values: Float64Array, start: number, axis: Float64Array): number {
  let sum = 0;
  for (let d = 0; d < axis.length; d += 1) sum += (values[start + d] as number) * (axis[d] as number);
  return sum;
}
