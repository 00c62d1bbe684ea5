import { describe, expect, it } from 'vitest';
import { geometricMean, row, summarise } from '../src/report.ts';

describe('the summary', () => {
  it('takes medians of seconds and the geometric mean of the ratios of pairs, the peer over us', () => {
    const summary = summarise([
      { seconds: 1, peerSeconds: 2 },
      { seconds: 4, peerSeconds: 2 },
      { seconds: 3, peerSeconds: 1 },
    ]);
    expect(summary).toMatchObject({ secondsPerStep: 3, peerSecondsPerStep: 2, ratios: [2, 0.5, 1 / 3] });
    expect(summary.geomean).toBeCloseTo((1 / 3) ** (1 / 3), 12);
  });

  it('has no ratio without a peer', () => {
    const alone = summarise([
      { seconds: 1, peerSeconds: null },
      { seconds: 2, peerSeconds: null },
    ]);
    expect(alone).toEqual({ secondsPerStep: 1.5, peerSecondsPerStep: null, ratios: [], geomean: null });
    expect(geometricMean([])).toBeNull();
  });
});

describe('a row', () => {
  it('has columns of ten, and a dash for what is missing', () => {
    expect(row(3, [1.5, 2, null])).toBe('3                    1.500     2.000         –');
  });
});
