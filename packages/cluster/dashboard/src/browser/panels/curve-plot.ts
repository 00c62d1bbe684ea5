import uPlot from 'uplot';
import type { Marker } from '../../feed/messages.ts';
import type { Colours } from '../colours.ts';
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

const MARKER_COLOURS: Readonly<Record<Marker['kind'], string>> = { lost: 'bad', joined: 'good', changed: 'muted' };

/** Creates the chart of one metric over steps. `getData` returns what to draw, and is called at every redraw. */
export function createPlot(
  container: HTMLElement,
  options: CurveOptions,
  getData: () => CurveData,
  onCursor: () => void,
): uPlot {
  const { colour, colours, hasPoints = false, hasBand = false } = options;
  const cursorColour = colours.of(colour);
  const axis: uPlot.Axis = {
    stroke: () => colours.of('muted'),
    font: '11px Inter, system-ui, sans-serif',
    ticks: { show: false },
    grid: { stroke: () => colours.of('hairline'), width: 1 },
    gap: 6,
  };
  return new uPlot(
    {
      ...sizeOf(container),
      // The right padding leaves room for half of the last tick label.
      padding: [10, 20, 0, 0],
      legend: { show: false },
      cursor: {
        y: false,
        points: { size: 7, fill: cursorColour, stroke: () => colours.of('card') },
        drag: { setScale: false },
      },
      scales: {
        x: { time: false, range: () => [...getData().span] },
        y: { range: (_u: uPlot, min: number, max: number) => yLimits(options, getData(), min, max) },
      },
      axes: [
        { ...axis, grid: { show: false }, size: 26, space: 70, values: (_u, ticks) => ticks.map(integer) },
        { ...axis, size: 46, space: 34, values: (_u, ticks) => ticks.map(shortTick) },
      ],
      // Series 0 is the x axis. With a band, series 1 and 2 are its upper and lower edge, which are invisible.
      series: [
        {},
        ...(hasBand ? [BAND_EDGE, BAND_EDGE] : []),
        {
          stroke: () => colours.of(colour),
          width: 1.75,
          points: { show: hasPoints, size: 6, fill: () => colours.of('card'), stroke: () => colours.of(colour) },
          fill: (u: uPlot) => gradientFill(u, colours.of(colour)),
        },
      ],
      bands: hasBand ? [{ series: [1, 2], fill: () => withAlpha(colours.of(colour), 0.22) }] : [],
      hooks: { draw: [(u: uPlot) => drawAnnotations(u, getData(), colours)], setCursor: [onCursor] },
    },
    columnsOf(getData(), hasBand),
    container,
  );
}

function yLimits({ range, startsAtZero }: CurveOptions, data: CurveData, min: number, max: number): uPlot.Range.MinMax {
  if (range !== null) return [range[0], range[1]];
  const level = data.level?.value ?? NaN; // NaN means that there is no horizontal line to keep in view.
  const low = startsAtZero === true ? 0 : Math.min(min, Number.isNaN(level) ? min : level);
  const high = Math.max(max, Number.isNaN(level) ? max : level);
  // The padding is 8% of the range. A flat curve gets 10% of its value, or 1 if that is 0.
  const padding = 0.08 * (high - low) || Math.abs(high) * 0.1 || 1;
  return [startsAtZero === true ? 0 : low - padding, high + padding];
}

/** Draws each marker as a dashed vertical line with a diamond on top, and then the level. */
function drawAnnotations(u: uPlot, data: CurveData, colours: Colours): void {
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
  if (data.level !== undefined) drawLevel(u, data.level, colours);
  ctx.restore();
}

function drawLevel(u: uPlot, level: NonNullable<CurveData['level']>, colours: Colours): void {
  const { ctx } = u;
  const { left, width } = u.bbox;
  const y = Math.round(u.valToPos(level.value, 'y', true)) + 0.5;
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
  ctx.fillText(level.name, left + width - 4 * devicePixelRatio, y - 3 * devicePixelRatio);
}

/** An invisible series that bounds the shaded band. */
const BAND_EDGE: uPlot.Series = { width: 0, stroke: 'transparent', points: { show: false } };

export function sizeOf({ clientWidth, clientHeight }: HTMLElement): { width: number; height: number } {
  return { width: Math.max(120, clientWidth), height: Math.max(120, clientHeight) };
}

export function columnsOf({ steps, values, least = [], most = [] }: CurveData, hasBand: boolean): uPlot.AlignedData {
  return (hasBand ? [steps, most, least, values] : [steps, values]) as unknown as uPlot.AlignedData;
}

/** Returns the fill under the line, which fades toward the axis. */
function gradientFill(u: uPlot, colour: string): CanvasGradient {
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
