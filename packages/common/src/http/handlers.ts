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

/** `promtool check metrics` would reject these gauges of prom-client, whose suffix is reserved for counters. */
const MISNAMED = /^nodejs_active_(?:handles|requests|resources)_total$/;

/** Serves all metrics to Prometheus. */
export function registryPage(registry: MetricsRegistry): RequestHandler {
  return textPage(registry.contentType, () => registryText(registry));
}

/** Reads all metrics in one turn of the event loop, so that they describe the same step. */
export async function registryText(registry: MetricsRegistry): Promise<string> {
  const metrics = registry.getMetricsAsArray().filter(({ name }) => !MISNAMED.test(name));
  const parts = await Promise.all(metrics.map(({ name }) => registry.getSingleMetricAsString(name)));
  return `${parts.join('\n\n')}\n`;
}
