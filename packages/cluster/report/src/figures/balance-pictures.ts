import { lineChart, type Line } from '../chart/line-chart.ts';
import type { Picture } from '../chart/picture.ts';
import { score } from '../numbers.ts';
import { SERIES_STYLES } from '../palette.ts';
import type { BalancePanel, BalanceRun } from './figure-facts.ts';

const LABELS = {
  class: { name: 'similarities-class', title: 's_p and s_n over training, to class weights' },
  pair: { name: 'similarities-pair', title: 's_p and s_n over training, between images' },
} as const;

/**
 * Plots Fig. 4 of the Circle loss paper: the mean positive (s_p, solid) and negative (s_n, dashed) cosine over
 * training. Losses that compare images with class weights get one plot, and those that compare pairs get another.
 */
export function balancePictures(panels: readonly BalancePanel[]): readonly Picture[] {
  return panels.flatMap(({ level, runs }) => {
    const plotted = runs.filter(({ meanPositive }) => meanPositive.some(Number.isFinite));
    return plotted.length === 0 ? [] : [pictureOf(level, plotted)];
  });
}

function pictureOf(level: BalancePanel['level'], runs: readonly BalanceRun[]): Picture {
  const lines = runs.flatMap((run, index): Line[] => {
    // Only the four colors of the series are used, because dashes mark s_n here.
    const colour = SERIES_STYLES[index % 4]?.colour ?? 'loss';
    return [
      { name: `${run.name}: s_p`, colour, x: run.step, y: run.meanPositive },
      { name: `${run.name}: s_n`, colour, dash: '4 3', x: run.step, y: run.meanNegative },
    ];
  });
  const descriptions = runs.map((run) => {
    const { meanPositive, meanNegative } = endOf(run);
    return `${run.name} s_p ${score(meanPositive)}, s_n ${score(meanNegative)}`;
  });
  return {
    ...LABELS[level],
    summary: `Over the last steps ${descriptions.join('; ')}.`,
    draw: (palette) => lineChart({ x: { label: 'step' }, y: { label: 'mean cosine of a batch' }, lines }, palette),
  };
}

/** Averages a run's s_p and s_n over the last tenth of its steps, because a single batch is noisy. */
export function endOf({ meanPositive, meanNegative }: BalanceRun): { meanPositive: number; meanNegative: number } {
  const from = Math.min(meanPositive.length - 1, Math.floor(0.9 * meanPositive.length));
  const mean = (values: readonly number[]): number => {
    const last = values.slice(Math.max(0, from)).filter(Number.isFinite);
    return last.length === 0 ? NaN : last.reduce((sum, value) => sum + value, 0) / last.length;
  };
  return { meanPositive: mean(meanPositive), meanNegative: mean(meanNegative) };
}
