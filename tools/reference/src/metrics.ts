import { Registry } from 'prom-client';
import { coordinatorMetrics } from '../../../apps/coordinator/src/cluster/telemetry/metrics.ts';
import { workerTotals } from '../../../apps/coordinator/src/cluster/telemetry/worker-totals.ts';
import { apiMetrics } from '../../../packages/recognition/inference/src/api/instruments.ts';
import { workerMetrics } from '../../../apps/worker/src/telemetry/metrics.ts';
import { code, page, table } from './markdown.ts';

/** The fields of a registered metric. prom-client's types omit `labelNames`, and declare `type` as a number. */
interface Metric {
  readonly name: string;
  readonly type: string;
  readonly help: string;
  readonly labelNames: readonly string[];
}

export function metricsPage(): string {
  const totals = new Registry();
  workerTotals(totals);
  const coordinator = metricsOf(coordinatorMetrics().registry).filter(({ name }) => !totals.getSingleMetric(name));
  return page('Prometheus metrics', 'the help of the registered metrics', [
    "The coordinator and every worker serve these at `/metrics`, beside Node's process metrics. Every series has the label `run`.",
    '## Coordinator',
    metricsTable(coordinator),
    '## Totals over all workers',
    'The coordinator serves these too. Counters include workers that have left, and gauges do not.',
    metricsTable(metricsOf(totals)),
    '## Each worker',
    'These series also have the label `rank`. The coordinator serves those of all workers at `/metrics/workers`, and adds the labels `worker` and `host`.',
    metricsTable(metricsOf(workerMetrics().registry)),
    '## HTTP API',
    '`circlet api` serves these at its own `/metrics`, without the label `run`.',
    metricsTable(metricsOf(apiMetrics().registry)),
  ]);
}

function metricsOf(registry: Registry): Metric[] {
  const metrics = registry.getMetricsAsArray() as unknown as Metric[];
  return metrics.filter(({ name }) => name.startsWith('circlet_')).toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

function metricsTable(metrics: readonly Metric[]): string {
  return table(
    ['Metric', 'Type', 'Labels', 'Description'],
    metrics.map(({ name, type, labelNames, help }) => [
      code(name),
      type,
      labelNames.map(code).join(', '),
      help.replaceAll('"', '`'),
    ]),
  );
}
