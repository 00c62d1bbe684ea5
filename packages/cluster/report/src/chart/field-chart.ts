import { markup, type Markup } from '../markup.ts';
import { figure } from '../numbers.ts';
import type { Colour, Palette } from '../palette.ts';
import { at, CHART_WIDTH, type Drawing } from './picture.ts';

/** One heat map over the unit square. Its values form a square grid in row-major order, starting at the bottom left. */
export interface Field {
  readonly values: readonly number[];
  readonly colour: Colour;
}

/** A column of heat maps, which share a color scale from 0 to their largest value. */
export interface FieldColumn {
  /** The loss's name and then its parameters, separated by commas. The parameters go on a second line. */
  readonly title: string;
  readonly fields: readonly Field[];
}

export interface FieldChart {
  readonly columns: readonly FieldColumn[];
  readonly rowTitles: readonly string[];
  readonly axes: readonly [x: string, y: string];
  /** These points are marked in every heat map. */
  readonly marks: readonly { readonly name: string; readonly x: number; readonly y: number }[];
}

const MARGIN_LEFT = 46;
const MARGIN_TOP = 42;
const GAP = 12;
const MARGIN_BOTTOM = 24;
/** A heat map has this many shades, and each shade is one SVG path. */
const NUM_LEVELS = 12;

/** Draws a grid of heat maps as SVG, with one column for each loss. `at` formats coordinates, and `figure` values. */
export function fieldChart({ columns, rowTitles, axes, marks }: FieldChart, palette: Palette): Drawing {
  const side = (CHART_WIDTH - MARGIN_LEFT - GAP * columns.length) / columns.length;
  const numRows = Math.max(...columns.map(({ fields }) => fields.length));
  const height = MARGIN_TOP + numRows * (side + GAP) - GAP + MARGIN_BOTTOM;
  const heatMapColumns = columns.map(({ title, fields }, index): Markup => {
    const x = MARGIN_LEFT + index * (side + GAP);
    const [loss = '', ...parameters] = title.split(', ');
    const maxValue = fields.flatMap(({ values }) => values).reduce((a, b) => Math.max(a, b), 0);
    const columnHeading = markup`<text x="${at(x)}" y="14" font-size="12" font-weight="600" fill="${palette('ink')}">${loss}</text><text x="${at(x)}" y="30">${parameters.join(', ')}; 0 to ${figure(maxValue)}</text>`;
    return markup`${columnHeading}${fields.map((field, row) => drawHeatMap(field, maxValue, { x, y: MARGIN_TOP + row * (side + GAP), side }, marks, palette))}`;
  });
  const rowLabels = rowTitles.map((title, row) => {
    const y = MARGIN_TOP + row * (side + GAP) + side / 2;
    // The label 0 stands on the bottom edge, and the label 1 hangs 9 pixels below the top edge.
    const ticks = [0, 1].map(
      (value) =>
        markup`<text x="${MARGIN_LEFT - 6}" y="${at(y + side / 2 - value * side + (value === 0 ? 0 : 9))}" text-anchor="end">${value}</text>`,
    );
    return markup`<text transform="translate(13 ${at(y)}) rotate(-90)" text-anchor="middle" fill="${palette('ink')}">${title}</text>${ticks}<text transform="translate(${MARGIN_LEFT - 8} ${at(y)}) rotate(-90)" text-anchor="middle">${axes[1]}</text>`;
  });
  const xLabels = columns.map((_, index) => {
    const x = MARGIN_LEFT + index * (side + GAP);
    const y = height - MARGIN_BOTTOM + 15;
    return markup`<text x="${at(x)}" y="${at(y)}">0</text><text x="${at(x + side / 2)}" y="${at(y)}" text-anchor="middle">${axes[0]}</text><text x="${at(x + side)}" y="${at(y)}" text-anchor="end">1</text>`;
  });
  return {
    width: CHART_WIDTH,
    height,
    content: markup`<g font-size="11" fill="${palette('muted')}">${rowLabels}${heatMapColumns}${xLabels}</g>`,
  };
}

interface Square {
  readonly x: number;
  readonly y: number;
  readonly side: number;
}

function drawHeatMap(
  { values, colour }: Field,
  maxValue: number,
  { x, y, side }: Square,
  marks: FieldChart['marks'],
  palette: Palette,
): Markup {
  const paths = shadePaths(values, maxValue).map((path, level) =>
    path === ''
      ? markup``
      : markup`<path d="${path}" fill="${palette(colour)}" fill-opacity="${at((level + 1) / NUM_LEVELS)}"/>`,
  );
  const gridSize = Math.sqrt(values.length);
  const labelledDots = marks.map(({ name, x: markX, y: markY }) => {
    const [left, top] = [x + markX * side, y + (1 - markY) * side];
    return markup`<circle cx="${at(left)}" cy="${at(top)}" r="2.5" fill="${palette('ink')}" stroke="${palette('card')}"/><text x="${at(left + 5)}" y="${at(top - 3)}" fill="${palette('ink')}" stroke="${palette('card')}" stroke-width="2.5" paint-order="stroke">${name}</text>`;
  });
  return markup`<g shape-rendering="crispEdges" transform="translate(${at(x)} ${at(y)}) scale(${String(side / gridSize)})">${paths}</g><rect x="${at(x)}" y="${at(y)}" width="${at(side)}" height="${at(side)}" fill="none" stroke="${palette('line')}"/>${labelledDots}`;
}

/** Returns an SVG path for each shade, merging adjacent cells of a row. Cells below half a shade stay empty. */
function shadePaths(values: readonly number[], maxValue: number): string[] {
  const gridSize = Math.sqrt(values.length);
  const paths = Array.from({ length: NUM_LEVELS }, () => '');
  const levelAt = (row: number, column: number): number =>
    maxValue > 0 ? Math.round((NUM_LEVELS * (values[row * gridSize + column] ?? 0)) / maxValue) : 0;
  for (let row = 0; row < gridSize; row++) {
    for (let column = 0; column < gridSize;) {
      const level = levelAt(row, column);
      let end = column + 1;
      while (end < gridSize && levelAt(row, end) === level) end++;
      // This is a rectangle of height 1 from `column` to `end`. The row is flipped, because SVG's y axis points down.
      if (level > 0) paths[level - 1] += `M${column} ${gridSize - 1 - row}h${end - column}v1h${column - end}z`;
      column = end;
    }
  }
  return paths;
}
