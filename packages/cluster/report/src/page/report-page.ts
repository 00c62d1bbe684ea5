import { counted } from '@circlet/common/format';
import { formatPairCounts, formatRate, type OperatingPoint, type Threshold } from '@circlet/common/threshold';
import type { Picture } from '../chart/picture.ts';
import { sheetsOf } from '../chart/svg.ts';
import { listItem, markup, type Markup } from '../markup.ts';
import { duration, score } from '../numbers.ts';
import { rawPixelsOf } from '../raw-pixels.ts';
import { recipeDifference } from '../recipe-difference.ts';
import type { RunFacts } from '../run-facts.ts';
import { conventionItems } from './conventions.ts';
import { effortSection } from './effort-section.ts';
import { figureOf, pageOf } from './frame.ts';
import { ENDINGS, figures, headline } from './headline.ts';
import { accuracySection, scoresSection } from './scores-section.ts';
import { sweepSection } from './sweep-section.ts';
import { runTable, type TableRow } from './table.ts';

export interface PageOptions {
  /** The style sheet with the dashboard's colors. */
  readonly styleSheet: string;
  /** The hourly price of one worker, or null if the user gave none. */
  readonly hourlyPrice: number | null;
  /** The footer, which names the program and the time. */
  readonly made: string;
  /** All runs under their folders' names, of which the page may show only some in full. */
  readonly allRuns: readonly RunFacts[];
  readonly curves: readonly Picture[];
  readonly embeddings: readonly Picture[];
}

/** Builds the self-contained page of one or several runs, with the results first. */
export function reportPage(runs: readonly RunFacts[], options: PageOptions): string {
  const { styleSheet, hourlyPrice, made: footer, allRuns, curves, embeddings } = options;
  const [first] = runs;
  const title =
    runs.length === 1 ? `${first?.recipe.name ?? ''} · ${first?.name ?? ''}` : `${allRuns.length} runs side by side`;
  // `sheetsOf` embeds the thumbnails' sprite sheets, and `figures` shows a run's key numbers.
  const content = markup`${sheetsOf(embeddings)}
${headline(allRuns)}
<main>
${first !== undefined && runs.length === 1 ? figures(first) : sweepSection(allRuns, runs.length)}
${scoresSection(runs)}
${accuracySection(runs)}
${thresholdSection(runs)}
${curveSection(curves)}
${verificationSection(runs)}
${pictureSection('Embeddings', embeddings)}
${setupSection(runs)}
${effortSection(runs, hourlyPrice)}
${historySection(runs)}
${recipeSection(runs)}
</main>`;
  return pageOf({ title, styleSheet, made: footer, content });
}

function curveSection(pictures: readonly Picture[]): Markup | null {
  if (pictures.length === 0) {
    return markup`<section class="card"><h2>Curves</h2><p class="aside">There are no curves, because the run was made by a release that kept no history.json.</p></section>`;
  }
  return pictureSection('Curves', pictures);
}

function pictureSection(label: string, pictures: readonly Picture[]): Markup | null {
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
    runs.length === 1
      ? eventList(run)
      : markup`<details><summary>Events of ${run.name}</summary>${eventList(run)}</details>`,
  );
  return markup`<section class="card"><h2>Cluster history</h2>${runTable('Cluster history', runs, counts)}${lists}</section>`;
}

/** Lists each event's time, text and reason, below a note on how many earlier events are omitted. */
function eventList({ history }: RunFacts): Markup {
  const { numLeftOut } = history;
  return markup`${numLeftOut === 0 ? null : markup`<p class="aside">This list omits ${counted(numLeftOut, 'earlier event')}. events.jsonl in the run’s folder has them all.</p>`}<ol class="events">${history.events.map(
    ({ seconds, kind, text, reason }) =>
      markup`<li><span>${duration(Math.max(0, seconds))}</span><span data-kind="${kind}">${text}</span>${reason === '' ? null : markup`<span class="reason">${reason}</span>`}</li>`,
  )}</ol>`;
}

/** Shows a table of the keys in which several runs differ, and then each run's recipe as collapsible YAML. */
function recipeSection(runs: readonly RunFacts[]): Markup {
  return markup`<section class="card"><h2>${runs.length === 1 ? 'Effective recipe' : 'Effective recipes'}</h2>${runs.length === 1 ? null : recipeDifferenceTable(runs)}${runs.map(
    ({ name, recipe }) =>
      markup`<details><summary>${runs.length === 1 ? 'recipe.yaml' : `recipe.yaml of ${name}`}, with every default written out</summary><pre>${recipe.text}</pre></details>`,
  )}</section>`;
}

function recipeDifferenceTable(runs: readonly RunFacts[]): Markup {
  const differences = recipeDifference(runs.map(({ recipe }) => recipe.values));
  if (differences.length === 0) return markup`<p class="aside">All runs used the same recipe.</p>`;
  const rows = differences.map(({ key, values }) => ({
    name: key,
    isCode: true,
    cells: values.map((value) => (value === null ? '–' : markup`<code>${value}</code>`)),
  }));
  return runTable('Where the recipes differ', runs, rows);
}

/** Shows the verification metrics over all pairs of held-out images, and how they are computed. */
function verificationSection(runs: readonly RunFacts[]): Markup | null {
  const summarised = runs.flatMap(({ name, summary }) => (summary === null ? [] : [{ name, summary }]));
  const [first] = summarised;
  if (first === undefined) {
    if (runs.every(({ outcome, scores }) => outcome.kind === 'complete' && scores === null)) return null;
    return markup`<section class="card"><h2>Verification on held-out images</h2><p class="aside">Run <code>circlet report</code> to compute the ROC and CMC curves, similarity distributions, embedding maps and retrievals from the run’s model.</p></section>`;
  }
  const columns = [
    ...summarised.map(({ name, summary }) => ({
      name: runs.length === 1 ? 'this model' : name,
      scores: summary.scores,
    })),
    ...rawPixelsOf(summarised.map(({ name, summary: { rawPixels } }) => ({ name, rawPixels }))),
  ];
  const rows = [
    { name: 'Area under the ROC curve', cells: columns.map(({ scores }) => score(scores.rocAuc)) },
    { name: 'Equal error rate', cells: columns.map(({ scores }) => score(scores.equalErrorRate)) },
    ...first.summary.scores.tarAtFar.map(({ far }, index) => ({
      name: `TAR at FAR ${far.toExponential(0)}`,
      cells: columns.map(({ scores }) => {
        const entry = scores.tarAtFar[index];
        return `${score(entry?.tar)}${entry?.resolvable === false ? ' (too few pairs)' : ''}`;
      }),
    })),
  ];
  const { images, ofImages, classes, scores } = first.summary;
  const sampled = images < ofImages ? `, sampled from ${ofImages.toLocaleString('en')} images` : '';
  return markup`<section class="card"><h2>Verification on held-out images</h2>${runTable('Verification of all pairs', columns, rows)}<ul class="aside"><li>The table covers ${counted(images, 'image')} of ${counted(classes, 'class', 'classes')}${sampled}.</li>${conventionItems(scores.conventions)}</ul></section>`;
}

/** Shows the operating points of each run that has a threshold. */
function thresholdSection(runs: readonly RunFacts[]): Markup | null {
  const tables = runs.flatMap(({ name, threshold }) =>
    threshold == null ? [] : [thresholdTable(threshold, runs.length === 1 ? null : name)],
  );
  if (tables.length === 0) return null;
  return markup`<section class="card"><h2>Threshold</h2><p class="aside">Two images count as the same if the cosine similarity of their embeddings is at least the threshold.</p>${tables}</section>`;
}

function thresholdTable(threshold: Threshold, run: string | null): Markup {
  const row = (name: string, point: OperatingPoint): TableRow => ({
    name,
    cells: [
      markup`<span class="number">${String(point.value)}</span>`,
      formatRate(point.falseAcceptRate),
      formatRate(point.falseRejectRate),
    ],
  });
  const columns = ['Threshold', 'False accepts', 'False rejects'].map((name) => ({ name }));
  const table = runTable(run === null ? 'Threshold' : `Threshold of ${run}`, columns, [
    row('Balanced (default)', threshold),
    ...threshold.stricter.map((point) => row(`For ${formatRate(point.targetFalseAcceptRate)} false accepts`, point)),
  ]);
  const notes = [`It was calibrated on ${formatPairCounts(threshold)}.`, threshold.method, ...threshold.warnings];
  return markup`${run === null ? null : markup`<h3 class="aside">${run}</h3>`}${table}<ul class="aside">${notes.map(listItem)}</ul>`;
}
