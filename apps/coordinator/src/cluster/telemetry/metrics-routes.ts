import type { IncomingMessage } from 'node:http';
import { registryText, textPage } from '@circlet/common/http';
import type { PageRoutes } from '@circlet/security';
import type { MembershipState } from '../membership/state.ts';
import { SCRAPE_TIMEOUT_HEADER } from './last-scrape.ts';
import type { CoordinatorMetrics } from './metrics.ts';
import { RELAY_PATH, type ScrapeTargets, targetsRoute } from './scrape-targets.ts';
import type { WorkerRelay } from './worker-relay.ts';
import { EDGE_METRIC } from './worker-totals.ts';

export interface MetricsSources {
  readonly metrics: CoordinatorMetrics;
  readonly targets: ScrapeTargets;
  readonly relay: WorkerRelay;
}

/** This is Prometheus's default. */
const SCRAPE_TIMEOUT_SECONDS = 10;

/** Returns the routes that Prometheus reads. With `?detail=false`, each page has fewer series. */
export function metricsRoutes(
  { metrics, targets, relay }: MetricsSources,
  members: () => MembershipState['members'],
): PageRoutes {
  const { registry } = metrics;
  const { contentType } = registry;
  const withoutEdges = {
    contentType,
    getMetricsAsArray: () => registry.getMetricsAsArray().filter(({ name }) => name !== EDGE_METRIC),
    getSingleMetricAsString: (name: string) => registry.getSingleMetricAsString(name),
  };
  return {
    '/metrics'(request, response) {
      metrics.lastScrape.scraped(request, response);
      textPage(contentType, () => registryText(wantsSummary(request) ? withoutEdges : registry))(request, response);
    },
    '/metrics/workers'(request, response) {
      const nameOf = targets.nameOf(members());
      // A worker that has not trained has nothing to show, and may yet replace one whose name is still taken.
      const workers = members()
        .filter(({ hasTrained, isDisconnected }) => hasTrained && !isDisconnected)
        .map((member) => ({ id: member.id, labels: { worker: nameOf(member), host: member.join.host } }));
      // The rest of the time is for sending the page.
      const scrape = { isSummary: wantsSummary(request), timeoutMs: 0.5 * timeoutMsOf(request) };
      textPage(contentType, () => relay.scrapeAll(workers, scrape))(request, response);
    },
    '/sd': targetsRoute((origin) => targets.list(members(), origin)),
    [RELAY_PATH](request, response) {
      const id = queryOf(request).get('id') ?? '';
      const scrape = { isSummary: wantsSummary(request), timeoutMs: 0.8 * timeoutMsOf(request) };
      const isMember = members().some((member) => member.id === id);
      void (isMember ? relay.scrapeOne(id, scrape) : Promise.resolve(null)).then((text) => {
        if (text === null) response.writeHead(503).end('This worker does not answer. /sd lists the current workers.\n');
        else textPage(contentType, () => Promise.resolve(text))(request, response);
      });
    },
  };
}

function queryOf({ url = '' }: IncomingMessage): URLSearchParams {
  return new URLSearchParams(url.split('?')[1]);
}

function wantsSummary(request: IncomingMessage): boolean {
  return queryOf(request).get('detail') === 'false';
}

/** Returns how long the client waits. The server closes a connection that is idle for longer than the default. */
function timeoutMsOf({ headers }: IncomingMessage): number {
  const seconds = Number(headers[SCRAPE_TIMEOUT_HEADER]);
  return 1000 * (seconds > 0 ? Math.min(seconds, SCRAPE_TIMEOUT_SECONDS) : SCRAPE_TIMEOUT_SECONDS);
}
