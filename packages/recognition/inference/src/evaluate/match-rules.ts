// Applies a data set's protocol to embedded images. Every score, curve, picture and threshold takes its queries and
// matches from this file. A row is a position among the embedded images, and an item is an image's index in the data set.
import type { ImageDataset, Item } from '@circlet/data';
import type { DistinctImages } from '@circlet/data/copies';
import { ignoresOwnCamera } from '@circlet/data/internal';
import type { RetrievalOptions } from '@circlet/evaluation';
import { type Embedded, labelled } from '../embed/embed-items.ts';
import { rowsAt } from '../embed/rows-at.ts';

/** A data set, with the copies that were found among its given queries and gallery. */
export type ScoredDataset = ImageDataset & Pick<DistinctImages, 'copyOf'>;

export interface MatchRules {
  /** The rows of the queries and of the gallery. Without such splits, both are the same array of all rows. */
  readonly queries: readonly number[];
  readonly gallery: readonly number[];
  /** The classes that have a query. Any other holds only distractors. */
  readonly classes: ReadonlySet<number>;
  /** The camera of each row, if matches from a query's own camera are ignored. */
  readonly cameras: Int32Array | null;
  /** Tells whether two rows of one class count as a match. It is undefined if they always do. */
  readonly isSamePairValid: ((first: number, second: number) => boolean) | undefined;
}

export function matchRules(dataset: ScoredDataset, items: Int32Array): MatchRules {
  const images = Array.from(items, (item) => dataset.items.at(item) as Item);
  const rows = [...items.keys()];
  const ofQueryPart = rows.filter((row) => images[row]?.part === 'query');
  const hasQueries = ofQueryPart.length > 0;
  const queries = hasQueries ? ofQueryPart : rows;
  const gallery = hasQueries ? rows.filter((row) => images[row]?.part === 'gallery') : rows;
  const classOf = (row: number): number => (images[row] as Item).classIndex;
  const classes = new Set(queries.map(classOf));
  const cameras = camerasOf(dataset, items, images);
  const isValid = (first: number, second: number): boolean =>
    classes.has(classOf(first)) && (cameras === null || cameras[first] !== cameras[second]);
  return { queries, gallery, classes, cameras, isSamePairValid: hasQueries || cameras !== null ? isValid : undefined };
}

function camerasOf(dataset: ScoredDataset, items: Int32Array, images: readonly Item[]): Int32Array | null {
  // An image without a camera shares it with no other.
  if (ignoresOwnCamera(dataset)) return Int32Array.from(images, ({ sourceIndex }, row) => sourceIndex ?? -1 - row);
  // A query would find its own copy first. Both are from one camera, even if the data names none.
  const { copyOf } = dataset;
  return copyOf === undefined || copyOf.size === 0 ? null : items.map((item) => copyOf.get(item) ?? item);
}

/** Arranges embeddings as the retrieval metrics take them. */
export function retrievalInput(
  dataset: ImageDataset,
  embedded: Embedded,
  dimension: number,
  { queries, gallery, cameras }: MatchRules = matchRules(dataset, embedded.items_N),
): RetrievalOptions {
  const inputOf = (rows: readonly number[]): RetrievalOptions => ({
    ...labelled(dataset, embeddedRows(embedded, dimension, rows), dimension),
    ...(cameras !== null && { cameras: rows.map((row) => cameras[row] as number) }),
  });
  return { ...inputOf(queries), ...(gallery !== queries && { gallery: inputOf(gallery) }) };
}

/** Selects ascending rows. They usually follow one another, and then need no copy. */
export function embeddedRows(
  { embeddings_ND, items_N }: Embedded,
  dimension: number,
  rows: readonly number[],
): Embedded {
  const [first = 0] = rows;
  const isRange = rows.at(-1) === first + rows.length - 1;
  return {
    embeddings_ND: isRange
      ? embeddings_ND.subarray(first * dimension, (first + rows.length) * dimension)
      : rowsAt(embeddings_ND, dimension, rows),
    items_N: Int32Array.from(rows, (row) => items_N[row] as number),
  };
}
