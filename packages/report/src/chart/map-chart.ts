import { markup } from '../markup.ts';
import type { ImageMap, Places } from '../model-summary.ts';
import type { Palette } from '../palette.ts';
import { CHART_WIDTH, type Drawing } from './picture.ts';
import { tileOf } from './tiles.ts';

const PAD = 16;
const HEIGHT = 560;
const TILE = 20;

/** Draws a 2D projection of embeddings, with a thumbnail at each point. `id` names the thumbnails' sprite sheet. */
export function mapChart(
  { classes, sheet }: ImageMap,
  points: Places,
  labels: readonly [x: string, y: string],
  id: string,
  palette: Palette,
): Drawing {
  const x = scaled(points.x, PAD + 14, CHART_WIDTH - PAD - TILE);
  // The y axis points upward.
  const y = scaled(points.y, HEIGHT - PAD - TILE - 14, PAD);
  const tiles = classes.map((name, index) =>
    tileOf(id, sheet, index, { x: x[index] ?? 0, y: y[index] ?? 0, side: TILE, name }),
  );
  const content = markup`<rect x="0.5" y="0.5" width="${CHART_WIDTH - 1}" height="${HEIGHT - 1}" rx="8" fill="none" stroke="${palette('hairline')}"/>${tiles}<g font-size="11.5" fill="${palette('muted')}"><text x="${CHART_WIDTH / 2}" y="${HEIGHT - 7}" text-anchor="middle">${labels[0]}</text><text transform="translate(14 ${HEIGHT / 2}) rotate(-90)" text-anchor="middle">${labels[1]}</text></g>`;
  return { width: CHART_WIDTH, height: HEIGHT, content };
}

function scaled(values: readonly number[], from: number, to: number): readonly number[] {
  const min = values.reduce((a, b) => Math.min(a, b), Infinity);
  const max = values.reduce((a, b) => Math.max(a, b), -Infinity);
  const span = max - min;
  return values.map((value) => (span > 0 ? from + ((value - min) / span) * (to - from) : (from + to) / 2));
}
