import { setImmediate as nextTurn } from 'node:timers/promises';
import { type PageHandler, textPage } from './page.ts';

/** What is needed of a `Registry` of prom-client. */
export interface MetricsRegistry {
  readonly contentType: string;
  getMetricsAsArray(): readonly { readonly name: string }[];
  getSingleMetricAsString(name: string): Promise<string>;
}

/** Of some 70 metrics of a process: a tenth of a millisecond each, on a slow processor. */
const METRICS_A_TURN = 8;

/** Gauges of prom-client itself under names that are kept for counters: `promtool check metrics` refuses a page with them. */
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
    if (parts.length % METRICS_A_TURN === 0) await nextTurn();
  }
  return `${parts.join('\n\n')}\n`;
}
