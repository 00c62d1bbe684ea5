import type { GalleryRow, Sheet } from '@circlet/common/internal';
import { markup, type Markup } from '../markup.ts';
import type { Palette } from '../palette.ts';
import { at, CHART_WIDTH, type Drawing } from './picture.ts';
import { tileOf } from './tiles.ts';

/** The lengths of the layout are in SVG units. */
const SIDE = 62;
const ROW_HEIGHT = SIDE + 34;
const LEFT_MARGIN = 4;
const GAP_AFTER_QUERY = 30;
const COLUMN_WIDTH = SIDE + 22;
const MAX_LABEL_LENGTH = 12;

/** Draws a row for each query and its neighbors. `sheet` is an image of all thumbnails, used from `firstTile` on. */
export function galleryChart(
  rows: readonly GalleryRow[],
  sheet: Sheet,
  firstTile: number,
  id: string,
  palette: Palette,
): Drawing {
  let nextTile = firstTile;
  const drawn = rows.map(({ name, neighbours }, row): Markup => {
    const y = row * ROW_HEIGHT + 4;
    const queryTile = tileOf(id, sheet, nextTile++, { x: LEFT_MARGIN, y, side: SIDE, name });
    const query = framed(queryTile, LEFT_MARGIN, y, palette('ink'));
    const found = neighbours.map((neighbour, rank): Markup => {
      const x = LEFT_MARGIN + COLUMN_WIDTH + GAP_AFTER_QUERY + rank * COLUMN_WIDTH;
      const colour = palette(neighbour.isRight ? 'good' : 'bad');
      const thumbnail = framed(tileOf(id, sheet, nextTile++, { x, y, side: SIDE, name: neighbour.name }), x, y, colour);
      return markup`${thumbnail}<text x="${at(x)}" y="${y + SIDE + 14}" fill="${colour}">${neighbour.isRight ? '✓' : '✗'} ${neighbour.cosine.toFixed(2)}</text>${
        neighbour.isRight ? null : markup`<text x="${at(x)}" y="${y + SIDE + 26}">${truncate(neighbour.name)}</text>`
      }`;
    });
    return markup`${query}<text x="${LEFT_MARGIN}" y="${y + SIDE + 14}">${truncate(name)}</text>${found}`;
  });
  const content = markup`<g font-size="10.5" fill="${palette('muted')}">${drawn}</g>`;
  return { width: CHART_WIDTH, height: rows.length * ROW_HEIGHT + 4, content };
}

function framed(thumbnail: Markup, x: number, y: number, colour: string): Markup {
  return markup`${thumbnail}<rect x="${at(x)}" y="${y}" width="${SIDE}" height="${SIDE}" rx="4" fill="none" stroke="${colour}" stroke-width="2"/>`;
}

function truncate(name: string): string {
  return name.length > MAX_LABEL_LENGTH ? `${name.slice(0, MAX_LABEL_LENGTH - 1)}…` : name;
}
