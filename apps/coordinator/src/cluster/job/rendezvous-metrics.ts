import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { PortInUseError } from '@circlet/common';
import { pageAccess, type PageFlags } from '@circlet/security';
import { coordinatorMetrics } from '../telemetry/metrics.ts';
import { metricsRoutes } from '../telemetry/metrics-routes.ts';
import { scrapeTargets } from '../telemetry/scrape-targets.ts';
import { workerRelay } from '../telemetry/worker-relay.ts';
import { serveRun } from './endpoints.ts';

export interface RendezvousMetricsFlags extends Partial<PageFlags> {
  readonly metricsPort?: number;
  readonly runDir?: string;
}

/** The metrics of a multi-node job before its coordinator exists. Disposing frees the port, and may be repeated. */
export interface RendezvousMetrics extends AsyncDisposable {
  /** Notes that all nodes have arrived. */
  gathered(): void;
  /** Lets Prometheus read how the job has ended, unless the coordinator has taken over the port. */
  end(state: 'complete' | 'stopped' | 'preempted' | 'failed' | 'resumed'): Promise<void>;
}

/** A job that fails at once serves its metrics for this long, so that the shipped scrape interval of 5 s sees it. */
const MIN_SERVED_MS = 6_000;

/** Lets Prometheus see a job whose nodes never arrive, or that fails before it trains. Returns null without a fixed port. */
export async function serveRendezvousMetrics(flags: RendezvousMetricsFlags): Promise<RendezvousMetrics | null> {
  // The alerting rules know the name `new run`.
  const { metricsHost, metricsPort = 0, runDir = 'new run' } = flags;
  if (metricsHost === undefined || metricsPort === 0) return null;
  const metrics = coordinatorMetrics();
  metrics.setRunLabel(basename(runDir));
  metrics.run.override('rendezvous');
  const routes = metricsRoutes({ metrics, targets: scrapeTargets(), relay: workerRelay(() => undefined) }, () => []);
  const access = pageAccess({ ...flags, metricsHost }, metricsPort);
  // The coordinator reports a port that is still in use when it starts, and it may start on another node.
  let page = await serveRun(routes, access, () => metrics.stranger('http')).catch((error: unknown) => {
    if (error instanceof PortInUseError) return null;
    throw error;
  });
  const openedMs = performance.now();
  return {
    gathered: () => metrics.run.override('starting'),
    async end(state) {
      if (page === null) return;
      metrics.run.override(state);
      metrics.lastScrape.ended();
      if (state === 'failed') await sleep(Math.max(0, openedMs + MIN_SERVED_MS - performance.now()));
      await metrics.lastScrape.wait(() => undefined);
    },
    async [Symbol.asyncDispose]() {
      const closing = page;
      page = null;
      await closing?.[Symbol.asyncDispose]();
    },
  };
}
