import { unitEmbeddings } from '../embeddings.ts';

// Shapes: N = points, D = dimensions.

/** This is UMAP's default `n_neighbors`. */
const NEIGHBOURS = 15;

/**
 * Projects embeddings to two dimensions with UMAP (McInnes, Healy and Melville, arXiv:1802.03426) under the cosine distance. It
 * preserves neighborhoods, but not the distances between clusters. The same input and seed give the same result.
 *
 * @returns Points [N, 2] in row-major order. They are all zero for two embeddings or fewer.
 * @example
 * const points = await neighbourMap(embeddings, dimension, 1);
 */
export async function neighbourMap(
  embeddings_ND: Float32Array,
  dimension: number,
  seed: number,
): Promise<Float64Array> {
  const { values, count } = unitEmbeddings(embeddings_ND, dimension);
  if (count <= 2) return new Float64Array(2 * count);
  // UMAP is loaded only when it is needed. It is CommonJS, which esbuild exposes only as `default`.
  const { UMAP } = (await import('umap-js')).default;
  const map = new UMAP({ nNeighbors: Math.min(NEIGHBOURS, count - 1), random: randomOf(seed) });
  const rows = Array.from({ length: count }, (_, row) => [...values.subarray(row * dimension, (row + 1) * dimension)]);
  return Float64Array.from((await map.fitAsync(rows)).flat());
}

/** Returns a mulberry32 generator of uniform numbers in [0, 1). */
function randomOf(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}
