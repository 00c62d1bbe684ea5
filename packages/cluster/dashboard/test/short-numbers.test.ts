import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { short, shortened } from '../src/feed/short-numbers.ts';

describe('rounding to six digits', () => {
  it('agrees with toPrecision, except in ties', async () => {
    await fc.assert(
      fc.property(fc.double({ noNaN: true }), (value) => {
        const exact = Number(value.toPrecision(6));
        const isNearEnough = Math.abs(short(value) - value) <= 1.000001 * Math.abs(exact - value);
        expect(short(value) === exact || isNearEnough).toBe(true);
        if (Number.isFinite(value)) expect(Number(short(value).toPrecision(7))).toBe(short(value));
      }),
      { numRuns: 10_000 },
    );
  });

  it.each([0, NaN, Infinity, -Infinity, 1e-300, 5e-324])('leaves %d as it is', (value) => {
    expect(short(value)).toBe(value);
  });

  it('leaves the steps of a series exact', () => {
    const data = { stride: 1, lastCount: 1, columns: { step: [12_345_678], loss: [1 / 3] } };
    expect(shortened(data).columns).toEqual({ step: [12_345_678], loss: [0.333333] });
  });
});
