import { evaluatedParts, type ImageDataset, type Part } from '@circlet/data';
import type { Embedded } from '../embed/embed-items.ts';
import { rowsAt } from '../embed/rows-at.ts';

// An item is an image's index in the data set, and a part is a predefined split, such as `test`, `query` or `gallery`.
// Shapes: N = embedded images, D = dimension.

/** Returns the images to evaluate: those outside the training split if the data set has splits, and otherwise all. */
export function measuredItems(dataset: ImageDataset): Int32Array {
  const parts = evaluatedParts(dataset, /* preferred split */ 'test');
  return itemsWhere(dataset, (part) => part === undefined || parts.includes(part));
}

export function itemsOfPart(dataset: ImageDataset, wanted: Part): Int32Array {
  return itemsWhere(dataset, (part) => part === wanted);
}

/** Splits the embeddings into queries and gallery. Returns null if the data set has no such split. */
export function queriesAndGallery(
  dataset: ImageDataset,
  embedded: Embedded,
  dimension: number,
): { readonly queries: Embedded; readonly gallery: Embedded } | null {
  const queries = rowsOfPart(dataset, embedded, dimension, 'query');
  return queries.items_N.length === 0
    ? null
    : { queries, gallery: rowsOfPart(dataset, embedded, dimension, 'gallery') };
}

/** Returns the camera of each image, for re-identification, or null if an image has none. */
export function maybeCamerasOf(dataset: ImageDataset, items: Int32Array): Int32Array | null {
  const cameras = items.map((item) => dataset.items.at(item)?.sourceIndex ?? -1);
  return cameras.includes(-1) ? null : cameras;
}

function rowsOfPart(dataset: ImageDataset, embedded: Embedded, dimension: number, part: Part): Embedded {
  const { embeddings_ND, items_N } = embedded;
  const rows = [...items_N.keys()].filter((row) => dataset.items.at(items_N[row] as number)?.part === part);
  const [first = 0] = rows;
  // A part's rows usually follow one another, and then need no copy.
  const isRange = rows.at(-1) === first + rows.length - 1;
  return {
    embeddings_ND: isRange
      ? embeddings_ND.subarray(first * dimension, (first + rows.length) * dimension)
      : rowsAt(embeddings_ND, dimension, rows),
    items_N: Int32Array.from(rows, (row) => items_N[row] as number),
  };
}

function itemsWhere(dataset: ImageDataset, isWanted: (part: Part | undefined) => boolean): Int32Array {
  const wanted: number[] = [];
  dataset.items.forEach(({ part }, index) => {
    if (isWanted(part)) wanted.push(index);
  });
  return Int32Array.from(wanted);
}
