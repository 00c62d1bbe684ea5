import { markup, type Markup } from '../markup.ts';
import { score } from '../numbers.ts';
import { rawPixelsOf } from '../raw-pixels.ts';
import type { RunFacts, Scores } from '../run-facts.ts';
import { conventionItems } from './conventions.ts';
import { runTable } from './table.ts';

export const SCORE_NAMES: Readonly<Record<string, string>> = {
  recallAt1: 'Recall@1',
  recallAt2: 'Recall@2',
  recallAt4: 'Recall@4',
  recallAt5: 'Recall@5',
  recallAt8: 'Recall@8',
  recallAt10: 'Recall@10',
  map: 'mAP',
  minp: 'mINP',
  mapAtR: 'mAP@R',
  rPrecision: 'R-precision',
};

interface Column {
  readonly name: string;
  readonly scores: Scores | null;
  /** The half-widths of the scores' 95% confidence intervals. */
  readonly margins?: Scores | null | undefined;
}

/** Returns a column for each run with such scores. Only a run that kept its pretrained weights has `trained`. */
function comparisonColumns(runs: readonly RunFacts[], kind: 'trained' | 'pretrained'): Column[] {
  return runs.flatMap((run) => {
    const scores = run[kind] ?? null;
    if (scores === null) return [];
    return [{ name: runs.length === 1 ? kind : `${run.name}, ${kind}`, scores, margins: run.margins?.[kind] }];
  });
}

/** Shows the metrics on held-out images beside the pretrained model and raw pixels, and how they are computed. */
export function scoresSection(runs: readonly RunFacts[]): Markup | null {
  const columns: readonly Column[] = [
    ...runs.map(({ name, scores, margins }) => ({
      name: runs.length === 1 ? 'this model' : name,
      scores,
      margins: margins?.scores,
    })),
    ...comparisonColumns(runs, 'trained'),
    ...comparisonColumns(runs, 'pretrained'),
    ...rawPixelsOf(runs).map((column) => ({
      ...column,
      margins: runs.find(({ rawPixels }) => rawPixels === column.scores)?.margins?.rawPixels,
    })),
  ];
  const keys = [...new Set(columns.flatMap(({ scores }) => Object.keys(scores ?? {})))];
  if (keys.length === 0) {
    if (runs.some(({ verification }) => verification !== undefined)) return null;
    // The table of a sweep shows these accuracies.
    if (runs.length > 1 && runs.some(({ lastVerification }) => lastVerification !== undefined)) return null;
    const why = runs.some(({ curves }) => curves.validations.step.length > 0)
      ? 'The run has not scored its saved model on the held-out images. The curves show its validations.'
      : 'Nothing was evaluated: the run was stopped early, or it has no held-out images.';
    return markup`<section class="card"><h2>Results</h2><p class="aside">${why}</p></section>`;
  }
  const rows = keys.map((key) => ({
    // Re-identification calls Recall@k rank-k.
    name: (SCORE_NAMES[key] ?? key).replace('Recall@', keys.includes('minp') ? 'Rank-' : 'Recall@'),
    cells: columns.map(({ scores, margins }) => score(scores?.[key], margins?.[key])),
  }));
  const conventions = runs.flatMap((run) => run.conventions);
  const explanation =
    conventions.length === 0
      ? null
      : markup`<h3 class="aside">How the metrics are computed</h3><ul class="aside">${conventionItems(conventions)}</ul>`;
  return markup`<section class="card"><h2>Results on held-out images</h2>${runTable('Results', columns, rows)}${explanation}</section>`;
}

/** Shows the accuracy on each verification set that a run has scored. */
export function accuracySection(runs: readonly RunFacts[]): Markup | null {
  const names = [...new Set(runs.flatMap(({ verification }) => Object.keys(verification?.scores ?? {})))];
  if (names.length === 0) return null;
  const rows = names.map((name) => ({
    name,
    cells: runs.map(({ verification }) => score(verification?.scores[name], verification?.margins[name])),
  }));
  return markup`<section class="card"><h2>Accuracy on verification sets</h2>${runTable('Accuracy on verification sets', runs, rows)}</section>`;
}
