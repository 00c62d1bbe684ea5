import { markup, type Markup } from '../markup.ts';
import { figure, score } from '../numbers.ts';
import type { RunFacts } from '../run-facts.ts';
import { sweptKeys } from '../run-labels.ts';
import { ENDINGS } from './headline.ts';
import { SCORE_NAMES } from './scores-section.ts';
import { runTable } from './table.ts';

const SHOWN_SCORES = ['recallAt1', 'mapAtR', 'map'];

/** Sorts runs by Recall@1, the best first and those without scores last. */
export function byScore(runs: readonly RunFacts[]): RunFacts[] {
  const recallOf = ({ scores }: RunFacts): number => scores?.['recallAt1'] ?? -1;
  return runs.toSorted((a, b) => recallOf(b) - recallOf(a));
}

/** Shows a row for each run, with the values that differ and its scores. The later sections show `numShown` runs. */
export function sweepSection(runs: readonly RunFacts[], numShown: number): Markup {
  const keys = sweptKeys(runs);
  const columns = [
    ...keys.map(({ name }) => name),
    ...SHOWN_SCORES.map((name) => SCORE_NAMES[name] ?? name),
    'Steps',
    'Ended',
  ];
  const rows = byScore(runs).map((run) => ({
    name: run.name,
    cells: [
      ...keys.map(({ values }) => values[runs.indexOf(run)] ?? '–'),
      ...SHOWN_SCORES.map((name) => score(run.scores?.[name], run.margins?.scores?.[name])),
      figure(run.steps, /* significant digits */ 9),
      ENDINGS[run.outcome.kind],
    ],
  }));
  const table = runTable(
    'Runs',
    columns.map((name) => ({ name })),
    rows,
  );
  const rest = numShown < runs.length ? ` The rest of this page shows the first ${numShown}.` : '';
  return markup`<section class="card"><h2>Runs</h2>${table}<p class="aside">The runs are sorted by Recall@1 on held-out images.${rest}</p></section>`;
}
