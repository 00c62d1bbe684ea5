import type { ControlBodies } from '@circlet/protocol';
import { Counter, Gauge, type Registry } from 'prom-client';
import { MAX_LABEL_CHARACTERS, MAX_SERIES } from './limits.ts';

/** Aggregates the workers' metrics in the coordinator's registry, so that Prometheus needs only one scrape address. */
export interface WorkerTotals {
  /** Replaces a worker's values. `workerId` identifies the worker across reconnections. */
  receive(workerId: string, totals: ControlBodies['totals']): void;
  /** Marks a worker as gone. Its counters still count, but its gauges do not. */
  gone(workerId: string): void;
  /** Returns each worker's total of a metric. Counters include workers that are gone. */
  valuesOf(metric: string): readonly number[];
  /** Returns the seconds that all ranks together have waited for each rank's data. */
  waitsBySender(): ReadonlyMap<string, number>;
}

/** How a metric's values are combined over workers. `counter` is a sum that includes departed workers. */
type Reduction = 'counter' | 'sum' | 'mean' | 'max';

interface TotalMetric {
  readonly reduction: Reduction;
  readonly help: string;
  readonly labels: readonly string[];
}

/** The metrics that workers may report. Any other is ignored. */
const METRICS: Readonly<Record<string, TotalMetric>> = {
  circlet_workers_phase_seconds_total: {
    reduction: 'counter',
    help: 'Time spent in each phase of a step, summed over workers.',
    labels: ['phase'],
  },
  circlet_workers_waiting_seconds_total: {
    reduction: 'counter',
    help: 'Time spent waiting for "data" or for other "workers", summed over workers.',
    labels: ['for'],
  },
  circlet_workers_all_reduce_seconds_total: {
    reduction: 'counter',
    help: 'Gradient all-reduce time, summed over workers: "hidden" overlaps the backward pass, and "exposed" follows it.',
    labels: ['part'],
  },
  circlet_workers_collective_seconds_total: {
    reduction: 'counter',
    help: 'Time spent in collective ops by algorithm, summed over workers.',
    labels: ['algorithm'],
  },
  circlet_workers_collective_bus_bytes_total: {
    reduction: 'counter',
    help: 'Bus bytes of collective ops, summed over workers. Divide by their seconds for the mean bus bandwidth per rank.',
    labels: ['algorithm'],
  },
  circlet_workers_edge_waiting_seconds_total: {
    reduction: 'counter',
    help: 'Time that rank "to" waited in collective ops for data from rank "from".',
    labels: ['from', 'to'],
  },
  circlet_workers_flops_total: {
    reduction: 'counter',
    help: 'Floating-point operations of convolutions and matrix products in applied steps, summed over workers.',
    labels: [],
  },
  circlet_workers_hardware_limit_flops: {
    reduction: 'sum',
    help: 'Measured peak FLOP/s of large matrix products, summed over the current workers.',
    labels: [],
  },
  circlet_workers_broken_images: {
    reduction: 'sum',
    help: 'Unreadable images that were skipped, summed over workers.',
    labels: [],
  },
  circlet_workers_strangers_total: {
    reduction: 'counter',
    help: 'Connections, frames and HTTP requests that workers rejected as unauthorized or malformed.',
    labels: ['reason'],
  },
  circlet_workers_resident_bytes: {
    reduction: 'sum',
    help: 'Resident memory, summed over worker processes.',
    labels: [],
  },
  circlet_workers_cpu_seconds_total: {
    reduction: 'counter',
    help: 'CPU time, summed over worker processes.',
    labels: [],
  },
  circlet_workers_gpu_memory_bytes: {
    reduction: 'sum',
    help: 'GPU memory that is "used" by any process, and in "total", summed over the GPUs of all workers.',
    labels: ['state'],
  },
  circlet_workers_gpu_utilization_ratio: {
    reduction: 'mean',
    help: 'GPU utilization from 0 to 1, averaged over the GPUs of all workers.',
    labels: [],
  },
  circlet_workers_gpu_temperature_celsius: { reduction: 'max', help: 'Temperature of the hottest GPU.', labels: [] },
  circlet_workers_gpu_power_watts: {
    reduction: 'sum',
    help: 'Power draw, summed over the GPUs of all workers.',
    labels: [],
  },
};

/** This metric has about ten series for each rank, and more after every resize. */
export const EDGE_METRIC = `circlet_workers_edge_waiting_seconds_total`;

/** Beyond this many departed workers, the counters of the oldest are merged into one sum. */
const MAX_DEPARTED = 512;

/** The series of one metric, keyed by their labels as JSON. A report may give one series several values. */
type ValuesByLabels = Map<string, number[]>;

export function workerTotals(registry: Registry): WorkerTotals {
  /** Each worker's last report, by worker and then by metric. */
  const reported = new Map<string, Map<string, ValuesByLabels>>();
  /** The departed workers, oldest first. */
  const departed = new Set<string>();
  /** The merged counters of the oldest departed workers. */
  const archived = new Map<string, ValuesByLabels>();
  const reportsOf = (metric: string, reduction: Reduction): ValuesByLabels[] => {
    const all: ValuesByLabels[] = [];
    const before = archived.get(metric);
    if (before !== undefined) all.push(before);
    for (const [workerId, values] of reported) {
      const workerValues = values.get(metric);
      if (workerValues !== undefined && (reduction === 'counter' || !departed.has(workerId))) all.push(workerValues);
    }
    return all;
  };
  const reduceMetric = (metric: string, reduction: Reduction): Map<string, number> => {
    const joined = new Map<string, number[]>();
    for (const values of reportsOf(metric, reduction)) {
      values.forEach((workerValues, key) => {
        const before = joined.get(key);
        if (before === undefined) joined.set(key, [...workerValues]);
        else before.push(...workerValues);
      });
    }
    return new Map([...joined].map(([key, values]) => [key, reduce(values, reduction)]));
  };

  for (const [name, { reduction, help, labels }] of Object.entries(METRICS)) {
    const labelsOf = (key: string): Record<string, string> => {
      const values = JSON.parse(key) as string[];
      return Object.fromEntries(labels.map((label, index) => [label, values[index] ?? '']));
    };
    const options = { name, help, labelNames: labels, registers: [registry] };
    if (reduction === 'counter') {
      new Counter({
        ...options,
        collect() {
          this.reset();
          reduceMetric(name, reduction).forEach((value, key) => this.inc(labelsOf(key), value));
        },
      });
    } else {
      new Gauge({
        ...options,
        collect() {
          this.reset();
          // A reset leaves a 0, which would pass for a reading on hosts without a GPU.
          if (name.includes('_gpu_')) this.remove({});
          reduceMetric(name, reduction).forEach((value, key) => this.set(labelsOf(key), value));
        },
      });
    }
  }

  const archive = (workerId: string): void => {
    for (const [metric, values] of reported.get(workerId) ?? []) {
      if (METRICS[metric]?.reduction !== 'counter') continue;
      const sums = archived.get(metric) ?? new Map<string, number[]>();
      values.forEach((workerValues, key) =>
        sums.set(key, [reduce([...(sums.get(key) ?? []), ...workerValues], 'sum')]),
      );
      archived.set(metric, sums);
    }
    reported.delete(workerId);
    departed.delete(workerId);
  };

  return {
    receive(workerId, { totals }) {
      departed.delete(workerId);
      const values = new Map<string, ValuesByLabels>();
      for (const { metric, labels, value } of totals) {
        const definition = Object.hasOwn(METRICS, metric) ? METRICS[metric] : undefined;
        const fits =
          definition?.labels.length === labels.length && labels.every(({ length }) => length <= MAX_LABEL_CHARACTERS);
        if (!fits || !Number.isFinite(value) || value < 0) continue;
        const series = values.get(metric) ?? new Map<string, number[]>();
        const key = JSON.stringify(labels);
        if (series.size < MAX_SERIES || series.has(key)) series.set(key, [...(series.get(key) ?? []), value]);
        values.set(metric, series);
      }
      reported.set(workerId, values);
    },
    gone(workerId) {
      if (!reported.has(workerId)) return;
      departed.add(workerId);
      const [oldest] = departed;
      if (departed.size > MAX_DEPARTED && oldest !== undefined) archive(oldest);
    },
    waitsBySender() {
      const sums = new Map<string, number>();
      for (const edges of reportsOf(EDGE_METRIC, 'counter')) {
        edges.forEach((values, key) => {
          const [from = ''] = JSON.parse(key) as string[];
          sums.set(from, (sums.get(from) ?? 0) + reduce(values, 'sum'));
        });
      }
      return sums;
    },
    valuesOf(metric) {
      const definition = Object.hasOwn(METRICS, metric) ? METRICS[metric] : undefined;
      if (definition === undefined) return [];
      return reportsOf(metric, definition.reduction).map((values) => reduce([...values.values()].flat(), 'sum'));
    },
  };
}

function reduce(values: readonly number[], reduction: Reduction): number {
  const sum = values.reduce((total, value) => total + value, 0);
  if (reduction === 'max') return Math.max(...values);
  return reduction === 'mean' ? sum / values.length : sum;
}
