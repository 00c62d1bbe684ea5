import { WORKER_METRICS } from '@circlet/protocol/internal';
import type { MetricValueWithName } from 'prom-client';
import type { WorkerMetrics } from './metrics.ts';

/** The summary adds up the series that differ only in these labels. `rank` changes whenever a worker joins or leaves. */
const SUMMED_LABELS = ['bucket', 'peer', 'rank'];

/**
 * Formats a worker's metrics in Prometheus's text format, with a number of series that depends neither on the model nor
 * on the cluster's size. A histogram keeps its sum and count.
 */
export async function metricsSummary({ registry, run }: WorkerMetrics): Promise<string> {
  const families: string[] = [];
  for (const { name } of Object.values(WORKER_METRICS)) {
    const metric = await registry.getSingleMetric(name)?.get();
    if (metric === undefined) continue;
    const sums = new Map<string, number>();
    for (const { metricName = name, labels, value } of metric.values as MetricValueWithName<string>[]) {
      if ('le' in labels) continue;
      const kept = Object.entries({ ...labels, run }).filter(([label]) => !SUMMED_LABELS.includes(label));
      const series = `${metricName}{${kept.map(([label, text]) => `${label}="${escaped(String(text))}"`).join()}}`;
      sums.set(series, (sums.get(series) ?? 0) + value);
    }
    // Prometheus calls a sum and a count without buckets a summary.
    const type = String(metric.type).replace('histogram', 'summary');
    const lines = [...sums].map(([series, value]) => `${series} ${String(value).replace('Infinity', 'Inf')}`);
    families.push([`# HELP ${name} ${metric.help}`, `# TYPE ${name} ${type}`, ...lines].join('\n'));
  }
  return `${families.join('\n\n')}\n`;
}

function escaped(labelValue: string): string {
  return labelValue.replaceAll(/["\\]/g, '\\$&').replaceAll('\n', '\\n');
}
