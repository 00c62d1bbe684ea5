import { lineChart, type Line } from '../chart/line-chart.ts';
import type { Picture } from '../chart/picture.ts';
import { figure, score } from '../numbers.ts';
import { SERIES_STYLES } from '../palette.ts';
import type { Sweep, SweepLine } from './figure-facts.ts';

const LABELS = {
  gamma: { name: 'robustness-gamma', title: 'Recall@1 over the scale γ', label: 'γ', scale: 'log' },
  margin: { name: 'robustness-margin', title: 'Recall@1 over the margin m', label: 'm', scale: 'linear' },
} as const;

/** Plots the Circle loss paper's Fig. 3: Recall@1 over the scale γ and the margin m. Empty sweeps are left out. */
export function robustnessPictures(sweeps: readonly Sweep[]): readonly Picture[] {
  return sweeps.flatMap((sweep) => {
    const lines = sweep.lines.filter(({ points }) => points.length > 0);
    return lines.length === 0 ? [] : [pictureOf({ ...sweep, lines })];
  });
}

function pictureOf({ parameter, lines, rawPixels }: Sweep): Picture {
  const { name, title, label, scale } = LABELS[parameter];
  const drawn = lines.map(({ name: loss, points }, index): Line => {
    const style = SERIES_STYLES[index % SERIES_STYLES.length];
    return {
      ...{ name: loss, colour: style?.colour ?? 'loss', dash: style?.dash ?? '' },
      x: points.map(({ value }) => value),
      y: points.map(({ recallAt1 }) => recallAt1),
      hasDots: true,
    };
  });
  const levels =
    rawPixels === null ? [] : [{ y: rawPixels, text: `raw pixels ${score(rawPixels)}`, colour: 'muted' as const }];
  const x = { label, scale, ticks: [...new Set(drawn.flatMap((line) => line.x))] };
  const y = { label: 'Recall@1 on held-out classes', domain: [0, roundedUp(drawn, rawPixels)] as const };
  const summary = `${lines.map((line) => rangeOf(line, label)).join('; ')}.`;
  return { name, title, summary, draw: (palette) => lineChart({ x, y, lines: drawn, levels }, palette) };
}

/** Describes a line's range, such as `Circle from 0.412 (γ 1,024) to 0.534 (γ 80)`. */
function rangeOf({ name, points }: SweepLine, label: string): string {
  const sorted = points.toSorted((a, b) => a.recallAt1 - b.recallAt1);
  const [lowest, highest] = [sorted[0], sorted.at(-1)];
  const describe = (point: typeof lowest): string => `${score(point?.recallAt1)} (${label} ${figure(point?.value)})`;
  return lowest === highest
    ? `${name} ${describe(lowest)}`
    : `${name} from ${describe(lowest)} to ${describe(highest)}`;
}

function roundedUp(lines: readonly Line[], rawPixels: number | null): number {
  const highest = Math.max(rawPixels ?? 0, ...lines.flatMap(({ y }) => y.filter(Number.isFinite)));
  return Math.min(1, Math.ceil(10 * highest + 0.5) / 10);
}
