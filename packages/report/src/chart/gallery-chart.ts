import { markup, type Markup } from '../markup.ts';
import type { GalleryRow, Sheet } from '../model-summary.ts';
import type { Palette } from '../palette.ts';
import { at, CHART_WIDTH, type Drawing } from './picture.ts';
import { tileOf } from './tiles.ts';

/** These five are in SVG units: thumbnail side, row height, left margin, gap after the query, and column width. */
const SIDE = 62;
const ROW = SIDE + 34;
const FIRST = 4;
const GAP = 30;
const STEP = SIDE + 22;
const MAX_LABEL_LENGTH = 12;

/** Draws a row for each query and its neighbors. `sheet` is an image of all thumbnails, used from `firstTile` on. */
export function galleryChart(
  rows: readonly GalleryRow[],
  sheet: Sheet,
  firstTile: number,
  id: string,
  palette: Palette,
): Drawing {
  let index = firstTile;
  const drawn = rows.map(({ name, neighbours }, row): Markup => {
    const y = row * ROW + 4;
    const query = framed(tileOf(id, sheet, index++, { x: FIRST, y, side: SIDE, name }), FIRST, y, palette('ink'));
    const found = neighbours.map((neighbour, rank): Markup => {
      const x = FIRST + STEP + GAP + rank * STEP;
      const colour = palette(neighbour.isRight ? 'good' : 'bad');
      const picture = framed(tileOf(id, sheet, index++, { x, y, side: SIDE, name: neighbour.name }), x, y, colour);
      return markup`${picture}<text x="${at(x)}" y="${y + SIDE + 14}" fill="${colour}">${neighbour.isRight ? '✓' : '✗'} ${neighbour.cosine.toFixed(2)}</text>${
        neighbour.isRight ? null : markup`<text x="${at(x)}" y="${y + SIDE + 26}">${truncate(neighbour.name)}</text>`
      }`;
    });
    return markup`${query}<text x="${FIRST}" y="${y + SIDE + 14}">${truncate(name)}</text>${found}`;
  });
  const content = markup`<g font-size="10.5" fill="${palette('muted')}">${drawn}</g>`;
  return { width: CHART_WIDTH, height: rows.length * ROW + 4, content };
}

function framed(picture: Markup, x: number, y: number, colour: string): Markup {
  return markup`${picture}<rect x="${at(x)}" y="${y}" width="${SIDE}" height="${SIDE}" rx="4" fill="none" stroke="${colour}" stroke-width="2"/>`;
}

function truncate(name: string): string {
  return name.length > MAX_LABEL_LENGTH ? `${name.slice(0, MAX_LABEL_LENGTH - 1)}…` : name;
}
