import { sheetsOf } from '../chart/svg.ts';
import type { Picture } from '../chart/picture.ts';
import { markup, type Markup } from '../markup.ts';
import { counted, duration } from '../numbers.ts';
import { recipeDifference } from '../recipe-difference.ts';
import type { RunFacts } from '../run-facts.ts';
import { embeddingSection } from './embedding-section.ts';
import { effortSection } from './effort-section.ts';
import { figureOf, pageOf } from './frame.ts';
import { ENDINGS, figures, headline } from './headline.ts';
import { scoresSection } from './scores-section.ts';
import { runTable } from './table.ts';
import { thresholdSection } from './threshold-section.ts';

export interface PageOptions {
  /** The style sheet with the dashboard's colors. */
  readonly styleSheet: string;
  /** The hourly price of one worker, or null if the user gave none. */
  readonly hourlyPrice: number | null;
  /** The footer, which names the program and the time. */
  readonly made: string;
  readonly curves: readonly Picture[];
  readonly embeddings: readonly Picture[];
}

/** Builds the self-contained page of one or several runs, with the results first. */
export function reportPage(runs: readonly RunFacts[], options: PageOptions): string {
  const { styleSheet, hourlyPrice, made, curves, embeddings } = options;
  const [first] = runs;
  const title =
    runs.length === 1 ? `${first?.recipe.name ?? ''} · ${first?.name ?? ''}` : `${runs.length} runs side by side`;
  const content = markup`${sheetsOf(embeddings)}
${headline(runs)}
<main>
${first !== undefined && runs.length === 1 ? figures(first) : null}
${scoresSection(runs)}
${thresholdSection(runs)}
${curveSection(curves)}
${embeddingSection(runs)}
${figuresOf('Embeddings', embeddings)}
${setupSection(runs)}
${effortSection(runs, hourlyPrice)}
${historySection(runs)}
${recipeSection(runs)}
</main>`;
  return pageOf({ title, styleSheet, made, content });
}

function curveSection(pictures: readonly Picture[]): Markup | null {
  if (pictures.length === 0) {
    return markup`<section class="card"><h2>Curves</h2><p class="aside">There are no curves, because the run was made by a release that kept no history.json.</p></section>`;
  }
  return figuresOf('Curves', pictures);
}

function figuresOf(label: string, pictures: readonly Picture[]): Markup | null {
  if (pictures.length === 0) return null;
  return markup`<section aria-label="${label}" class="pair">${pictures.map(figureOf)}</section>`;
}

/** Shows the training setup of each run: its model, data and versions. */
function setupSection(runs: readonly RunFacts[]): Markup {
  const names = [...new Set(runs.flatMap(({ facts }) => facts.map(({ name }) => name)))];
  const rows = names.map((name) => ({
    name,
    cells: runs.map(({ facts }) => facts.find((fact) => fact.name === name)?.value ?? '–'),
  }));
  const endings = runs.map(({ outcome: { kind, text } }) => `${ENDINGS[kind]}${text === '' ? '' : `: ${text}`}`);
  if (runs.length !== 1) rows.push({ name: 'Ended', cells: endings });
  const notes = [...new Set(runs.flatMap((run) => run.notes))];
  const list =
    notes.length === 0 ? null : markup`<ul class="aside">${notes.map((note) => markup`<li>${note}</li>`)}</ul>`;
  return markup`<section class="card"><h2>Training setup</h2>${runTable('Training setup', runs, rows)}${list}</section>`;
}

/** Shows the counts of cluster events such as lost workers, and each run's list of events. */
function historySection(runs: readonly RunFacts[]): Markup {
  const names = [...new Set(runs.flatMap(({ history }) => history.counts.map(({ name }) => name)))];
  const counts = names.map((name) => ({
    name,
    cells: runs.map(({ history }) => history.counts.find((fact) => fact.name === name)?.value ?? '0'),
  }));
  const lists = runs.map((run) =>
    runs.length === 1 ? events(run) : markup`<details><summary>Events of ${run.name}</summary>${events(run)}</details>`,
  );
  return markup`<section class="card"><h2>Cluster history</h2>${runTable('Cluster history', runs, counts)}${lists}</section>`;
}

function events({ history }: RunFacts): Markup {
  const { numLeftOut } = history;
  return markup`${numLeftOut === 0 ? null : markup`<p class="aside">This list omits ${counted(numLeftOut, 'earlier event')}. events.jsonl in the run’s folder has them all.</p>`}<ol class="events">${history.events.map(
    ({ seconds, kind, text, reason }) =>
      markup`<li><span>${duration(Math.max(0, seconds))}</span><span data-kind="${kind}">${text}</span>${reason === '' ? null : markup`<span class="reason">${reason}</span>`}</li>`,
  )}</ol>`;
}

/** Shows each run's effective recipe, and the keys in which several differ. */
function recipeSection(runs: readonly RunFacts[]): Markup {
  return markup`<section class="card"><h2>${runs.length === 1 ? 'Effective recipe' : 'Effective recipes'}</h2>${runs.length === 1 ? null : difference(runs)}${runs.map(
    ({ name, recipe }) =>
      markup`<details><summary>${runs.length === 1 ? 'recipe.yaml' : `recipe.yaml of ${name}`}, with every default written out</summary><pre>${recipe.text}</pre></details>`,
  )}</section>`;
}

function difference(runs: readonly RunFacts[]): Markup {
  const differences = recipeDifference(runs.map(({ recipe }) => recipe.values));
  if (differences.length === 0) return markup`<p class="aside">All runs used the same recipe.</p>`;
  const rows = differences.map(({ key, values }) => ({
    name: key,
    isCode: true,
    cells: values.map((value) => (value === null ? '–' : markup`<code>${value}</code>`)),
  }));
  return runTable('Where the recipes differ', runs, rows);
}
