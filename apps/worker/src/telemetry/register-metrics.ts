import {
  WORKER_METRICS,
  type WorkerMetric,
  type WorkerMetricKey,
  type WorkerMetricLabel,
} from '@circlet/protocol/internal';
import { collectDefaultMetrics, Counter, Gauge, Histogram, type Registry } from 'prom-client';

interface InstrumentByType<Label extends string> {
  counter: Counter<Label>;
  gauge: Gauge<Label>;
  histogram: Histogram<Label>;
}

/** Has prom-client's object for each row of `WORKER_METRICS`, with the row's type and labels. */
export type Instruments = {
  readonly [Key in WorkerMetricKey]: InstrumentByType<WorkerMetricLabel<Key>>[(typeof WORKER_METRICS)[Key]['type']];
};

/** Registers Node's process metrics, and the rows of `WORKER_METRICS`. */
export function registerMetrics(registry: Registry): Instruments {
  collectDefaultMetrics({ register: registry });
  const entries = Object.entries<WorkerMetric>(WORKER_METRICS).map(
    ([key, { name, type, help, labels = [], buckets }]) => {
      // A row replaces prom-client's metric of its name, whose CPU time advances only when another metric is read.
      registry.removeSingleMetric(name);
      const options = { name, help, labelNames: labels, registers: [registry] };
      if (type === 'histogram') return [key, new Histogram({ ...options, ...(buckets && { buckets: [...buckets] }) })];
      return [key, type === 'counter' ? new Counter(options) : new Gauge(options)];
    },
  );
  const instruments = Object.fromEntries(entries) as Instruments;
  readAtScrape(instruments.residentBytes, () => process.memoryUsage.rss());
  readAtScrape(instruments.cpuSeconds, () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  });
  return instruments;
}

function readAtScrape(metric: Counter | Gauge, read: () => number): void {
  const collect = (): void => {
    metric.reset();
    metric.inc(read());
  };
  Object.assign(metric, { collect });
}
