import { expect, it } from 'vitest';
import { differenceOfMeans } from '../src/convergence/difference.ts';

// R's t.test(extra ~ group, data = sleep) gives the interval from −3.3654832 to 0.2054832.
it("gives Welch's interval for Student's sleep data", () => {
  const { value, margin } = differenceOfMeans(
    [0.7, -1.6, -0.2, -1.2, -0.1, 3.4, 3.7, 0.8, 0, 2],
    [1.9, 0.8, 1.1, 0.1, -0.1, 4.4, 5.5, 1.6, 4.6, 3.4],
  );
  expect(value - margin).toBeCloseTo(-3.3654832, 3);
  expect(value + margin).toBeCloseTo(0.2054832, 3);
});

it('gives no interval for single runs', () => {
  expect(differenceOfMeans([2], [1])).toEqual({ value: 1, margin: NaN });
});
