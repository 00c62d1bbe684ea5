import { counted, leftOutSuffix } from '@circlet/common/format';
import { unfitWarning } from '@circlet/common/threshold';
import { speedOf } from '../cost.ts';
import { markup, type Markup } from '../markup.ts';
import { duration, figure as formatNumber, percent, score } from '../numbers.ts';
import type { RunFacts } from '../run-facts.ts';

/** Shows the name and outcome of one run, or the number of several. */
export function headline(runs: readonly RunFacts[]): Markup {
  const [first] = runs;
  if (first === undefined || runs.length > 1) {
    return markup`<header class="top"><h1>${counted(runs.length, 'run')} side by side</h1></header>`;
  }
  const { recipe, outcome, name } = first;
  return markup`<header class="top"><h1>${recipe.name}</h1><span class="pill" data-kind="${outcome.kind}">${ENDINGS[outcome.kind]}</span><p class="about">${recipe.description}</p><p class="about">Run <code>${name}</code>${outcome.text === '' ? '' : `: ${outcome.text}`}</p></header>`;
}

export const ENDINGS: Readonly<Record<RunFacts['outcome']['kind'], string>> = {
  complete: 'complete',
  stopped: 'stopped early',
  failed: 'failed',
  unfinished: 'unfinished',
};

/** The row has room for this many figures. A later section repeats any that does not fit. */
const NUM_FIGURES = 6;

/** Shows the key figures of a run, beginning with Recall@1 and its 95% margin of error. */
export function figures(run: RunFacts): Markup {
  const { scores, pretrained = null, rawPixels, threshold = null, curves, work, steps, epochs } = run;
  const speed = speedOf(work);
  const lastLoss = curves.steps.loss.findLast(Number.isFinite);
  const baselines = [
    ...(pretrained === null ? [] : [`pretrained ${score(pretrained['recallAt1'])}`]),
    ...(rawPixels === null ? [] : [`raw pixels ${score(rawPixels['recallAt1'])}`]),
  ];
  const entries: readonly (readonly [string, string, string])[] = [
    [
      'Recall@1',
      score(scores?.['recallAt1'], run.margins?.scores?.['recallAt1']),
      (baselines.join(', ') || 'on held-out images') + leftOutSuffix(run.leftOutQueries),
    ],
    ...(threshold === null ? [] : [['Threshold', String(threshold.value), 'cosine similarity for a match'] as const]),
    ['Loss', formatNumber(lastLoss), 'in the last steps'],
    [
      'Steps',
      formatNumber(steps, /* significant digits */ 9),
      epochs === null ? '' : counted(Number(epochs.toFixed(1)), 'epoch'),
    ],
    [
      'Images per second',
      formatNumber(speed.imagesPerSecond),
      work.isPartial === true ? 'in the last jobs' : 'over the whole training',
    ],
    ...(work.isPartial === true
      ? []
      : [['Training time', duration(work.trainSeconds), 'with validations and checkpoints'] as const]),
    ['Fraction of peak (MFU)', percent(speed.shareOfLimit), 'of the measured matrix multiplication rate'],
  ];
  const items = entries.map(
    ([name, value, note]) => markup`<div><dt>${name}</dt><dd>${value}</dd><dd class="note">${note}</dd></div>`,
  );
  const highErrorRateText = threshold === null ? null : unfitWarning(threshold);
  const warning = highErrorRateText === null ? null : markup`<p class="card"><strong>${highErrorRateText}</strong></p>`;
  return markup`<dl class="figures">${items.slice(0, NUM_FIGURES)}</dl>${warning}`;
}
