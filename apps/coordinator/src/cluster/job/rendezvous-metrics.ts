import { basename } from 'node:path';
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

/**
 * Serves the metrics while `gather` waits for the nodes of a job, which happens before its coordinator exists. So
 * Prometheus also sees a job whose nodes never arrive.
 */
export async function withRendezvousMetrics<T>(flags: RendezvousMetricsFlags, gather: () => Promise<T>): Promise<T> {
  const { metricsHost, metricsPort = 0, runDir = 'new run' } = flags;
  if (metricsHost === undefined || metricsPort === 0) return await gather();
  const metrics = coordinatorMetrics();
  metrics.setRunLabel(basename(runDir));
  metrics.run.override('rendezvous');
  const routes = metricsRoutes({ metrics, targets: scrapeTargets(), relay: workerRelay(() => undefined) }, () => []);
  const access = pageAccess({ ...flags, metricsHost }, metricsPort);
  // The coordinator reports a port that is still in use when it starts, and it may start on another node.
  await using _page = await serveRun(routes, access, () => metrics.stranger('http')).catch((error: unknown) => {
    if (error instanceof PortInUseError) return null;
    throw error;
  });
  try {
    return await gather();
  } catch (error) {
    metrics.run.override('failed');
    metrics.lastScrape.ended();
    await metrics.lastScrape.wait(() => undefined);
    throw error;
  }
}
