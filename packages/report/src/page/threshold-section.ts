import { formatPairCounts, formatRate, type OperatingPoint, type Threshold } from '@circlet/common/threshold';
import { markup, type Markup } from '../markup.ts';
import type { RunFacts } from '../run-facts.ts';
import { runTable, type TableRow } from './table.ts';

/** Shows the operating points of each run that has a threshold. */
export function thresholdSection(runs: readonly RunFacts[]): Markup | null {
  const tables = runs.flatMap(({ name, threshold }) =>
    threshold == null ? [] : [thresholdTable(threshold, runs.length === 1 ? null : name)],
  );
  if (tables.length === 0) return null;
  return markup`<section class="card"><h2>Threshold</h2><p class="aside">Two images count as the same if the cosine similarity of their embeddings is at least the threshold.</p>${tables}</section>`;
}

function thresholdTable(threshold: Threshold, run: string | null): Markup {
  const row = (name: string, point: OperatingPoint): TableRow => ({
    name,
    cells: [String(point.value), formatRate(point.falseAcceptRate), formatRate(point.falseRejectRate)],
  });
  const columns = ['Threshold', 'False accepts', 'False rejects'].map((name) => ({ name }));
  const table = runTable(run === null ? 'Threshold' : `Threshold of ${run}`, columns, [
    row('Balanced (default)', threshold),
    ...threshold.stricter.map((point) => row(`For ${formatRate(point.targetFalseAcceptRate)} false accepts`, point)),
  ]);
  const notes = [`It was calibrated on ${formatPairCounts(threshold)}.`, threshold.method, ...threshold.warnings];
  return markup`${run === null ? null : markup`<h3 class="aside">${run}</h3>`}${table}<ul class="aside">${notes.map((text) => markup`<li>${text}</li>`)}</ul>`;
}
