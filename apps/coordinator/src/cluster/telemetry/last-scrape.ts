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

/** This is Prometheus's default scrape interval. It is assumed until a second scrape shows the true one. */
const DEFAULT_INTERVAL_MS = 60_000;
const MAX_WAIT_MS = 130_000;
/** A scrape may come this much late. A fast scraper also gets this long to repeat a scrape that timed out. */
const SLACK_MS = 3_000;
const POLL_MS = 100;

export function lastScrape(): LastScrape {
  const scrapers = new Map<string, { readonly atMs: number; readonly intervalMs: number | null }>();
  let endedAtMs: number | null = null;
  return {
    scraped({ headers }, response) {
      if (headers[SCRAPE_TIMEOUT_HEADER] === undefined) return;
      const [address, atMs] = [response.socket?.remoteAddress ?? '', performance.now()];
      const last = scrapers.get(address);
      // Two servers behind one address alternate, and the longer gap between them is at least half of their interval.
      const intervalMs = last === undefined ? null : Math.max(atMs - last.atMs, last.intervalMs ?? 0);
      response.once('finish', () => scrapers.set(address, { atMs, intervalMs }));
    },
    ended: () => void (endedAtMs = performance.now()),
    async wait(onWait) {
      if (scrapers.size === 0 || endedAtMs === null) return;
      const sinceMs = endedAtMs;
      const isAwaited = (): boolean =>
        [...scrapers.values()].some(({ atMs, intervalMs }) => {
          const patienceMs = intervalMs === null ? DEFAULT_INTERVAL_MS : Math.min(2 * intervalMs, MAX_WAIT_MS);
          return atMs < sinceMs && performance.now() < atMs + patienceMs + SLACK_MS;
        });
      if (isAwaited()) onWait();
      while (isAwaited() || performance.now() < sinceMs + SLACK_MS) await sleep(POLL_MS);
    },
  };
}
