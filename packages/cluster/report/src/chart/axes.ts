import { scaleLinear, scaleLog } from 'd3-scale';
import { markup, type Markup } from '../markup.ts';
import { figure } from '../numbers.ts';
import type { Palette } from '../palette.ts';
import { at } from './picture.ts';

export interface AxisOptions {
  readonly label: string;
  /** The default scale is linear. */
  readonly scale?: 'linear' | 'log';
  /** The default is the range of the values, rounded outward. */
  readonly domain?: readonly [number, number];
  /** The default format has three significant digits. */
  readonly format?: (value: number) => string;
  /** The values that get a label. The default is round numbers. */
  readonly ticks?: readonly number[];
}

/** Maps a data value to a coordinate in the drawing. */
export interface Axis {
  (value: number): number;
  readonly ticks: readonly { readonly value: number; readonly text: string }[];
  readonly label: string;
}

/** Creates an axis that covers `values`, ignoring those that are not finite, or not positive on a log scale. */
export function axisOf(
  { label, scale = 'linear', domain, format, ticks: givenTicks }: AxisOptions,
  values: Iterable<number>,
  range: readonly [number, number],
  numTicks: number,
): Axis {
  const [min, max] = domain ?? extent(values, scale === 'log');
  const d3Scale = scale === 'log' ? scaleLog([min, max], [...range]) : scaleLinear([min, max], [...range]);
  if (domain === undefined) d3Scale.nice(numTicks);
  const ticks = givenTicks ?? d3Scale.ticks(numTicks);
  // A logarithmic axis labels only the powers of ten, if it has at least two.
  const powers = ticks.filter((value) => Number.isInteger(Math.log10(value)));
  const kept = givenTicks === undefined && scale === 'log' && powers.length >= 2 ? powers : ticks;
  // Small values get an exponent, because their zeros would run into the axis's title.
  const textOf = format ?? (kept.every((value) => Math.abs(value) < 0.01) ? withExponent : figure);
  return Object.assign((value: number): number => d3Scale(value), {
    ticks: kept.map((value) => ({ value, text: textOf(value) })),
    label,
  });
}

function withExponent(value: number): string {
  return value === 0 ? '0' : Number(value.toPrecision(3)).toExponential();
}

function extent(values: Iterable<number>, isLog: boolean): readonly [number, number] {
  let [min, max] = [Infinity, -Infinity];
  for (const value of values) {
    if (!Number.isFinite(value) || (isLog && value <= 0)) continue;
    if (value < min) min = value;
    if (value > max) max = value;
  }
  if (min > max) return isLog ? [0.1, 1] : [0, 1];
  // A constant curve gets a margin above and below.
  if (min === max) {
    const room = Math.abs(min) / 2 || 0.5;
    return isLog ? [min / 2, max * 2] : [min - room, max + room];
  }
  return [min, max];
}

export interface Plot {
  readonly left: number;
  readonly right: number;
  readonly top: number;
  readonly bottom: number;
}

/** Draws the grid lines, tick labels and titles of both axes. `at` rounds a coordinate to two decimals. */
export function axes(x: Axis, y: Axis, { left, right, top, bottom }: Plot, palette: Palette): Markup {
  const style = `font-size="11.5" fill="${palette('muted')}"`;
  const rows = y.ticks.map(({ value, text }) => {
    const coordinate = y(value);
    return markup`<line x1="${left}" x2="${right}" y1="${at(coordinate)}" y2="${at(coordinate)}" stroke="${palette('hairline')}"/><text x="${left - 8}" y="${at(coordinate + 4)}" text-anchor="end">${text}</text>`;
  });
  const columns = x.ticks.map(
    ({ value, text }) => markup`<text x="${at(x(value))}" y="${bottom + 18}" text-anchor="middle">${text}</text>`,
  );
  // The `markup` tag escapes strings, but inserts a `{ markup }` object as it is.
  return markup`<g ${{ markup: style }}>${rows}${columns}<line x1="${left}" x2="${right}" y1="${bottom}" y2="${bottom}" stroke="${palette('line')}" /><text x="${(left + right) / 2}" y="${bottom + 36}" text-anchor="middle">${x.label}</text><text transform="translate(13 ${(top + bottom) / 2}) rotate(-90)" text-anchor="middle">${y.label}</text></g>`;
}
