import { markup, type Markup } from '../markup.ts';
import { figure, score } from '../numbers.ts';
import type { RunFacts } from '../run-facts.ts';
import { sweptKeys } from '../run-labels.ts';
import { ENDINGS } from './headline.ts';
import { SCORE_NAMES } from './scores-section.ts';
import { runTable } from './table.ts';

const SHOWN_SCORES = ['recallAt1', 'mapAtR', 'map'];
const MAX_KEY_COLUMNS = 8;

/** Sorts runs with the best first. Verification sets are test results, so they rank only the runs without held-out scores. */
export function byScore(runs: readonly RunFacts[]): RunFacts[] {
  const sets = rankingSets(runs);
  const recallOf = ({ scores }: RunFacts): number => scores?.['recallAt1'] ?? -1;
  const secondOf = (run: RunFacts): number => {
    if (run.scores !== null) return run.scores['mapAtR'] ?? -1;
    const accuracies = sets.flatMap((name) => accuraciesOf(run)?.scores[name] ?? []);
    return accuracies.length === 0 ? -1 : accuracies.reduce((sum, each) => sum + each) / accuracies.length;
  };
  return runs.toSorted((a, b) => recallOf(b) - recallOf(a) || secondOf(b) - secondOf(a));
}

function accuraciesOf({ verification, lastVerification }: RunFacts): RunFacts['verification'] {
  return verification ?? lastVerification;
}

function accuracyCell({ verification, lastVerification: last }: RunFacts, name: string): string {
  return last?.scores[name] === undefined
    ? score(verification?.scores[name], verification?.margins[name])
    : `${score(last.scores[name], last.margins[name])} at step ${figure(last.step, /* significant digits */ 9)}`;
}

function verificationSets(runs: readonly RunFacts[]): string[] {
  return [...new Set(runs.flatMap((run) => Object.keys(accuraciesOf(run)?.scores ?? {})))];
}

/** Returns the sets that the runs without held-out scores have in common, or else all of theirs. */
function rankingSets(runs: readonly RunFacts[]): string[] {
  const ranked = runs.filter((run) => run.scores === null && accuraciesOf(run) !== undefined);
  const all = verificationSets(ranked);
  const common = all.filter((name) => ranked.every((run) => accuraciesOf(run)?.scores[name] !== undefined));
  return common.length > 0 ? common : all;
}

/** Only the `ranking` verification sets count. Without fingerprints, their names and their number of images decide. */
function haveSameImages(first: RunFacts, second: RunFacts, ranking: readonly string[]): boolean {
  const [a, b] = [first.scoredImages, second.scoredImages];
  if (a === undefined || b === undefined) return false;
  if (a.fingerprints === undefined || b.fingerprints === undefined)
    return a.selection === b.selection && (a.hash && b.hash ? a.hash === b.hash : a.source === b.source);
  return ranking.every((name) => {
    const [ofA, ofB] = [a.fingerprints?.[name], b.fingerprints?.[name]];
    if (ofA && ofB) return ofA === ofB;
    const hasSet = (run: RunFacts): boolean => accuraciesOf(run)?.scores[name] !== undefined;
    return a.source === b.source ? a.selection === b.selection : hasSet(first) === hasSet(second);
  });
}

/** Numbers the distinct sets of images on which the runs were scored, from 1. */
function imageSets(runs: readonly RunFacts[]): Map<RunFacts, number> {
  const ranking = rankingSets(runs);
  const firstOfSets: RunFacts[] = [];
  const numbers = new Map<RunFacts, number>();
  for (const run of runs) {
    if (run.scoredImages === undefined) continue;
    const at = firstOfSets.findIndex((first) => haveSameImages(first, run, ranking));
    numbers.set(run, at < 0 ? firstOfSets.push(run) : at + 1);
  }
  return numbers;
}

function orderNote(runs: readonly RunFacts[]): string {
  const sets = rankingSets(runs);
  const byAccuracy = `their ${sets.length > 1 ? 'mean ' : ''}accuracy on ${sets.join(', ')}`;
  if (runs.some(({ scores }) => scores !== null))
    return `The runs are sorted by Recall@1 on held-out images${sets.length > 0 ? `, and those without any by ${byAccuracy}` : ''}.`;
  if (sets.length === 0) return 'No run has a score, so the runs are not sorted.';
  return `The runs are sorted by ${byAccuracy}. If you choose a run by these pairs, its accuracy on them is slightly optimistic.`;
}

interface Column {
  readonly name: string;
  readonly cellOf: (run: RunFacts) => string | null | undefined;
}

/** Shows a row for each run, with the values that differ and its scores. The later sections show `numShown` runs. */
export function sweepSection(runs: readonly RunFacts[], numShown: number): Markup {
  const sorted = byScore(runs);
  const setOf = imageSets(sorted);
  const isMixed = new Set(setOf.values()).size > 1;
  const column = (name: string, cellOf: Column['cellOf'], isShown = true): Column[] =>
    isShown ? [{ name, cellOf }] : [];
  const hasHeldOut = runs.some(({ scores }) => scores !== null);
  const hasForks = runs.some(({ forkedFrom }) => forkedFrom !== undefined);
  const hasLeftOut = runs.some(({ leftOutQueries = 0 }) => leftOutQueries > 0);
  const columns = [
    ...sweptKeys(runs, MAX_KEY_COLUMNS).map(({ name, values }) => column(name, (run) => values[runs.indexOf(run)])),
    ...SHOWN_SCORES.map((name) =>
      column(SCORE_NAMES[name] ?? name, (run) => score(run.scores?.[name], run.margins?.scores?.[name]), hasHeldOut),
    ),
    column('Queries left out', (run) => run.scores && String(run.leftOutQueries ?? 0), hasLeftOut),
    ...verificationSets(runs).map((name) => column(name, (run) => accuracyCell(run, name))),
    column('Scored images', (run) => (setOf.has(run) ? `set ${setOf.get(run)}` : null), isMixed),
    column('Code', ({ codeHash }) => codeHash, new Set(runs.map(({ codeHash }) => codeHash)).size > 1),
    column(
      'Forked from',
      (run) => (run.keepsParentWeights ? `${run.forkedFrom}, whose weights scored best` : run.forkedFrom),
      hasForks,
    ),
    column('Steps', ({ steps }) => figure(steps, /* significant digits */ 9)),
    column('Ended', ({ outcome }) => ENDINGS[outcome.kind]),
  ].flat();
  const rows = sorted.map((run) => ({ name: run.name, cells: columns.map(({ cellOf }) => cellOf(run) ?? '–') }));
  const warning = isMixed
    ? markup`<p><strong>These runs were scored on different images, so compare only those with the same set under “Scored images”.</strong></p>`
    : null;
  const rest = numShown < runs.length ? ` The rest of this page shows the first ${numShown}.` : '';
  return markup`<section class="card runs"><h2>Runs</h2>${warning}${runTable('Runs', columns, rows)}<p class="aside">${orderNote(runs)}${rest}</p></section>`;
}
