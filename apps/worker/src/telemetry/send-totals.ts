import { type ControlBodies, reportIntervalMs } from '@circlet/protocol';
import { TOTAL_METRICS, type TotalMetric } from '@circlet/protocol/internal';
import type { MetricValueWithName, Registry } from 'prom-client';
import type { WorkerMetrics } from './metrics.ts';

type Total = ControlBodies['totals']['totals'][number];

/** Reads this worker's parts of the cluster's totals, with which one scrape of the coordinator covers all workers. */
export async function totalsOf({ registry }: WorkerMetrics): Promise<Total[]> {
  return (await Promise.all(TOTAL_METRICS.map((total) => read(registry, total)))).flat();
}

async function read(registry: Registry, { name, source, labels, only }: TotalMetric): Promise<Total[]> {
  const all: MetricValueWithName<string>[] = (await registry.getSingleMetric(source.name)?.get())?.values ?? [];
  return all
    .filter((series) => source.type !== 'histogram' || series.metricName === `${source.name}_sum`)
    .filter((series) => Object.entries(only).every(([label, value]) => series.labels[label] === value))
    .map((series) => ({
      metric: name,
      labels: Object.values(labels).map((label) => String(series.labels[label] ?? '')),
      value: series.value,
    }));
}

/** Sends this worker's totals to the coordinator regularly, until the result is disposed of. */
export function sendTotals(
  metrics: WorkerMetrics,
  worldSize: number,
  send: (totals: ControlBodies['totals']) => void,
): Disposable {
  let isOver = false;
  const report = async (): Promise<void> => {
    const totals = await totalsOf(metrics);
    if (!isOver) send({ totals });
  };
  const timer = setInterval(() => void report(), reportIntervalMs(worldSize));
  return {
    [Symbol.dispose]() {
      isOver = true;
      clearInterval(timer);
    },
  };
}
