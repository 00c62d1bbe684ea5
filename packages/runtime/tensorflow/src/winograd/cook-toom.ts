/** Winograd's algorithm F(M, 3) computes M outputs of a 3-tap filter g from M + 2 products: y = A((G g) ⊙ (B d)). */
export interface MinimalFiltering {
  /** M, the number of a tile's outputs along one axis. */
  readonly tile: number;
  /** B, [M + 2, M + 2], transforms a tile's inputs d. */
  readonly input: Matrix;
  /** G, [M + 2, 3], transforms the filter. */
  readonly filter: Matrix;
  /** A, [M, M + 2], turns the products into outputs. */
  readonly output: Matrix;
}

export type Matrix = readonly (readonly number[])[];

const FILTER_SIZE = 3;

/**
 * Builds the matrices by the Toom–Cook construction (Winograd, "Arithmetic Complexity of Computations", 1980; Lavin and
 * Gray, "Fast Algorithms for Convolutional Neural Networks", CVPR 2016). It treats the tile and the filter as
 * polynomials, and multiplies their values at the given points and at infinity.
 *
 * @param points - M + 1 distinct numbers. They decide the rounding error.
 */
export function minimalFiltering(points: readonly number[]): MinimalFiltering {
  const tile = points.length + 2 - FILTER_SIZE;
  const others = (index: number) => points.filter((_, other) => other !== index);
  const powers = (point: number, count: number) => Array.from({ length: count }, (_, power) => point ** power);
  const atInfinity = (count: number) => Array.from({ length: count }, (_, power) => (power === count - 1 ? 1 : 0));
  return {
    tile,
    input: [...points.map((_, index) => [...polynomialWithRoots(others(index)), 0]), polynomialWithRoots(points)],
    filter: [
      ...points.map((point, index) => {
        const scale = others(index).reduce((product, other) => product * (point - other), 1);
        return powers(point, FILTER_SIZE).map((power) => power / scale);
      }),
      atInfinity(FILTER_SIZE),
    ],
    output: transposed([...points.map((point) => powers(point, tile)), atInfinity(tile)]),
  };
}

export function transposed(matrix: Matrix): Matrix {
  return (matrix[0] ?? []).map((_, column) => matrix.map((row) => row[column] as number));
}

/** Returns the coefficients of Π (x − root), with the constant term first. */
function polynomialWithRoots(roots: readonly number[]): number[] {
  return roots.reduce<number[]>(
    (polynomial, root) =>
      [...polynomial, 0].map((_, power) => (polynomial[power - 1] ?? 0) - root * (polynomial[power] ?? 0)),
    [1],
  );
}

/**
 * With these interpolation points the rounding error is half that of Lavin's 0, ±1 and ±2
 * (docs/contribute/design-notes.md#winograd-convolutions).
 */
export const F4: MinimalFiltering = minimalFiltering([0, 3 / 4, -3 / 4, 3 / 2, -3 / 2]);
