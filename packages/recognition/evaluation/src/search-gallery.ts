import { unitEmbeddings } from './embeddings.ts';
import { EvaluationInputError } from './errors.ts';
import { type BlockOptions, forEachQuery } from './similarity.ts';

// Shapes: Q = queries, G = rows of a block, D = dimensions, K = neighbours.

/** The nearest neighbors of each query, nearest first. Ties are ordered by row. */
export interface GalleryNeighbours {
  /** Shape [Q, K]: the gallery rows of the neighbors, padded with −1 if the gallery has fewer than K. */
  readonly rows_QK: Int32Array;
  /** Shape [Q, K]: the cosine similarities, padded with 0. */
  readonly similarities_QK: Float32Array;
  readonly numNeighbours: number;
  /** The number of rows in the whole gallery. */
  readonly numRows: number;
}

export interface SearchOptions extends BlockOptions {
  /** [Q, D], row-major; need not be normalised. */
  readonly queries: Float32Array;
  readonly dimension: number;
  /** The number K of neighbors per query, at least 1. */
  readonly numNeighbours: number;
  /** The gallery arrives in consecutive blocks of [G, D], each of which is searched once. */
  readonly blocks: AsyncIterable<Float32Array> | Iterable<Float32Array>;
  /** Whether the blocks' rows have length 1 already. They then reach `similarityBlock` uncopied, so it can keep them between searches. */
  readonly isNormalized?: boolean;
}

/**
 * Finds the exact nearest neighbors by cosine similarity in a gallery of any size. It reads the gallery once, and keeps only one
 * block of it (with a normalized copy) and one block of similarities in memory.
 *
 * @throws EmbeddingNotFiniteError, EvaluationInputError, SimilarityBlockError
 * @example
 * const { rows_QK } = await searchGallery({ queries: Float32Array.of(0, 1), dimension, numNeighbours: 2, blocks: [embeddings] });
 * rows_QK; // => Int32Array.of(2, 3)
 */
export async function searchGallery(options: SearchOptions): Promise<GalleryNeighbours> {
  const { dimension, numNeighbours, blocks } = options;
  if (!(Number.isInteger(numNeighbours) && numNeighbours >= 1)) {
    throw new EvaluationInputError(`numNeighbours must be an integer of at least 1, got ${numNeighbours}`);
  }
  const queries = unitEmbeddings(options.queries, dimension, 'query');
  const rows_QK = new Int32Array(queries.count * numNeighbours).fill(-1);
  const similarities_QK = new Float32Array(rows_QK.length);
  let firstRow = 0;
  for await (const block of blocks) {
    const gallery =
      options.isNormalized === true
        ? { values: block, count: block.length / dimension, dimension, numZero: 0 }
        : unitEmbeddings(block, dimension, 'gallery row', firstRow);
    if (gallery.count === 0) continue;
    await forEachQuery(queries, gallery, options, (query, similarities) => {
      const [begin, end] = [query * numNeighbours, (query + 1) * numNeighbours];
      keepNearest(rows_QK.subarray(begin, end), similarities_QK.subarray(begin, end), similarities, firstRow);
    });
    firstRow += gallery.count;
  }
  return { rows_QK, similarities_QK, numNeighbours, numRows: firstRow };
}

/** Merges a block into a query's top K. Rows arrive in ascending order, so the earlier row wins a tie. */
function keepNearest(rows_K: Int32Array, kept_K: Float32Array, similarities: Float32Array, firstRow: number): void {
  const last = rows_K.length - 1;
  for (let index = 0; index < similarities.length; index += 1) {
    const similarity = similarities[index] as number;
    if (rows_K[last] !== -1 && similarity <= (kept_K[last] as number)) continue;
    let slot = last;
    while (slot > 0 && (rows_K[slot - 1] === -1 || (kept_K[slot - 1] as number) < similarity)) {
      rows_K[slot] = rows_K[slot - 1] as number;
      kept_K[slot] = kept_K[slot - 1] as number;
      slot -= 1;
    }
    rows_K[slot] = firstRow + index;
    kept_K[slot] = similarity;
  }
}
