import { type UnitEmbeddings } from './embeddings.ts';
import { type BlockOptions, forEachQuery } from './similarity.ts';

// Shapes: N = embeddings, K = neighbours.

export interface Neighbours {
  /** Shape [N, K]: each embedding's own index, then its neighbors by descending similarity, with ties by index. */
  readonly indices_NK: Int32Array;
  readonly numNeighbours: number;
  /** Shape [N]: each embedding's smallest similarity to any other. */
  readonly smallest_N: Float32Array;
}

/** Finds the K nearest neighbors of every embedding, itself first, with one block of similarities in memory. */
export async function nearestNeighbours(
  all: UnitEmbeddings,
  wanted: number,
  options: BlockOptions,
): Promise<Neighbours> {
  const numNeighbours = Math.min(wanted, all.count);
  const indices_NK = new Int32Array(all.count * numNeighbours);
  const smallest_N = new Float32Array(all.count);
  await forEachQuery(all, all, options, (query, row) => {
    smallest_N[query] = row.reduce((minimum, value) => Math.min(minimum, value), Infinity);
    indices_NK.set(nearest(row, query, numNeighbours), query * numNeighbours);
  });
  return { indices_NK, numNeighbours, smallest_N };
}

/** Selects the top K by insertion sort, which is faster than a heap for a K of about 20. */
function nearest(row: Float32Array, query: number, numNeighbours: number): Int32Array {
  const kept = new Int32Array(numNeighbours);
  kept[0] = query;
  let numKept = 1;
  for (let index = 0; index < row.length; index += 1) {
    if (index === query) continue;
    const similarity = row[index] as number;
    const isFull = numKept === numNeighbours;
    if (isFull && (numKept === 1 || similarity <= (row[kept[numKept - 1] as number] as number))) continue;
    if (!isFull) numKept += 1;
    // The new neighbor moves up from the last slot, but never into slot 0, which holds the query.
    let slot = numKept - 1;
    while (slot > 1 && (row[kept[slot - 1] as number] as number) < similarity) {
      kept[slot] = kept[slot - 1] as number;
      slot -= 1;
    }
    kept[slot] = index;
  }
  return kept;
}
