import { setImmediate as nextTurn } from 'node:timers/promises';
import { BASE_HEADERS, type RequestHandler } from './server.ts';

/** Returns a handler that computes its text for each request. */
export function textPage(contentType: string, text: () => Promise<string>): RequestHandler {
  return ({ method }, response) => {
    text().then(
      (body) => {
        response.writeHead(200, { ...BASE_HEADERS, 'content-type': contentType });
        response.end(method === 'HEAD' ? undefined : body);
      },
      // The error is not sent, because it may reveal this host's paths and addresses.
      () => response.writeHead(500, BASE_HEADERS).end('this page is unavailable at the moment\n'),
    );
  };
}

/** The part of prom-client's `Registry` that is used here. */
export interface MetricsRegistry {
  readonly contentType: string;
  getMetricsAsArray(): readonly { readonly name: string }[];
  getSingleMetricAsString(name: string): Promise<string>;
}

/** A process has about 70 metrics, and formatting each takes 0.1 ms on a slow CPU. */
const METRICS_PER_TURN = 8;

/** `promtool check metrics` would reject these gauges of prom-client, whose suffix is reserved for counters. */
const MISNAMED = /^nodejs_active_(?:handles|requests|resources)_total$/;

/** Serves all metrics to Prometheus. */
export function registryPage(registry: MetricsRegistry): RequestHandler {
  return textPage(registry.contentType, () => registryText(registry));
}

/** Formats all metrics over several turns of the event loop. prom-client's own `metrics()` would block it for 5 ms. */
export async function registryText(registry: MetricsRegistry): Promise<string> {
  const parts: string[] = [];
  for (const { name } of registry.getMetricsAsArray()) {
    if (MISNAMED.test(name)) continue;
    parts.push(await registry.getSingleMetricAsString(name));
    if (parts.length % METRICS_PER_TURN === 0) await nextTurn();
  }
  return `${parts.join('\n\n')}\n`;
}
