import { describe, expect, it } from 'vitest';
import { ringWatch } from '../../src/cluster/dashboard/edges.ts';
import { pace, waitsFor } from '../support/worker-messages.ts';

const hosts = [0, 1, 2].map((rank) => ({ id: `w${rank}`, rank, host: `host${rank}` }));

describe("the ring's links in the dashboard", () => {
  /** Simulates seconds in which all ranks wait equally, as they do for one slow link. */
  const seconds = (ring: ReturnType<typeof ringWatch>, count: number, busy: readonly number[]): void => {
    for (let second = 0; second < count; second++) {
      for (const { rank } of hosts) {
        const [before, next] = [(rank + 2) % 3, (rank + 1) % 3];
        ring.pace(hosts, rank, pace(4e6, [{ to: next, share: busy[rank] ?? 0 }]));
        ring.whereabouts(3, rank, waitsFor(before));
      }
    }
  };
  const slow = (ring: ReturnType<typeof ringWatch>): string[] =>
    ring
      .edges(3)
      .filter(({ isSlow }) => isSlow)
      .map(({ from, to }) => `${from}→${to}`);

  it('mark the link whose sender is always busy as slow, until the next generation', () => {
    const ring = ringWatch();
    seconds(ring, 9, [0.1, 0.95, 0.12]);
    expect(slow(ring)).toEqual(['1→2']);
    expect(new Set(ring.edges(3).map(({ waiting }) => waiting)).size).toBe(1);
    // In a single sample, another link is slower.
    seconds(ring, 3, [0.98, 0.1, 0.1]);
    expect(slow(ring)).toEqual(['1→2']);
    ring.reset();
    expect(slow(ring)).toEqual([]);
  });

  it('mark none as slow when all are equally busy', () => {
    const ring = ringWatch();
    seconds(ring, 30, [0.8, 0.9, 0.85]);
    expect(slow(ring)).toEqual([]);
  });
});
