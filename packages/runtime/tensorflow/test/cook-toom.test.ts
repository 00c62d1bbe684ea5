import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { type Matrix, minimalFiltering, transposed } from '../src/winograd/cook-toom.ts';

function times(matrix: Matrix, vector: readonly number[]): number[] {
  return matrix.map((row) => row.reduce((sum, factor, index) => sum + factor * (vector[index] as number), 0));
}

// Eighths are exact in binary.
const point = fc.integer({ min: -16, max: 16 }).map((eighths) => eighths / 8);
const cells = (length: number) => fc.array(fc.integer({ min: -9, max: 9 }), { minLength: length, maxLength: length });

it('gives M outputs of a filter of three from M + 2 products, for any points', async () => {
  const cases = fc
    .uniqueArray(point, { minLength: 3, maxLength: 6 })
    .chain((points) => fc.tuple(fc.constant(points), cells(points.length + 1), cells(3)));
  await fc.assert(
    fc.property(cases, ([points, inputs, filter]) => {
      const { tile, input, filter: ofFilter, output } = minimalFiltering(points);
      const ofInputs = times(input, inputs);
      const products = times(ofFilter, filter).map((value, index) => value * (ofInputs[index] as number));
      const expected = Array.from({ length: tile }, (_, cell) =>
        filter.reduce((sum, weight, tap) => sum + weight * (inputs[cell + tap] as number), 0),
      );
      expect(tile).toBe(points.length - 1);
      const size = Math.max(...products.map(Math.abs), 1);
      times(output, products).forEach((value, cell) => {
        expect(Math.abs(value - (expected[cell] as number))).toBeLessThan(1e-9 * size);
      });
    }),
  );
});

it('has the matrices of F(2, 3) in Lavin and Gray, up to the signs of whole rows', () => {
  const { input, filter, output } = minimalFiltering([0, 1, -1]);
  const unsigned = (matrix: Matrix) =>
    matrix.map((row) => {
      const sign = Math.sign(row.find((value) => value !== 0) ?? 1);
      return row.map((value) => value * sign + 0);
    });
  expect(unsigned(input)).toEqual([
    [1, 0, -1, 0],
    [0, 1, 1, 0],
    [0, 1, -1, 0],
    [0, 1, 0, -1],
  ]);
  expect(unsigned(filter)).toEqual([
    [1, 0, 0],
    [0.5, 0.5, 0.5],
    [0.5, -0.5, 0.5],
    [0, 0, 1],
  ]);
  expect(unsigned(transposed(output))).toEqual([
    [1, 0],
    [1, 1],
    [1, -1],
    [0, 1],
  ]);
});
