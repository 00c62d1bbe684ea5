import type { MetricValueWithName } from 'prom-client';
import type { WorkerMetrics } from './metrics.ts';

/** The summary adds up the series that differ only in these labels. `rank` changes whenever a worker joins or leaves. */
const SUMMED_LABELS = ['bucket', 'peer', 'rank'];
/** The summary keeps only these metrics of the Node process. */
const PROCESS_METRICS = ['process_cpu_seconds_total', 'process_resident_memory_bytes'];

/**
 * Formats a worker's metrics in Prometheus's text format, with a number of series that depends neither on the model nor
 * on the cluster's size. A histogram keeps its sum and count.
 */
export async function metricsSummary({ registry, run }: WorkerMetrics): Promise<string> {
  const families: string[] = [];
  for (const { name } of registry.getMetricsAsArray()) {
    const isKept = name.startsWith('circlet_') || PROCESS_METRICS.includes(name);
    const metric = isKept ? await registry.getSingleMetric(name)?.get() : undefined;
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
