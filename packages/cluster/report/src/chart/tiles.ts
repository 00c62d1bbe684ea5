import type { Sheet } from '@circlet/common/internal';
import { markup, type Markup } from '../markup.ts';
import { at, type SheetDefinition } from './picture.ts';

/** Defines a sprite sheet of `numTiles` thumbnails under an ID that is unique in the page. */
export function sheetDefinition(id: string, { jpeg, tile, columns }: Sheet, numTiles: number): SheetDefinition {
  const [width, height] = [columns * tile, Math.ceil(numTiles / columns) * tile];
  // The summary file is untrusted, so anything but base64 is removed.
  const data = `data:image/jpeg;base64,${jpeg.replaceAll(/[^A-Za-z0-9+/=]/g, '')}`;
  return { id, content: markup`<image id="${id}" width="${width}" height="${height}" href="${data}"/>` };
}

/** Draws one thumbnail of a sprite sheet in the middle of a square, without its padding, which would cover its neighbours. */
export function tileOf(
  id: string,
  { tile, columns, aspect = 1 }: Sheet,
  index: number,
  { x, y, side, name }: { readonly x: number; readonly y: number; readonly side: number; readonly name: string },
): Markup {
  // These are fractions of the square's side.
  const [width, height] = [Math.min(1, aspect), Math.min(1, 1 / aspect)];
  const [left, top] = [(1 - width) / 2, (1 - height) / 2];
  const viewBox = [(index % columns) + left, Math.floor(index / columns) + top, width, height]
    .map((part) => at(part * tile))
    .join(' ');
  return markup`<svg x="${at(x + left * side)}" y="${at(y + top * side)}" width="${at(width * side)}" height="${at(height * side)}" viewBox="${viewBox}"><title>${name}</title><use href="#${id}"/></svg>`;
}
