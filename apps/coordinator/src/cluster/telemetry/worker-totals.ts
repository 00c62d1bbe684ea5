import { type ControlBodies, readable } from '@circlet/protocol';
import { TOTAL_METRICS, type TotalMetric, WORKER_METRICS } from '@circlet/protocol/internal';
import { Counter, Gauge, type Registry } from 'prom-client';
import { MAX_LABEL_CHARACTERS, MAX_SERIES } from './limits.ts';

/** Aggregates the workers' metrics in the coordinator's registry, so that Prometheus needs only one scrape address. */
export interface WorkerTotals {
  /**
   * Replaces a worker's values. `workerId` identifies the worker across reconnections.
   * @returns A warning for each metric of which a value is left out for the first time.
   */
  receive(workerId: string, totals: ControlBodies['totals']): string[];
  /** Marks a worker as gone. Its counters still count, but its gauges do not. */
  gone(workerId: string): void;
  /** Returns each worker's total of a metric. Counters include workers that are gone. */
  valuesOf(metric: string): readonly number[];
  /** Returns the seconds that all ranks together have waited for each rank's data. */
  waitsBySender(): ReadonlyMap<string, number>;
}

type Reduction = TotalMetric['reduction'];

const METRICS = new Map(TOTAL_METRICS.map((total) => [total.name, total]));

/** This metric has about ten series for each rank, and more after every resize. */
export const EDGE_METRIC: string = WORKER_METRICS.collectiveWaiting.total.name;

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
  /** The metrics that have drawn a warning. All unknown ones count as `undefined`, which bounds the warnings. */
  const warnedOf = new Set<TotalMetric | undefined>();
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

  for (const { name, reduction, help, source, labels: labelSources } of TOTAL_METRICS) {
    const labels = Object.keys(labelSources);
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
          // A reset leaves a 0, which would pass for a reading where no worker has a series, as without a GPU.
          if (source.labels !== undefined && labels.length === 0) this.remove({});
          reduceMetric(name, reduction).forEach((value, key) => this.set(labelsOf(key), value));
        },
      });
    }
  }

  const archive = (workerId: string): void => {
    for (const [metric, values] of reported.get(workerId) ?? []) {
      if (METRICS.get(metric)?.reduction !== 'counter') continue;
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
      const warnings: string[] = [];
      for (const { metric, labels, value } of totals) {
        const definition = METRICS.get(metric);
        const series = values.get(metric) ?? new Map<string, number[]>();
        const key = JSON.stringify(labels);
        const isFull = series.size >= MAX_SERIES && !series.has(key);
        const fault = isFull ? `it has more than ${MAX_SERIES} series` : whyInvalid(definition, labels, value);
        if (fault === null) values.set(metric, series.set(key, [...(series.get(key) ?? []), value]));
        else if (!warnedOf.has(definition)) {
          warnedOf.add(definition);
          warnings.push(
            `The metric ${readable(metric, MAX_LABEL_CHARACTERS)} lacks a worker's value, because ${fault}. Training is not affected, and /metrics/workers has each worker's own series.`,
          );
        }
      }
      reported.set(workerId, values);
      return warnings;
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
      const definition = METRICS.get(metric);
      if (definition === undefined) return [];
      return reportsOf(metric, definition.reduction).map((values) => reduce([...values.values()].flat(), 'sum'));
    },
  };
}

function whyInvalid(definition: TotalMetric | undefined, labels: readonly string[], value: number): string | null {
  if (definition === undefined) return 'this build does not declare it';
  const numLabels = Object.keys(definition.labels).length;
  if (labels.length !== numLabels) return `the value has ${labels.length} labels instead of ${numLabels}`;
  if (labels.some(({ length }) => length > MAX_LABEL_CHARACTERS))
    return `a label has more than ${MAX_LABEL_CHARACTERS} characters`;
  return Number.isFinite(value) && (value >= 0 || definition.reduction !== 'counter') ? null : `it cannot be ${value}`;
}

function reduce(values: readonly number[], reduction: Reduction): number {
  const sum = values.reduce((total, value) => total + value, 0);
  if (reduction === 'max') return Math.max(...values);
  return reduction === 'mean' ? sum / values.length : sum;
}
