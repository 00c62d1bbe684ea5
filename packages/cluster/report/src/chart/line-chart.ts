import { markup, type Markup } from '../markup.ts';
import type { Colour, Palette } from '../palette.ts';
import { axes, type Axis, type AxisOptions, axisOf } from './axes.ts';
import { legendOf } from './legend.ts';
import { band, line } from './path.ts';
import { at, CHART_WIDTH, type Drawing } from './picture.ts';

/** One curve of a chart. Points whose y is not finite are skipped. */
export interface Line {
  /** A curve with an empty name has no entry in the legend. */
  readonly name: string;
  readonly colour: Colour;
  readonly dash?: string;
  readonly x: readonly number[];
  readonly y: readonly number[];
  /** Draws a dot at each point, for curves with few points. */
  readonly hasDots?: boolean;
  /** Shaded bands around the curve, widest first. */
  readonly bands?: readonly { readonly low: readonly number[]; readonly high: readonly number[] }[];
}

export interface LineChart {
  readonly x: AxisOptions;
  readonly y: AxisOptions;
  readonly lines: readonly Line[];
  /** Vertical lines at the training steps where workers joined or left. `text` is a tooltip, and `label` is always shown. */
  readonly markers?: readonly { readonly step: number; readonly text: string; readonly label?: string }[];
  /** Horizontal reference lines, such as baselines. */
  readonly levels?: readonly { readonly y: number; readonly text: string; readonly colour: Colour }[];
}

const LEFT = 66;
const RIGHT = CHART_WIDTH - 14;
const PLOT_HEIGHT = 216;
const MARGIN_BOTTOM = 44;

export function lineChart(chart: LineChart, palette: Palette): Drawing {
  const { lines, markers = [], levels = [] } = chart;
  const legend = legendOf(
    lines.filter(({ name }) => name !== ''),
    LEFT,
  );
  const plot = { left: LEFT, right: RIGHT, top: legend.height, bottom: legend.height + PLOT_HEIGHT };
  const xValues = lines.flatMap((entry) => entry.x);
  const bandValues = lines.flatMap(({ bands = [] }) => bands.flatMap(({ low, high }) => [...low, ...high]));
  const yValues = [...lines.flatMap((entry) => entry.y), ...bandValues, ...levels.map((level) => level.y)];
  const x = axisOf(chart.x, xValues, [plot.left, plot.right], /* numTicks */ 6);
  const y = axisOf(chart.y, yValues, [plot.bottom, plot.top], /* numTicks */ 5);
  const { right, top, bottom } = plot;
  const shown = markers.filter(({ step }) => x(step) >= LEFT && x(step) <= RIGHT);
  const markerLines = shown.map(
    ({ step, text, label }) =>
      markup`<line x1="${at(x(step))}" x2="${at(x(step))}" y1="${top}" y2="${bottom}" stroke="${palette('warn')}" stroke-dasharray="2 3"><title>${text}</title></line>${label === undefined ? null : markup`<text x="${at(x(step) + 4)}" y="${top + 12}" font-size="11.5" fill="${palette('warn')}">${label}</text>`}`,
  );
  const levelLines = levels.map(
    (level) =>
      markup`<line x1="${LEFT}" x2="${right}" y1="${at(y(level.y))}" y2="${at(y(level.y))}" stroke="${palette(level.colour)}" stroke-dasharray="5 4"/><text x="${right}" y="${at(y(level.y) - 5)}" text-anchor="end" font-size="11.5" fill="${palette(level.colour)}">${level.text}</text>`,
  );
  const curves = lines.map((entry) => drawLine(entry, x, y, palette));
  const content = markup`${legend.draw(palette)}${axes(x, y, plot, palette)}${markerLines}${levelLines}${curves}`;
  return { width: CHART_WIDTH, height: bottom + MARGIN_BOTTOM, content };
}

function drawLine(entry: Line, x: Axis, y: Axis, palette: Palette): Markup {
  const colour = palette(entry.colour);
  const { bands = [], dash = '', hasDots = false } = entry;
  const around = bands.map(
    ({ low, high }) => markup`<path d="${band(entry.x, low, high, x, y)}" fill="${colour}" fill-opacity="0.16" />`,
  );
  return markup`${around}<path d="${line(entry.x, entry.y, x, y)}" fill="none" stroke="${colour}" stroke-width="1.75" stroke-linejoin="round" stroke-linecap="round" stroke-dasharray="${dash}"/>${hasDots ? dots(entry, x, y, colour) : null}`;
}

function dots(entry: Line, x: Axis, y: Axis, colour: string): Markup[] {
  return entry.x.flatMap((value, index) => {
    const [cx, cy] = [x(value), y(entry.y[index] ?? NaN)];
    return Number.isFinite(cx) && Number.isFinite(cy)
      ? [markup`<circle cx="${at(cx)}" cy="${at(cy)}" r="3.5" fill="${colour}"/>`]
      : [];
  });
}
