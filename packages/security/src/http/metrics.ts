import { setImmediate as nextTurn } from 'node:timers/promises';
import { type PageHandler, textPage } from './server.ts';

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
export function registryPage(registry: MetricsRegistry): PageHandler {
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
