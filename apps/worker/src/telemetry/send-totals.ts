import { type ControlBodies, reportIntervalMs } from '@circlet/protocol';
import type { MetricObjectWithValues, MetricValue, MetricValueWithName } from 'prom-client';
import type { WorkerMetrics } from './metrics.ts';

type Total = ControlBodies['totals']['totals'][number];

/** The part of a prom-client metric that returns its values. */
interface ReadableMetric {
  get(): Promise<MetricObjectWithValues<MetricValue<string>>>;
}

/** Maps a cluster-wide metric of the coordinator to this worker's `source` for it. */
interface MetricMapping {
  readonly metric: string;
  readonly labels: readonly string[];
  readonly source: ReadableMetric;
  /** For a histogram, this suffix selects the series. */
  readonly series?: string;
}

/** Lists the metrics that the coordinator sums over the workers, so that one scrape of it covers the whole cluster. */
function mappingsOf({ parts }: WorkerMetrics): MetricMapping[] {
  const { collectives, gpus } = parts;
  return [
    { metric: 'circlet_workers_phase_seconds_total', labels: ['phase'], source: parts.phases, series: '_sum' },
    { metric: 'circlet_workers_waiting_seconds_total', labels: ['for'], source: parts.waiting },
    { metric: 'circlet_workers_all_reduce_seconds_total', labels: ['part'], source: parts.allReduce },
    { metric: 'circlet_workers_collective_seconds_total', labels: ['algorithm'], source: collectives.seconds },
    { metric: 'circlet_workers_collective_bus_bytes_total', labels: ['algorithm'], source: collectives.busBytes },
    {
      metric: 'circlet_workers_edge_waiting_seconds_total',
      labels: ['from', 'to'],
      source: waitsByLink(collectives.waiting),
    },
    { metric: 'circlet_workers_flops_total', labels: [], source: parts.flops },
    { metric: 'circlet_workers_hardware_limit_flops', labels: [], source: parts.hardwareLimit },
    { metric: 'circlet_workers_broken_images', labels: [], source: parts.brokenImages },
    { metric: 'circlet_workers_strangers_total', labels: ['reason'], source: parts.strangers },
    { metric: 'circlet_workers_gpu_memory_bytes', labels: ['state'], source: gpus.memory },
    { metric: 'circlet_workers_gpu_utilization_ratio', labels: [], source: gpus.utilization },
    { metric: 'circlet_workers_gpu_temperature_celsius', labels: [], source: gpus.temperature },
    { metric: 'circlet_workers_gpu_power_watts', labels: [], source: gpus.power },
  ];
}

/** Relabels the time spent waiting to receive with the ranks at both ends of the link. */
function waitsByLink(waiting: ReadableMetric): ReadableMetric {
  return {
    async get() {
      const metric = await waiting.get();
      const received = metric.values.filter(({ labels }) => labels['kind'] === 'receive');
      const values = received.map((value) => ({
        ...value,
        labels: { from: value.labels['peer'] ?? '', to: value.labels['rank'] ?? '' },
      }));
      return { ...metric, values };
    },
  };
}

export async function totalsOf(metrics: WorkerMetrics): Promise<Total[]> {
  const cpu = process.cpuUsage();
  const usage: Total[] = [
    { metric: 'circlet_workers_resident_bytes', labels: [], value: process.memoryUsage.rss() },
    { metric: 'circlet_workers_cpu_seconds_total', labels: [], value: (cpu.user + cpu.system) / 1e6 },
  ];
  const totals = await Promise.all(mappingsOf(metrics).map(read));
  return [...totals.flat(), ...usage];
}

async function read({ metric, labels, source, series }: MetricMapping): Promise<Total[]> {
  const { name, values } = await source.get();
  const isWanted = ({ metricName }: Partial<MetricValueWithName<string>>): boolean =>
    series === undefined || metricName === `${name}${series}`;
  return values.filter(isWanted).map(({ labels: labelValues, value }) => ({
    metric,
    labels: labels.map((label) => String(labelValues[label] ?? '')),
    value,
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
