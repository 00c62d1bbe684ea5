import { expect } from 'vitest';
import { numbers } from './engine.ts';

/** A batch norm divides by the deviation of a few values, 1 / 0.3 here, and subtracts two means of the same size. */
export const NORMALISED = 6e-6;

export const valuesOf = (shape: readonly number[], which: number): Float32Array =>
  numbers(
    shape.reduce((product, size) => product * size, 1),
    which + 1,
  );

/** Returns each output's largest difference, relative to the largest expected entry. */
export function differences(
  actual: readonly (readonly number[])[],
  expected: readonly (readonly number[])[],
): number[] {
  expect(actual.map(({ length }) => length)).toEqual(expected.map(({ length }) => length));
  return expected.map((values, output) => {
    const scale = Math.max(...values.map(Math.abs), 1e-3);
    return Math.max(...values.map((value, at) => Math.abs(value - actual[output]![at]!) / scale));
  });
}
