import { describe, expect, it } from 'vitest';
import { headRow, assertHeadLosses, tableRow } from '../../src/head/table.ts';
import type { HeadRankStep } from '../../src/head/teams.ts';
import { errorWith } from '../support/messages.ts';

const configuration = { head: 'sharded', workers: 2, classes: 100 } as const;

function rankStep(seconds: number, megabytes = 3, loss = 1): HeadRankStep {
  return { seconds, loss, peakBytes: megabytes * 2 ** 20, bareBytes: 2 ** 20 };
}

describe('a row of bench:head', () => {
  it('takes the slowest and the largest rank, and excludes the warm-up from the times only', () => {
    const row = headRow(
      configuration,
      [
        [rankStep(9, 7, 3), rankStep(9)],
        [rankStep(1, 3, 2), rankStep(2)],
        [rankStep(4, 3, 1), rankStep(1)],
      ],
      [[rankStep(9)], [rankStep(4)], [rankStep(2, 5)]],
      1,
    );
    expect(row).toMatchObject({ secondsPerStep: 3, peerSecondsPerStep: 3, ratios: [2, 0.5], geomean: 1 });
    expect(row).toMatchObject({ peakMegabytes: 7, headMegabytes: 6, peerPeakMegabytes: 5, peerHeadMegabytes: 4 });
    expect(row.losses).toEqual([3, 2, 1]);
  });

  it('has dashes without a peer', () => {
    expect(tableRow(headRow(configuration, [[rankStep(2), rankStep(1)]], [], 0))).toBe(
      'sharded 100×2                2.000         –         –         3         2         –         –',
    );
  });
});

describe('the check of losses', () => {
  const whole = [4, 3, 2];

  it("accepts a sharded head's losses that equal the dense head's up to rounding", () => {
    expect(() => assertHeadLosses(configuration, [4.001, 3, 1.999], whole)).not.toThrow();
    expect(() => assertHeadLosses(configuration, [4, 3.01, 2], whole)).toThrow(
      errorWith('Error', 'sharded 100×2', 'step 1', 3.01, 3),
    );
    expect(() => assertHeadLosses(configuration, [4, NaN, 2], whole)).toThrow(errorWith('Error', 'step 1', NaN));
    expect(() => assertHeadLosses(configuration, [9], null)).not.toThrow();
  });

  it("accepts a sampled head's losses that start below the dense head's", () => {
    const sampled = { ...configuration, head: 'sampled' } as const;
    expect(() => assertHeadLosses(sampled, [3.5, 5, 1], whole)).not.toThrow();
    expect(() => assertHeadLosses(sampled, [4.1, 1, 1], whole)).toThrow(errorWith('Error', 'step 0', 4.1));
    expect(() => assertHeadLosses(sampled, [1, 1, 1], whole)).toThrow(errorWith('Error', 'step 0', 1));
    expect(() => assertHeadLosses(sampled, [3.5, 0, 1], whole)).toThrow(errorWith('Error', 'step 1', 0));
  });
});
