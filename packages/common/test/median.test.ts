import { expect, it } from 'vitest';
import { median } from '../src/values.ts';

it('sorts by value, and takes the mean or one of the two middle values', () => {
  const values = [10, 2, 9, 1];
  expect([median(values), median(values, 'lower'), median(values, 'upper')]).toEqual([5.5, 2, 9]);
  expect([median([10, 2, 9]), median([])]).toEqual([9, NaN]);
});
