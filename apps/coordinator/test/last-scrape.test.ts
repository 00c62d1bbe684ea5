import { numRunsInTest } from '@circlet/testing/cases';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { allScrapedByMs } from '../src/cluster/telemetry/last-scrape.ts';

const HISTORY_MS = 260_000;

/** Returns the times at which a server scrapes in the first ten minutes. Each scrape arrives up to 0.2 s late. */
function scrapesOf(seconds: number, phase: number): number[] {
  return Array.from({ length: 600 / seconds }, (_, n) => 1000 * seconds * (n + phase) + ((n * 7919) % 200));
}

/** Returns when the coordinator exits, which checks ten times a second what it has seen so far. */
function exitMs(timesMs: number[], endedAtMs: number): number {
  const sorted = timesMs.toSorted((a, b) => a - b);
  for (let nowMs = endedAtMs; ; nowMs += 100) {
    const seen = sorted.filter((timeMs) => timeMs <= nowMs && timeMs > nowMs - HISTORY_MS);
    if (nowMs >= allScrapedByMs(seen, endedAtMs)) return nowMs;
  }
}

const server = fc
  .tuple(fc.constantFrom(10, 15, 30, 60), fc.nat(19))
  .map(([seconds, at]) => scrapesOf(seconds, at / 20));

it('waits until both servers behind one address have scraped, whatever their intervals and offsets', async () => {
  await fc.assert(
    fc.property(server, server, fc.integer({ min: 61_000, max: 400_000 }), (first, second, endedAtMs) => {
      const exitAtMs = exitMs([...first, ...second], endedAtMs);
      for (const timesMs of [first, second])
        expect(timesMs.find((timeMs) => timeMs >= endedAtMs)).toBeLessThanOrEqual(exitAtMs);
      expect(exitAtMs - endedAtMs).toBeLessThan(64_000);
    }),
    { numRuns: numRunsInTest(300) },
  );
});

it.each([
  [5, 14],
  [60, 64],
])('waits for a scrape every %i s for less than %i s, even after a short run', (seconds, limit) => {
  for (const endedAtMs of [1_000, 6_000, 100_000, 301_000])
    expect(exitMs(scrapesOf(seconds, 0), endedAtMs) - endedAtMs).toBeLessThan(1000 * limit);
});

it('does not wait for a server that has stopped scraping', () => {
  expect(exitMs(scrapesOf(5, 0).slice(0, 10), 100_000)).toBe(100_000);
});
