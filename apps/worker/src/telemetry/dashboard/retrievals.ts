import { type ImageDataset, pictureSheet } from '@circlet/data';
import type { SimilarityBlock } from '@circlet/evaluation';
import { type Embedded, matchRules } from '@circlet/inference';
import type { ControlBodies } from '@circlet/protocol';
import type { TrainingData } from '@circlet/training/loader';

// Shapes: N = images with an embedding; D = dimension; Q = queries. A `similarityBlock` computes their dot products.

/** The dashboard shows a grid of 8 × 6 thumbnails of at most 96 × 96 pixels, which is about 60 kB as a JPEG. */
const QUERIES = 8;
const NEIGHBOURS = 5;
const MAX_TILE_PIXELS = 96;
/** The encoded grid must fit in a control message, which has at most 1 MiB. */
const MAX_SHEET_BYTES = 512 * 1024;

/**
 * Finds the nearest neighbors of a few held-out images and draws them as a grid for the dashboard. The queries are
 * evenly spaced and are the same at every evaluation, so the user can watch them improve.
 *
 * @param unseen - The held-out images. `items_N` has the index in it of each embedded image.
 * @returns The `retrievals` message, or null if there are too few images or the JPEG is too large.
 */
export async function retrievals(
  step: number,
  { embeddings_ND, items_N }: Embedded,
  unseen: ImageDataset,
  data: Pick<TrainingData, 'evaluation' | 'shape'>,
  similarityBlock: SimilarityBlock,
): Promise<ControlBodies['retrievals'] | null> {
  const numImages = items_N.length;
  const rules = matchRules(unseen, items_N);
  if (rules.gallery.length <= NEIGHBOURS) return null;
  const dimension = embeddings_ND.length / numImages;
  const numQueries = Math.min(QUERIES, rules.queries.length);
  const queries = Array.from(
    { length: numQueries },
    (_, index) => rules.queries[Math.floor(((index + 0.5) * rules.queries.length) / numQueries)] as number,
  );
  const classOf = (row: number): number => unseen.items.at(items_N[row] as number)?.classIndex ?? -1;
  const queries_QD = new Float32Array(numQueries * dimension);
  queries.forEach((row, index) => queries_QD.set(rowOf(embeddings_ND, row, dimension), index * dimension));
  const products_QN = await similarityBlock(queries_QD, embeddings_ND, dimension);
  const norms = Float64Array.from(items_N, (_item, row) => Math.hypot(...rowOf(embeddings_ND, row, dimension)) || 1);
  const found = queries.map((query, index) => {
    const cosine = (row: number): number =>
      (products_QN[index * numImages + row] as number) / ((norms[query] as number) * (norms[row] as number));
    const isRanked = (row: number): boolean =>
      row !== query && (classOf(row) !== classOf(query) || rules.isSamePairValid?.(query, row) !== false);
    return { query, cosine, nearest: nearestRows(rules.gallery.filter(isRanked), cosine) };
  });
  const rows = found.flatMap(({ query, nearest }) => [query, ...nearest]);
  const wanted = [...new Set(rows)].map((row) => items_N[row] as number);
  // `evaluation` loads these held-out images with the evaluation's preprocessing.
  const batch = await data.evaluation(Int32Array.from(wanted));
  const positionInBatch = new Map(wanted.map((item, index) => [item, index]));
  const sheet = await pictureSheet(batch.images, data.shape, {
    pictures: rows.map((row) => positionInBatch.get(items_N[row] as number) as number),
    columns: 1 + NEIGHBOURS,
    mostPixels: MAX_TILE_PIXELS,
  });
  if (sheet.jpeg.length > MAX_SHEET_BYTES) return null;
  const nameOf = (row: number): string => unseen.classes[classOf(row)] ?? '';
  return {
    step,
    sheet: sheet.jpeg.toString('base64'),
    tile: sheet.tile,
    queries: found.map(({ query, cosine, nearest }) => ({
      name: nameOf(query),
      neighbours: nearest.map((row) => ({
        name: nameOf(row),
        isRight: classOf(row) === classOf(query),
        cosine: cosine(row),
      })),
    })),
  };
}

function rowOf(values: Float32Array, row: number, dimension: number): Float32Array {
  return values.subarray(row * dimension, (row + 1) * dimension);
}

/** Returns the rows with the largest cosine similarity. */
function nearestRows(rows: readonly number[], cosine: (row: number) => number): number[] {
  let best: { readonly row: number; readonly value: number }[] = [];
  for (const row of rows) {
    const value = cosine(row);
    const isAmongBest = best.length < NEIGHBOURS || value > (best.at(-1)?.value ?? -Infinity);
    if (!isAmongBest) continue;
    best = [...best, { row, value }].sort((a, b) => b.value - a.value).slice(0, NEIGHBOURS);
  }
  return best.map(({ row }) => row);
}
