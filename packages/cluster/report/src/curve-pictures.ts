import { counted } from '@circlet/common/format';
import type { AxisOptions } from './chart/axes.ts';
import { lineChart, type Line, type LineChart } from './chart/line-chart.ts';
import type { Picture } from './chart/picture.ts';
import { figure as formatNumber, score as formatScore } from './numbers.ts';
import { SERIES_STYLES, type Colour } from './palette.ts';
import { rawPixelsOf as distinctBaselines } from './raw-pixels.ts';
import type { QuantileColumn, RunFacts, StepColumn } from './run-facts.ts';

/** Plots the training curves of one run, or of several on the same axes. A curve without values is left out. */
export function curvePictures(runs: readonly RunFacts[]): readonly Picture[] {
  const isSingleRun = runs.length === 1;
  return [
    ...stepCurve(runs, {
      name: 'loss',
      title: 'Loss',
      column: 'loss',
      colour: 'loss',
      band: ['lossLeast', 'lossMost'],
    }),
    ...recallCurve(runs),
    ...stepCurve(runs, {
      name: 'speed',
      title: 'Images per second, without pauses',
      column: 'imagesPerSecond',
      colour: 'speed',
    }),
    ...stepCurve(runs, { name: 'learning-rate', title: 'Learning rate', column: 'learningRate', colour: 'rate' }),
    ...stepCurve(runs, {
      name: 'gradient-norm',
      title: 'Gradient norm',
      column: 'gradientNorm',
      colour: 'speed',
      scale: 'log',
    }),
    ...(isSingleRun ? runs.flatMap(similarities) : similarityGaps(runs)),
  ];
}

interface StepCurve {
  readonly name: string;
  readonly title: string;
  readonly column: StepColumn;
  /** The line's color if only one run is shown. Palette colors are named after their main use, such as `loss`. */
  readonly colour: Colour;
  readonly scale?: 'log';
  /** The columns that bound the shaded band. */
  readonly band?: readonly [StepColumn, StepColumn];
}

function stepCurve(runs: readonly RunFacts[], { name, title, column, colour, scale, band }: StepCurve): Picture[] {
  const lines = runs.map((run, index) => {
    const { steps } = run.curves;
    const bands = runs.length > 1 || band === undefined ? [] : [{ low: steps[band[0]], high: steps[band[1]] }];
    return { ...styleOf(run, index, runs, colour), x: steps.step, y: steps[column], bands };
  });
  const y = { label: title.toLowerCase(), ...(scale === undefined ? {} : { scale }) };
  return pictureOf(name, title, { x: stepAxis(runs), y, lines, markers: markersOf(runs) }, formatNumber);
}

function recallCurve(runs: readonly RunFacts[]): Picture[] {
  const lines = runs.map((run, index) => {
    const { step, recallAt1 } = run.curves.validations;
    return { ...styleOf(run, index, runs, 'recall'), x: step, y: recallAt1 };
  });
  // Horizontal lines show the baseline that uses raw pixels as embeddings. It is scored on the held-out images only.
  const isOfHeldOut = runs.every(({ curves }) => curves.hasValidationClasses !== true);
  const baselines = runs.map(({ name, rawPixels }) => ({ name, rawPixels: rawPixels?.['recallAt1'] ?? null }));
  const baselineLines = distinctBaselines(isOfHeldOut ? baselines : []).map(({ name, scores: y }) => {
    return { y, text: `${name} ${formatScore(y)}`, colour: 'muted' as const };
  });
  const y = { label: `${isOfHeldOut ? 'Held-out' : 'Validation'} Recall@1`, domain: [0, 1] as const };
  return pictureOf(
    'recall',
    y.label,
    { x: stepAxis(runs), y, lines, levels: baselineLines, markers: markersOf(runs) },
    formatScore,
  );
}

/** Returns the step axis that all curves share, from just before the earliest step of any run to the latest. */
function stepAxis(runs: readonly RunFacts[]): AxisOptions {
  const steps = runs.flatMap(({ curves }) => [...curves.steps.step, ...curves.validations.step]);
  const minStep = steps.reduce((a, b) => Math.min(a, b), Infinity);
  const maxStep = steps.reduce((a, b) => Math.max(a, b), 1);
  // Each point of a curve covers `stride` steps.
  const stride = Math.max(1, ...runs.map(({ curves }) => curves.stride));
  return { label: 'step', domain: [Math.max(0, Math.min(minStep, maxStep) - stride), maxStep] };
}

/** Plots the mean same-class (s_p) and different-class (s_n) cosine, with bands for the middle 50% and 90% of pairs. */
function similarities(run: RunFacts): Picture[] {
  const { steps } = run.curves;
  const lines = (['positive', 'negative'] as const).map((kind): Line => {
    const quantile = (level: 5 | 25 | 50 | 75 | 95): readonly number[] =>
      steps[`${kind}${level}` satisfies QuantileColumn];
    const mean = steps[kind === 'positive' ? 'meanPositive' : 'meanNegative'];
    return {
      name: kind === 'positive' ? 's_p: same class' : 's_n: other classes',
      colour: kind === 'positive' ? 'recall' : 'loss',
      x: steps.step,
      y: mean,
      bands: [
        { low: quantile(5), high: quantile(95) },
        { low: quantile(25), high: quantile(75) },
      ],
    };
  });
  const y = { label: 'cosine: mean, middle 50 % and 90 %' };
  const chart = { x: stepAxis([run]), y, lines, markers: run.history.markers };
  return pictureOf('similarities', 'Pair similarities during training', chart, formatScore);
}

/** Plots the gap between the mean s_p and s_n for each of several runs. */
function similarityGaps(runs: readonly RunFacts[]): Picture[] {
  const lines = runs.map((run, index) => {
    const { step, meanPositive, meanNegative } = run.curves.steps;
    const y = meanPositive.map((value, row) => value - (meanNegative[row] ?? NaN));
    return { ...styleOf(run, index, runs, 'recall'), x: step, y };
  });
  const chart = { x: stepAxis(runs), y: { label: 'difference of cosines' }, lines };
  return pictureOf('similarities', 'Mean s_p minus mean s_n', chart, formatScore);
}

/** Returns a figure whose caption gives each line's first and last value, or none if no line has a finite value. */
function pictureOf(name: string, title: string, chart: LineChart, format: (value: number) => string): Picture[] {
  const plotted = chart.lines.filter(({ y }) => y.some(Number.isFinite));
  if (plotted.length === 0) return [];
  const descriptions = plotted.map((entry) => {
    const finite = entry.y
      .map((value, index) => ({ value, step: entry.x[index] ?? 0 }))
      .filter((row) => Number.isFinite(row.value));
    const [first, last] = [finite[0], finite.at(-1)];
    const ends =
      first === last
        ? `${format(last?.value ?? NaN)} at step ${last?.step ?? 0}`
        : `from ${format(first?.value ?? NaN)} at step ${first?.step ?? 0} to ${format(last?.value ?? NaN)} at step ${last?.step ?? 0}`;
    return plotted.length === 1 ? ends : `${entry.name} ${ends}`;
  });
  const numMarkers = chart.markers?.length ?? 0;
  const marked = numMarkers === 0 ? '' : ` Dotted lines mark ${counted(numMarkers, 'change')} of workers.`;
  const text = `${descriptions.join('; ')}.${marked}`;
  // The caption is capitalized, unless it starts with a symbol such as s_p.
  const summary = text.startsWith('s_') ? text : text.charAt(0).toUpperCase() + text.slice(1);
  return [{ name, title, summary, draw: (palette) => lineChart({ ...chart, lines: plotted }, palette) }];
}

function styleOf(run: RunFacts, index: number, runs: readonly RunFacts[], soloColour: Colour): Omit<Line, 'x' | 'y'> {
  const style = SERIES_STYLES[index % SERIES_STYLES.length] ?? { colour: soloColour, dash: '' };
  return { name: run.name, ...(runs.length === 1 ? { colour: soloColour, dash: '' } : style) };
}

function markersOf(runs: readonly RunFacts[]): RunFacts['history']['markers'] {
  return runs.length === 1 ? (runs[0]?.history.markers ?? []) : [];
}
