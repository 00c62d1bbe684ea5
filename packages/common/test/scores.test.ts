import { expect, it } from 'vitest';
import { formatScore } from '../src/format.ts';
import { parseThreshold } from '../src/threshold.ts';

it.each([
  [0.31234, 0.0521, '0.31 ± 0.05'],
  [0.07812, 0.0143, '0.078 ± 0.014'],
  [0.78314, 0.0041, '0.783 ± 0.004'],
  [0.99991, 0.00002, '0.9999 ± 0.0001'],
  [0.5, 0.4, '0.50 ± 0.40'],
  [0.31234, undefined, '0.312'],
])('shows %d ± %d with the digits that its margin justifies', (value, margin, text) => {
  expect(formatScore(value, margin)).toBe(text);
});

it('adds one warning to a stored threshold whose error rates are too high for use', () => {
  const read = (falseAcceptRate: number, falseRejectRate: number) => {
    const counts = {
      samePairs: 500,
      differentPairs: 5000,
      crossValidated: true,
      method: '',
      stricter: [],
      warnings: [],
    };
    return parseThreshold(JSON.stringify({ value: 0.5, falseAcceptRate, falseRejectRate, ...counts }));
  };
  expect(read(0.1, 0.12).warnings).toEqual([]);
  expect(read(0.11, 0.38).warnings).toEqual([expect.stringContaining('not fit for use')]);
  expect(parseThreshold(JSON.stringify(read(0.29, 0.3))).warnings).toHaveLength(1);
});
