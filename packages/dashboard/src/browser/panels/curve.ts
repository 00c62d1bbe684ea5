import uPlot from 'uplot';
import type { Marker } from '../../feed/messages.ts';
import type { Colours } from '../colours.ts';
import { element, setText } from '../element.ts';
import { drawWhenVisible } from '../draw-when-visible.ts';
import { integer } from '../format.ts';

export interface CurveOptions {
  readonly title: string;
  /** The name of a color in page.css. */
  readonly colour: string;
  readonly colours: Colours;
  readonly format: (value: number) => string;
  /** The limits of the y axis, or null to fit the values. */
  readonly range: readonly [number, number] | null;
  readonly startsAtZero?: boolean;
  /** Draws a dot for each value, for curves with few points. */
  readonly hasPoints?: boolean;
  /** A long run merges neighboring steps into one point. This shades the range from their minimum to their maximum. */
  readonly hasBand?: boolean;
  /** The text to show while there are no values. */
  readonly empty: string;
  /** Announces the value to a screen reader when the cursor is moved with the keys. */
  readonly announce: (text: string) => void;
}

export interface CurveData {
  readonly steps: readonly number[];
  readonly values: readonly number[];
  /** The minimum and maximum of the steps that each point merges. */
  readonly least?: readonly number[];
  readonly most?: readonly number[];
  readonly markers: readonly Marker[];
  /** A labelled horizontal line, such as a baseline. */
  readonly level?: { readonly value: number; readonly name: string };
  /** The limits of the x axis, which all curves share. */
  readonly span: readonly [first: number, last: number];
}

export interface Curve {
  readonly root: HTMLElement;
  show(data: CurveData): void;
  /** Redraws the curve after the theme has changed. */
  repaint(): void;
}

const MARKER_COLOURS: Readonly<Record<Marker['kind'], string>> = { lost: 'bad', joined: 'good', changed: 'muted' };

/** Creates a card with one metric over steps, a cursor for mouse and keys, and markers where the workers changed. */
export function curve(options: CurveOptions): Curve {
  const { title, colour, colours, format, range, hasPoints = false, hasBand = false, announce } = options;
  const valueLabel = element('span', { class: 'now' });
  const stepLabel = element('span', { class: 'at' });
  const container = element('div', { class: 'plot', tabindex: 0, role: 'img' });
  const empty = element('p', { class: 'empty' }, options.empty);
  const caption = element('figcaption', {}, element('h2', {}, title), stepLabel, valueLabel);
  const root = element('figure', { class: 'card curve', 'data-curve': colour }, caption, container, empty);
  let data: CurveData = { steps: [], values: [], markers: [], span: [0, 1] };
  /** The newest data. `data` is what was last drawn. */
  let latest = data;
  let plot: uPlot | null = null;
  let lastValue = NaN;

  const updateReadout = (): void => {
    const index = plot?.cursor.idx ?? data.values.length - 1;
    const isAtCursor = plot?.cursor.idx !== null && plot?.cursor.idx !== undefined;
    setText(valueLabel, isAtCursor ? format(data.values[index] ?? NaN) : format(lastValue));
    const step = data.steps[index];
    setText(stepLabel, isAtCursor && step !== undefined ? `step ${integer(step)}${nearbyMarkerText(step)}` : '');
  };
  const nearbyMarkerText = (step: number): string => {
    const reach = (data.steps.at(-1) ?? 0) / 100;
    const near = data.markers.find((marker) => Math.abs(marker.step - step) <= reach);
    return near === undefined ? '' : ` · ${near.text}`;
  };
  const createPlot = (): uPlot => {
    const paint = colours.of(colour);
    const axis: uPlot.Axis = {
      stroke: () => colours.of('muted'),
      font: '11px Inter, system-ui, sans-serif',
      ticks: { show: false },
      grid: { stroke: () => colours.of('hairline'), width: 1 },
      gap: 6,
    };
    const limits = (_u: uPlot, min: number, max: number): uPlot.Range.MinMax => {
      if (range !== null) return [range[0], range[1]];
      const level = data.level?.value ?? NaN;
      const low = options.startsAtZero === true ? 0 : Math.min(min, Number.isNaN(level) ? min : level);
      const high = Math.max(max, Number.isNaN(level) ? max : level);
      // The padding is 8% of the range. A flat curve gets 10% of its value, or 1 if that is 0.
      const room = 0.08 * (high - low) || Math.abs(high) * 0.1 || 1;
      return [options.startsAtZero === true ? 0 : low - room, high + room];
    };
    return new uPlot(
      {
        ...sizeOf(container),
        // The right padding leaves room for half of the last tick label.
        padding: [10, 20, 0, 0],
        legend: { show: false },
        cursor: {
          y: false,
          points: { size: 7, fill: paint, stroke: () => colours.of('card') },
          drag: { setScale: false },
        },
        scales: { x: { time: false, range: () => [...data.span] }, y: { range: limits } },
        axes: [
          { ...axis, grid: { show: false }, size: 26, space: 70, values: (_u, ticks) => ticks.map(integer) },
          { ...axis, size: 46, space: 34, values: (_u, ticks) => ticks.map(shortTick) },
        ],
        // Series 0 is the x axis. With a band, series 1 and 2 are its upper and lower edge.
        series: [
          {},
          ...(hasBand ? [BAND_EDGE, BAND_EDGE] : []),
          {
            stroke: () => colours.of(colour),
            width: 1.75,
            points: { show: hasPoints, size: 6, fill: () => colours.of('card'), stroke: () => colours.of(colour) },
            fill: (u: uPlot) => fading(u, colours.of(colour)),
          },
        ],
        bands: hasBand ? [{ series: [1, 2], fill: () => withAlpha(colours.of(colour), 0.22) }] : [],
        hooks: { draw: [drawMarkers], setCursor: [() => updateReadout()] },
      },
      columnsOf(data, hasBand),
      container,
    );
  };
  /** Returns whether the new data would move nothing by a whole pixel, as is usual for one more step of a long run. */
  const looksUnchanged = ({ scales, width }: uPlot, next: CurveData): boolean => {
    const { markers, level, span, steps, values } = next;
    if (markers !== data.markers || level?.value !== data.level?.value) return false;
    const [step = NaN, value = NaN, drawnStep = NaN] = [steps.at(-1), values.at(-1), data.steps.at(-1)];
    const { x, y } = scales as Readonly<Record<'x' | 'y', { readonly min: number; readonly max: number }>>;
    const isWithinPixel = (a: number, b: number): boolean => Math.abs(a - b) < (x.max - x.min) / width;
    if (!isWithinPixel(span[0], data.span[0]) || !isWithinPixel(span[1], data.span[1])) return false;
    if (hasPoints) return steps.length === data.steps.length && step === drawnStep && value === data.values.at(-1);
    return isWithinPixel(step, drawnStep) && value >= y.min && value <= y.max;
  };
  const drawMarkers = (u: uPlot): void => {
    const { ctx } = u;
    const { left, top, width, height } = u.bbox;
    ctx.save();
    ctx.beginPath();
    ctx.rect(left, top - 6 * devicePixelRatio, width, height + 6 * devicePixelRatio);
    ctx.clip();
    ctx.lineWidth = devicePixelRatio;
    ctx.setLineDash([3 * devicePixelRatio, 3 * devicePixelRatio]);
    for (const { step, kind } of data.markers) {
      const x = Math.round(u.valToPos(step, 'x', true)) + 0.5;
      const tint = colours.of(MARKER_COLOURS[kind]);
      ctx.strokeStyle = tint;
      ctx.beginPath();
      ctx.moveTo(x, top);
      ctx.lineTo(x, top + height);
      ctx.stroke();
      ctx.fillStyle = tint;
      const size = 3.5 * devicePixelRatio;
      ctx.beginPath();
      ctx.moveTo(x, top - size);
      ctx.lineTo(x + size, top);
      ctx.lineTo(x, top + size);
      ctx.lineTo(x - size, top);
      ctx.fill();
    }
    if (data.level !== undefined) {
      const y = Math.round(u.valToPos(data.level.value, 'y', true)) + 0.5;
      ctx.strokeStyle = colours.of('muted');
      ctx.beginPath();
      ctx.moveTo(left, y);
      ctx.lineTo(left + width, y);
      ctx.stroke();
      ctx.setLineDash([]);
      ctx.fillStyle = colours.of('muted');
      ctx.font = `${11 * devicePixelRatio}px Inter, system-ui, sans-serif`;
      ctx.textAlign = 'right';
      ctx.textBaseline = 'bottom';
      ctx.fillText(data.level.name, left + width - 4 * devicePixelRatio, y - 3 * devicePixelRatio);
    }
    ctx.restore();
  };
  new ResizeObserver(() => {
    const size = sizeOf(container);
    if (plot === null || container.clientWidth === 0) return;
    if (plot.width !== size.width || plot.height !== size.height) plot.setSize(size);
  }).observe(container);
  container.addEventListener('keydown', (event) => {
    const last = data.steps.length - 1;
    if (plot === null || last < 0) return;
    const from = plot.cursor.idx ?? last;
    const stride = Math.max(1, Math.round(last / 50));
    // `next` is the cursor's new index, null to hide the cursor, or undefined for any other key.
    const next = { ArrowLeft: from - stride, ArrowRight: from + stride, Home: 0, End: last, Escape: null }[event.key];
    if (next === undefined) return;
    event.preventDefault();
    // A position outside the plot hides the cursor.
    if (next === null) return plot.setCursor({ left: -10, top: -10 });
    const index = Math.min(last, Math.max(0, next));
    plot.setCursor({ left: plot.valToPos(data.steps[index] as number, 'x'), top: 10 });
    updateReadout();
    announce(`${title}: ${format(data.values[index] ?? NaN)} at step ${data.steps[index]}`);
  });
  const draw = drawWhenVisible(container, () => {
    data = copied(latest);
    if (plot === null) plot = createPlot();
    else plot.setData(columnsOf(data, hasBand));
  });
  return {
    root,
    show(next) {
      const isEmpty = next.steps.length === 0;
      root.classList.toggle('is-empty', isEmpty);
      if (isEmpty) return;
      lastValue = next.values.at(-1) ?? NaN;
      latest = next;
      if (plot === null || !looksUnchanged(plot, next)) {
        container.setAttribute(
          'aria-label',
          `${title} over ${integer(next.steps.at(-1) ?? 0)} steps: first ${format(next.values[0] ?? NaN)}, now ${format(lastValue)}. Arrow keys read other steps.`,
        );
        draw();
      }
      updateReadout();
    },
    repaint() {
      plot?.destroy();
      plot = data.steps.length === 0 ? null : createPlot();
    },
  };
}

/** Copies the arrays, because the series keeps growing after it was drawn. */
function copied(data: CurveData): CurveData {
  const { steps, values, least = [], most = [] } = data;
  return { ...data, steps: [...steps], values: [...values], least: [...least], most: [...most] };
}

/** An invisible series that bounds the shaded band. */
const BAND_EDGE: uPlot.Series = { width: 0, stroke: 'transparent', points: { show: false } };

function sizeOf({ clientWidth, clientHeight }: HTMLElement): { width: number; height: number } {
  return { width: Math.max(120, clientWidth), height: Math.max(120, clientHeight) };
}

function columnsOf({ steps, values, least = [], most = [] }: CurveData, hasBand: boolean): uPlot.AlignedData {
  return (hasBand ? [steps, most, least, values] : [steps, values]) as unknown as uPlot.AlignedData;
}

/** Returns the fill under the line, which fades toward the axis. */
function fading(u: uPlot, colour: string): CanvasGradient {
  const { top, height } = u.bbox;
  const gradient = u.ctx.createLinearGradient(0, top, 0, top + height);
  gradient.addColorStop(0, withAlpha(colour, 0.16));
  gradient.addColorStop(1, withAlpha(colour, 0));
  return gradient;
}

/** Adds an opacity to a `#rrggbb` color. */
export function withAlpha(colour: string, alpha: number): string {
  return `${colour}${Math.round(255 * alpha)
    .toString(16)
    .padStart(2, '0')}`;
}

function shortTick(tick: number): string {
  const size = Math.abs(tick);
  if (size >= 1e6) return `${Number((tick / 1e6).toPrecision(3))}M`;
  if (size >= 1e4) return `${Number((tick / 1e3).toPrecision(3))}k`;
  return String(Number(tick.toPrecision(4)));
}
