import type { Boundary, PairDensity } from '../../feed/messages.ts';
import type { Colours } from '../colours.ts';
import { byId, element, setAttribute, setText } from '../element.ts';
import { drawWhenVisible } from '../draw-when-visible.ts';
import type { PageState } from '../page-state.ts';
import { minus, score, integer } from '../format.ts';
import { canvasIn } from './canvas.ts';
import { withAlpha } from './curve-plot.ts';

const COLOR_STOPS = ['density-0', 'density-1', 'density-2', 'density-3', 'density-4'];
/** A frame is the histogram of one step, which a slider selects. It fades into the next over this time. */
const FADE_MS = 450;
/** The path of the mean similarities over the run is subsampled to no fewer than this many points. */
const PATH_POINTS = 160;
/** These margins hold the axes. page.css repeats them. */
const MARGIN = { left: 40, right: 12, top: 12, bottom: 38 };

/** The mean similarities of a run's steps, in order. */
type Path = readonly (readonly [negative: number, positive: number])[];

/**
 * Plots the density of a batch's pairs of negative and positive similarity (s_n, s_p) over Circle loss's decision
 * boundary. The loss pulls pairs toward (0, 1), and pairs inside the arc are already well separated.
 */
export function circle(colours: Colours): { show(page: PageState): void; repaint(): void } {
  const picture = element('div', { class: 'square', role: 'img' });
  const label = 'Step shown in the similarity plot';
  const slider = element('input', { type: 'range', min: 0, max: 0, value: 0, 'aria-label': label });
  const from = element('span', {}, '');
  const to = element('span', {}, '');
  const scrub = element('div', { class: 'scrub' }, from, slider, to);
  const pairTypeText = element('span');
  const [positiveText, negativeText] = [element('span'), element('span')];
  const caption = element('p', { class: 'aside' }, pairTypeText, symbol('p'), positiveText, symbol('n'), negativeText);
  const empty = element('p', { class: 'empty' }, 'No pairs have been sampled yet.');
  byId('circle').append(caption, picture, scrub, empty);
  const previousLayer = element('canvas', { class: 'density' });
  const currentLayer = element('canvas', { class: 'density' });
  picture.append(previousLayer, currentLayer);
  const canvas = canvasIn(picture, () => draw());
  const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)');

  let frames: readonly PairDensity[] = [];
  let boundary: Boundary | null = null;
  let path: Path = [];
  let followsLatest = true;
  let paintedFrame: PairDensity | null = null;

  const selectedFrame = (): PairDensity | undefined => frames[followsLatest ? frames.length - 1 : Number(slider.value)];
  /** Paints the selected frame and fades it in over the previous one. */
  const showSelectedFrame = (): void => {
    const next = selectedFrame();
    if (next === undefined || next === paintedFrame) return;
    setText(to, `step ${integer(next.step)}`);
    setAttribute(slider, 'aria-valuetext', `step ${next.step}`);
    if (paintedFrame !== null && !reducedMotion.matches) {
      paintDensity(previousLayer, paintedFrame, colours);
      currentLayer.animate({ opacity: [0, 1] }, { duration: FADE_MS, easing: 'ease-out' });
    }
    paintDensity(currentLayer, next, colours);
    paintedFrame = next;
  };
  slider.addEventListener('input', () => {
    followsLatest = Number(slider.value) === frames.length - 1;
    showSelectedFrame();
  });

  const draw = (): void => {
    const { context, width, height } = canvas.clear();
    const side = Math.min(width - MARGIN.left - MARGIN.right, height - MARGIN.top - MARGIN.bottom);
    const { least: minimum = -0.5 } = paintedFrame ?? {};
    if (side > 0) drawOverlay(context, colours, { side, minimum, boundary, path });
  };
  const redraw = drawWhenVisible(picture, () => {
    showSelectedFrame();
    draw();
  });
  return {
    show({ live, densities, steps }) {
      if (live === null) return;
      frames = densities;
      boundary = live.boundary;
      const hasFrames = frames.length > 0;
      for (const part of [picture, scrub, caption]) part.hidden = !hasFrames;
      empty.hidden = hasFrames;
      if (!hasFrames) return;
      slider.max = String(frames.length - 1);
      if (followsLatest) slider.value = slider.max;
      setText(from, `step ${integer(frames[0]?.step ?? 0)}`);
      path = pathOfMeans(steps);
      const [negative = NaN, positive = NaN] = path.at(-1) ?? [];
      const between = selectedFrame()?.between === 'classes' ? 'images and class weights' : 'images';
      setText(pairTypeText, `Pairs of ${between}: `);
      setText(positiveText, ` ${score(positive)}, `);
      const remark = boundary === null ? ' This loss has no decision boundary.' : '';
      setText(negativeText, ` ${score(negative)} on average.${remark}`);
      picture.setAttribute(
        'aria-label',
        `Density of similarity pairs of step ${selectedFrame()?.step ?? 0}. Mean similarity of positive pairs ${score(positive)}, of negative pairs ${score(negative)}; the target is 1 and 0.${boundary === null ? '' : ` The decision boundary is a circle of radius ${score(boundary.radius)} around the target.`}`,
      );
      redraw();
    },
    repaint() {
      if (paintedFrame !== null) paintDensity(currentLayer, paintedFrame, colours);
      draw();
    },
  };
}

function pathOfMeans(steps: PageState['steps']): Path {
  const [positives, negatives] = [steps.column('meanPositive'), steps.column('meanNegative')];
  const stride = Math.max(1, Math.floor(positives.length / PATH_POINTS));
  return positives.flatMap((positive, index) =>
    index % stride === 0 || index === positives.length - 1 ? [[negatives[index] as number, positive] as const] : [],
  );
}

/** Returns the paper's symbol s with a subscript. */
function symbol(index: string): HTMLElement {
  return element('i', {}, 's', element('sub', {}, index));
}

type Scale = (value: number) => number;

/** Decodes a frame and smooths it with a 1–2–1 kernel, because a batch has too few positives to show their density. */
function cellsOf({ cells, bins }: PairDensity): Float32Array {
  // `cells` is a [bins, bins] grid of bytes in base64, with s_p by row and s_n by column.
  const raw = Float32Array.from(atob(cells), (character) => character.charCodeAt(0) / 255);
  return smooth(smooth(raw, bins, 1), bins, bins);
}

/** Smooths a square grid along its rows if `stride` is 1, and along its columns if it is `bins`. */
function smooth(cells: Float32Array, bins: number, stride: number): Float32Array {
  return cells.map((value, index) => {
    const position = Math.floor(index / stride) % bins;
    const before = position === 0 ? value : (cells[index - stride] as number);
    const after = position === bins - 1 ? value : (cells[index + stride] as number);
    return (before + 2 * value + after) / 4;
  });
}

/** Paints one pixel for each cell, which CSS then scales up smoothly. The bottom row has the smallest s_p. */
function paintDensity(canvas: HTMLCanvasElement, frame: PairDensity, colours: Colours): void {
  const { bins } = frame;
  canvas.width = canvas.height = bins;
  const context = canvas.getContext('2d') as CanvasRenderingContext2D;
  const image = context.createImageData(bins, bins);
  const stops = COLOR_STOPS.map((name) => rgbOf(colours.of(name)));
  cellsOf(frame).forEach((value, index) => {
    const position = value * (stops.length - 1);
    const low = Math.min(stops.length - 2, Math.floor(position));
    const fraction = position - low;
    const rowFromTop = bins - 1 - Math.floor(index / bins);
    const rgbaOffset = 4 * (rowFromTop * bins + (index % bins));
    const [a, b] = [stops[low] as number[], stops[low + 1] as number[]];
    for (let channel = 0; channel < 3; channel++) {
      image.data[rgbaOffset + channel] = (a[channel] as number) * (1 - fraction) + (b[channel] as number) * fraction;
    }
    image.data[rgbaOffset + 3] = 255;
  });
  context.putImageData(image, 0, 0);
}

function rgbOf(colour: string): number[] {
  return [1, 3, 5].map((at) => Number.parseInt(colour.slice(at, at + 2), 16));
}

/** Draws everything on top of the density, in a square of `side` pixels whose axes run from `minimum` to 1. */
function drawOverlay(
  context: CanvasRenderingContext2D,
  colours: Colours,
  { side, minimum, boundary, path }: { side: number; minimum: number; boundary: Boundary | null; path: Path },
): void {
  const x = (negative: number): number => MARGIN.left + (side * (negative - minimum)) / (1 - minimum);
  const y = (positive: number): number => MARGIN.top + side - (side * (positive - minimum)) / (1 - minimum);
  context.save();
  context.beginPath();
  context.roundRect(x(minimum), y(1), side, side, 6);
  context.clip();
  drawAxes(context, colours, x, y, minimum);
  if (boundary !== null) drawBoundary(context, colours, x, y, boundary);
  drawPath(context, colours, x, y, path);
  context.restore();
  drawLabels(context, colours, x, y, minimum);
  drawTarget(context, colours, x(0), y(1));
}

function drawAxes(context: CanvasRenderingContext2D, colours: Colours, x: Scale, y: Scale, minimum: number): void {
  context.strokeStyle = withAlpha(colours.of('muted'), 0.35);
  context.lineWidth = 1;
  context.beginPath();
  context.moveTo(x(0), y(minimum));
  context.lineTo(x(0), y(1));
  context.moveTo(x(minimum), y(0));
  context.lineTo(x(1), y(0));
  context.stroke();
}

function drawBoundary(context: CanvasRenderingContext2D, colours: Colours, x: Scale, y: Scale, arc: Boundary): void {
  const radius = x(arc.radius) - x(0);
  context.beginPath();
  context.arc(x(arc.centreNegative), y(arc.centrePositive), radius, 0, 2 * Math.PI);
  context.fillStyle = withAlpha(colours.of('loss'), 0.07);
  context.fill();
  context.lineWidth = 2.5;
  context.strokeStyle = colours.of('card');
  context.stroke();
  context.lineWidth = 1.5;
  context.strokeStyle = colours.of('loss');
  context.setLineDash([6, 4]);
  context.stroke();
  context.setLineDash([]);
}

/** Draws the trajectory of the mean (s_n, s_p) from the first step to the last. */
function drawPath(context: CanvasRenderingContext2D, colours: Colours, x: Scale, y: Scale, path: Path): void {
  const last = path.at(-1);
  if (last === undefined) return;
  context.lineJoin = 'round';
  context.lineCap = 'round';
  const halo = { width: 4, colour: withAlpha(colours.of('card'), 0.75) };
  const line = { width: 1.75, colour: colours.of('ink') };
  for (const { width, colour } of [halo, line]) {
    context.beginPath();
    path.forEach(([negative, positive]) => context.lineTo(x(negative), y(positive)));
    context.lineWidth = width;
    context.strokeStyle = colour;
    context.stroke();
  }
  context.beginPath();
  context.arc(x(last[0]), y(last[1]), 5, 0, 2 * Math.PI);
  context.fillStyle = colours.of('ink');
  context.fill();
  context.lineWidth = 2;
  context.strokeStyle = colours.of('card');
  context.stroke();
}

function drawTarget(context: CanvasRenderingContext2D, colours: Colours, x: number, y: number): void {
  context.strokeStyle = colours.of('loss');
  context.fillStyle = colours.of('loss');
  context.lineWidth = 1.5;
  context.beginPath();
  context.arc(x, y, 6.5, 0, 2 * Math.PI);
  context.stroke();
  context.beginPath();
  context.arc(x, y, 2.5, 0, 2 * Math.PI);
  context.fill();
}

/** Draws the tick labels and the axis titles, s_n and s_p, of the similarity plot. */
function drawLabels(context: CanvasRenderingContext2D, colours: Colours, x: Scale, y: Scale, minimum: number): void {
  const font = 'Inter, system-ui, sans-serif';
  context.fillStyle = colours.of('muted');
  context.font = `11px ${font}`;
  for (const at of [-0.5, 0, 0.5, 1].filter((value) => value >= minimum)) {
    context.textAlign = 'center';
    context.textBaseline = 'top';
    context.fillText(minus(at), x(at), y(minimum) + 6);
    context.textAlign = 'right';
    context.textBaseline = 'middle';
    context.fillText(minus(at), x(minimum) - 6, y(at));
  }
  context.fillStyle = colours.of('ink');
  context.font = `italic 12px ${font}`;
  context.textAlign = 'center';
  context.textBaseline = 'top';
  context.fillText('s', x((1 + minimum) / 2) - 3, y(minimum) + 20);
  context.font = `9px ${font}`;
  context.fillText('n', x((1 + minimum) / 2) + 4, y(minimum) + 25);
  context.font = `italic 12px ${font}`;
  context.textBaseline = 'middle';
  context.fillText('s', x(minimum) - 30, y((1 + minimum) / 2) - 2);
  context.font = `9px ${font}`;
  context.fillText('p', x(minimum) - 23, y((1 + minimum) / 2) + 3);
}
