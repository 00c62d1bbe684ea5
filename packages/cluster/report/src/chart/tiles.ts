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

/** Draws one thumbnail of a sprite sheet in a square. */
export function tileOf(
  id: string,
  { tile, columns }: Sheet,
  index: number,
  { x, y, side, name }: { readonly x: number; readonly y: number; readonly side: number; readonly name: string },
): Markup {
  const [left, top] = [(index % columns) * tile, Math.floor(index / columns) * tile];
  return markup`<svg x="${at(x)}" y="${at(y)}" width="${side}" height="${side}" viewBox="${left} ${top} ${tile} ${tile}"><title>${name}</title><use href="#${id}"/></svg>`;
}
