import { hostname } from 'node:os';
import { isLoopback, type PageHandler, textPage } from '@circlet/security';
import type { MembershipState } from '../membership/state.ts';

/** One entry of Prometheus's HTTP service discovery (http_sd_config). */
interface TargetGroup {
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

/** Lists the workers' metrics endpoints for Prometheus, and relays the metrics of those that it cannot reach. */
export interface ScrapeTargets {
  /** Records the address of a worker's metrics. */
  register(id: string, metricsAddress: string): void;
  /**
   * @param origin - The URL at which Prometheus reached the coordinator. A worker that listens only on a loopback
   *   address that Prometheus cannot reach is listed at {@link RELAY_PATH} of this URL instead.
   */
  list(members: MembershipState['members'], origin?: URL): TargetGroup[];
  /** Resolves with the next metrics that a worker sends, or with null if it sends none in time. */
  nextMetrics(id: string): Promise<string | null>;
  receivedMetrics(id: string, text: string): void;
}

export const RELAY_PATH = '/metrics/worker';
/** This is below Prometheus's default scrape timeout of 10 s. */
const RELAY_TIMEOUT_MS = 8_000;

export function scrapeTargets(): ScrapeTargets {
  const addresses = new Map<string, string>();
  const scrapes = new Set<{ readonly id: string; readonly answer: (text: string | null) => void }>();
  return {
    register: (id, metricsAddress) => void addresses.set(id, metricsAddress),
    list(members, origin) {
      const ids = new Set(members.map(({ id }) => id));
      [...addresses.keys()].filter((id) => !ids.has(id)).forEach((id) => addresses.delete(id));
      return members.flatMap(({ id, join: { host } }) => {
        const address = addresses.get(id) ?? '';
        const url = URL.canParse(address) ? new URL(address) : null;
        if (url === null || !['http:', 'https:'].includes(url.protocol)) return [];
        if (origin === undefined || !isLoopback(url.hostname)) return targetOf(url, host);
        const isOnPrometheusHost = host === hostname() && isLoopback(origin.hostname);
        if (isOnPrometheusHost) return targetOf(url, host);
        // Prometheus turns the label `__param_id` into the query `?id=`, which tells the relay whose metrics to fetch.
        return targetOf(new URL(RELAY_PATH, origin), host, { __param_id: id, instance: `${host}:${url.port}` });
      });
    },
    nextMetrics: (id) =>
      new Promise((resolve) => {
        const timer = setTimeout(() => scrape.answer(null), RELAY_TIMEOUT_MS).unref();
        const scrape = {
          id,
          answer(text: string | null): void {
            clearTimeout(timer);
            scrapes.delete(scrape);
            resolve(text);
          },
        };
        scrapes.add(scrape);
      }),
    receivedMetrics: (id, text) => scrapes.forEach((scrape) => scrape.id === id && scrape.answer(text)),
  };
}

function targetOf(url: URL, host: string, labels: TargetGroup['labels'] = {}): TargetGroup {
  // A worker that listens on all of its addresses is reached by the name of its host.
  const name = ['0.0.0.0', '[::]'].includes(url.hostname) ? host : url.hostname;
  const defaultPort = url.protocol === 'https:' ? '443' : '80';
  const port = url.port || defaultPort;
  return {
    targets: [`${name}:${port}`],
    labels: { __scheme__: url.protocol.slice(0, -1), __metrics_path__: url.pathname, host, ...labels },
  };
}

/** Serves `/sd`, the list of targets for Prometheus's service discovery. */
export function targetsRoute(targets: (origin: URL | undefined) => readonly TargetGroup[]): PageHandler {
  return (request, response) => {
    const address = `http${'encrypted' in request.socket ? 's' : ''}://${request.headers.host ?? ''}`;
    const text = JSON.stringify(targets(URL.canParse(address) ? new URL(address) : undefined));
    textPage('application/json', () => Promise.resolve(`${text}\n`))(request, response);
  };
}

/** Serves {@link RELAY_PATH}. `scrape` resolves with null for a worker that is gone or does not answer. */
export function relayRoute(contentType: string, scrape: (id: string) => Promise<string | null>): PageHandler {
  return (request, response) => {
    const id = new URLSearchParams(request.url?.split('?')[1]).get('id') ?? '';
    void scrape(id).then((text) => {
      if (text === null) response.writeHead(503).end('This worker does not answer. /sd lists the current workers.\n');
      else textPage(contentType, () => Promise.resolve(text))(request, response);
    });
  };
}
