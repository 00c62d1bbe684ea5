import { type UnitEmbeddings } from './embeddings.ts';
import { EvaluationInputError, SimilarityBlockError } from './errors.ts';

// Shapes: Q = queries of a block, G = gallery, D = dimensions.

/**
 * Multiplies a block of queries with the whole gallery: [Q, D] · [G, D]ᵀ gives [Q, G], row-major. Pass your own to
 * compute on a GPU. Every call of one evaluation gets the same gallery array, so it can be cached on the device.
 */
export type SimilarityBlock = (
  queries_QD: Float32Array,
  gallery_GD: Float32Array,
  dimension: number,
) => Promise<Float32Array> | Float32Array;

export interface BlockOptions {
  /** The matrix product to use, such as one on a GPU. Default: plain JavaScript, at about 1 GFLOP/s. */
  readonly similarityBlock?: SimilarityBlock;
  /** The number of similarities in memory at a time, but at least one row. Default: 256 rows, and at most 2^24 (64 MiB). */
  readonly blockValues?: number;
  /** This progress callback receives the fraction of the queries that are done, after each block. */
  readonly onShare?: ((fractionDone: number) => void) | undefined;
}

/** More rows do not speed up the product. */
const DEFAULT_BLOCK_ROWS = 256;
const MAX_DEFAULT_BLOCK_VALUES = 2 ** 24;

/**
 * The default matrix product, in plain JavaScript. It accumulates in double precision and rounds once, so equal rows tie exactly.
 *
 * @example
 * await plainSimilarityBlock(Float32Array.of(1, 2), Float32Array.of(1, 0, 0, 1), 2); // => Float32Array.of(1, 2)
 */
export const plainSimilarityBlock: SimilarityBlock = (queries_QD, gallery_GD, dimension) => {
  const numQueries = queries_QD.length / dimension;
  const numGallery = gallery_GD.length / dimension;
  const similarities = new Float32Array(numQueries * numGallery);
  for (let q = 0; q < numQueries; q += 1) {
    for (let g = 0; g < numGallery; g += 1) {
      let sum = 0;
      for (let d = 0; d < dimension; d += 1) {
        sum += (queries_QD[q * dimension + d] as number) * (gallery_GD[g * dimension + d] as number);
      }
      similarities[q * numGallery + g] = sum;
    }
  }
  return similarities;
};

/**
 * Calls `visit` for each query in order, with its similarities to the whole gallery. Only one block of similarities is
 * in memory at a time, and `row` is a view that the next call may overwrite.
 */
export async function forEachQuery(
  queries: UnitEmbeddings,
  gallery: UnitEmbeddings,
  options: BlockOptions,
  visit: (query: number, row: Float32Array) => void,
): Promise<void> {
  const defaultValues = Math.min(DEFAULT_BLOCK_ROWS * Math.max(1, gallery.count), MAX_DEFAULT_BLOCK_VALUES);
  const { similarityBlock = plainSimilarityBlock, blockValues = defaultValues } = options;
  if (!(blockValues >= 1)) throw new EvaluationInputError(`blockValues must be at least 1, got ${blockValues}`);
  assertSameDimension(queries, gallery);
  const rowsPerBlock = Math.max(1, Math.floor(blockValues / Math.max(1, gallery.count)));
  for (let first = 0; first < queries.count; first += rowsPerBlock) {
    const numRows = Math.min(rowsPerBlock, queries.count - first);
    const block_QD = queries.values.subarray(first * queries.dimension, (first + numRows) * queries.dimension);
    const similarities = await similarityBlock(block_QD, gallery.values, gallery.dimension);
    assertValidBlock(similarities, numRows, gallery.count);
    for (let row = 0; row < numRows; row += 1) {
      visit(first + row, similarities.subarray(row * gallery.count, (row + 1) * gallery.count));
    }
    options.onShare?.((first + numRows) / queries.count);
  }
}

export function assertSameDimension(queries: UnitEmbeddings, gallery: UnitEmbeddings): void {
  if (queries.dimension === gallery.dimension) return;
  throw new EvaluationInputError(
    `queries have ${queries.dimension} dimensions, the gallery ${gallery.dimension}; embed both with one model`,
  );
}

function assertValidBlock(similarities: Float32Array, numRows: number, numGallery: number): void {
  if (similarities.length !== numRows * numGallery) {
    throw new SimilarityBlockError(
      `gave ${similarities.length} values for ${numRows} queries and ${numGallery} gallery entries`,
    );
  }
  for (let index = 0; index < similarities.length; index += 1) {
    if (!Number.isFinite(similarities[index]))
      throw new SimilarityBlockError(`gave ${similarities[index]} for finite embeddings`);
  }
}
