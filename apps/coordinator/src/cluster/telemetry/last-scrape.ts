import type { IncomingMessage, ServerResponse } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Keeps a run's metrics available until Prometheus has read how the run ended. Otherwise it could not tell a finished
 * run from a dead one. A run that no Prometheus scrapes does not wait.
 */
export interface LastScrape {
  /** Records a request for the metrics, once it has been answered. */
  scraped(request: Pick<IncomingMessage, 'headers'>, response: Pick<ServerResponse, 'once' | 'socket'>): void;
  /** Notes that the metrics now show the final state. */
  ended(): void;
  /** Resolves when each Prometheus has scraped since then, or is overdue. `onWait` is called if any has yet to. */
  wait(onWait: () => void): Promise<void>;
}

/** Prometheus sends this with every scrape, as do the agents that replace it. A browser or curl does not. */
export const SCRAPE_TIMEOUT_HEADER = 'x-prometheus-scrape-timeout-seconds';

/** This is Prometheus's default scrape interval. It is assumed while the scrapes show no other. */
const DEFAULT_INTERVAL_MS = 60_000;
const MAX_WAIT_MS = 130_000;
/** A scrape may come this much late. A fast scraper also gets this long to repeat a scrape that timed out. */
const SLACK_MS = 3_000;
const POLL_MS = 100;

export function lastScrape(): LastScrape {
  /** The times of the recent scrapes, for each address and timeout. Several servers may share both. */
  const scrapes = new Map<string, number[]>();
  let endedAtMs: number | null = null;
  return {
    scraped({ headers }, response) {
      const timeout = headers[SCRAPE_TIMEOUT_HEADER];
      if (timeout === undefined) return;
      const [source, atMs] = [`${response.socket?.remoteAddress} ${Number(timeout)}`, performance.now()];
      response.once('finish', () => {
        const isRecent = (timeMs: number): boolean => timeMs > atMs - 2 * MAX_WAIT_MS;
        scrapes.set(source, [...(scrapes.get(source) ?? []).filter(isRecent), atMs]);
        for (const [other, timesMs] of scrapes) if (!timesMs.some(isRecent)) scrapes.delete(other);
      });
    },
    ended: () => void (endedAtMs = performance.now()),
    async wait(onWait) {
      if (scrapes.size === 0 || endedAtMs === null) return;
      const sinceMs = endedAtMs;
      const isAwaited = (): boolean =>
        [...scrapes.values()].some((timesMs) => performance.now() < allScrapedByMs(timesMs, sinceMs));
      if (isAwaited()) onWait();
      while (isAwaited() || performance.now() < sinceMs + SLACK_MS) await sleep(POLL_MS);
    },
  };
}

/** Returns the time by which every server among these scrapes will have scraped again after the run's end. */
export function allScrapedByMs(timesMs: readonly number[], endedAtMs: number): number {
  const before = timesMs.filter((timeMs) => timeMs < endedAtMs);
  const lastMs = before.at(-1);
  if (lastMs === undefined) return -Infinity;
  // The scrapes of a short run may show their period only after its end.
  const periodMs = periodOfMs(before) ?? periodOfMs(timesMs) ?? DEFAULT_INTERVAL_MS;
  // A scrape that failed gets a second chance.
  const numPeriods = before.length === timesMs.length ? 2 : 1;
  return lastMs + Math.min(numPeriods * periodMs, MAX_WAIT_MS) + SLACK_MS;
}

/**
 * Returns the time after which the pattern of these scrapes repeats, or null if they have not shown it twice. Each
 * server scrapes at a fixed interval, so all of them scrape within that time.
 */
function periodOfMs(timesMs: readonly number[]): number | null {
  for (let count = 1; 2 * count < timesMs.length; count++) {
    const spansMs = timesMs.slice(count).map((timeMs, index) => timeMs - (timesMs[index] as number));
    const longestMs = Math.max(...spansMs);
    if (longestMs - Math.min(...spansMs) > SLACK_MS) continue;
    // Evenly spaced scrapes may also come from two servers that take turns, each at twice that interval.
    return count === 1 ? Math.max(longestMs, Math.min(2 * longestMs, DEFAULT_INTERVAL_MS)) : longestMs;
  }
  return null;
}
