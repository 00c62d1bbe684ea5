import { counted } from '@circlet/common/format';
import { type Colour, type Line, type LineChart, lineChart, markup, svgFile } from '@circlet/report/internal';
import type { Comparison } from './compare.ts';
import type { Curves } from './curves.ts';
import { meanOf } from './difference.ts';

/** The loss of single batches is noisy, so the steps are averaged into this many points. */
const LOSS_POINTS = 40;

/** The curves' colours are those of Okabe and Ito, which colour-blind readers can tell apart. */
const COLOURS: Partial<Record<Colour, string>> = {
  card: '#ffffff',
  ink: '#1f2328',
  muted: '#59636e',
  hairline: '#e6e8eb',
  line: '#a0a7b0',
  loss: '#0072b2',
  speed: '#d55e00',
  warn: '#d55e00',
};
const palette = (name: Colour): string => COLOURS[name] ?? '#000000';

type Points = Pick<Line, 'x' | 'y'>;

/** Draws the training loss and the held-out Recall@1 of all runs one above the other, as an SVG file. */
export function convergencePicture({ workers, ddp, circlet, elastic }: Comparison, title: string): string {
  const markers = elastic.resizes.map(({ step, workers: size }) => ({
    step,
    text: `${size} workers train from step ${step}`,
    label: size < workers ? '' : 'a worker was killed, and is back',
  }));
  const chart = (label: string, pointsOf: (curves: Curves) => Points): LineChart => ({
    x: { label: 'Step', domain: [0, elastic.losses.length] },
    y: { label },
    markers,
    lines: [
      seedLine(`DDP, ${workers} ranks`, 'line', ddp.map(pointsOf)),
      seedLine(`Circlet, ${workers} workers`, 'loss', circlet.map(pointsOf)),
      { name: 'Circlet, one killed', colour: 'speed', dash: '6 3', ...pointsOf(elastic) },
    ],
  });
  const summary = 'The training loss and the held-out Recall@1 of Circlet and of PyTorch, over the training steps.';
  const loss = lineChart(chart('Training loss', lossPoints), palette);
  const recall = lineChart(chart('Recall@1 on held-out classes', recallPoints), palette);
  const content = markup`${loss.content}<g transform="translate(0 ${loss.height})">${recall.content}</g>`;
  const draw = () => ({ width: loss.width, height: loss.height + recall.height, content });
  return svgFile({ name: 'convergence', title, summary, draw }, palette);
}

/** Draws the mean of a trainer's seeds, within a band from their lowest to their highest value. */
function seedLine(trainer: string, colour: Colour, seeds: readonly Points[]): Line {
  const x = seeds[0]?.x ?? [];
  const across = (reduce: (values: number[]) => number): number[] =>
    x.map((_, at) => reduce(seeds.map(({ y }) => y[at] ?? NaN)));
  const band = { low: across((values) => Math.min(...values)), high: across((values) => Math.max(...values)) };
  return { name: `${trainer}, ${counted(seeds.length, 'seed')}`, colour, x, y: across(meanOf), bands: [band] };
}

function lossPoints({ losses }: Curves): Points {
  const stride = Math.ceil(losses.length / LOSS_POINTS);
  const starts = Array.from({ length: Math.ceil(losses.length / stride) }, (_, index) => index * stride);
  const windows = starts.map((start) => losses.slice(start, start + stride));
  return {
    x: windows.map(({ length }, index) => index * stride + (length + 1) / 2),
    y: windows.map((window) => meanOf(window)),
  };
}

function recallPoints({ recalls }: Curves): Points {
  return { x: recalls.map(({ step }) => step), y: recalls.map(({ recallAt1 }) => recallAt1) };
}
