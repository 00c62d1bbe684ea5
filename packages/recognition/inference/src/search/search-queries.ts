import { type GalleryNeighbours, searchGallery } from '@circlet/evaluation';
import type { EmbeddedBlock } from '../embed/embed-images.ts';
import type { EmbeddedItem } from '../embed/layout.ts';
import { engineSimilarity } from '../evaluate/similarity.ts';
import type { EmbeddingRows } from './embedding-index.ts';

// Shapes: Q = queries, B = the images of one block, D = dimension, K = neighbours.

/** A query and its neighbours, nearest first. */
export interface SearchResult {
  readonly query: EmbeddedItem;
  readonly neighbours: readonly Neighbour[];
}

export interface Neighbour extends EmbeddedItem {
  /** The neighbour's row in the index. */
  readonly row: number;
  /** The cosine similarity to the query. */
  readonly similarity: number;
}

export interface Queries {
  readonly items: readonly EmbeddedItem[];
  readonly embeddings_QD: Float32Array;
}

/** Concatenates the blocks of embedded queries into one matrix. */
export async function collect(blocks: AsyncIterable<EmbeddedBlock>): Promise<Queries> {
  const items: EmbeddedItem[] = [];
  const rows: Float32Array[] = [];
  for await (const block of blocks) {
    items.push(...block.items);
    rows.push(block.rows_BD);
  }
  const embeddings_QD = new Float32Array(rows.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const block of rows) {
    embeddings_QD.set(block, at);
    at += block.length;
  }
  return { items, embeddings_QD };
}

/** Finds each query's nearest neighbours in an index, the saved embeddings of a gallery, by TensorFlow's matmul. */
export async function searchQueries(
  index: EmbeddingRows,
  { items, embeddings_QD: queries }: Queries,
  numNeighbours: number,
): Promise<SearchResult[]> {
  using similarityBlock = engineSimilarity();
  async function* blocks(): AsyncGenerator<Float32Array> {
    for await (const block of index.blocks()) {
      yield block;
      // Disposing frees the finished block on the device, and leaves `similarityBlock` usable for the next one.
      similarityBlock[Symbol.dispose]();
    }
  }
  const { dimension } = index.about;
  const found = await searchGallery({ queries, dimension, numNeighbours, blocks: blocks(), similarityBlock });
  // An index of fewer than K rows pads the results with -1.
  const itemsByRow = await index.itemsOf(new Set(found.rows_QK.filter((row) => row >= 0)));
  return items.map((query, position) => ({ query, neighbours: neighboursOf(found, position, itemsByRow) }));
}

function neighboursOf(
  { rows_QK, similarities_QK, numNeighbours }: GalleryNeighbours,
  query: number,
  itemsByRow: ReadonlyMap<number, EmbeddedItem>,
): Neighbour[] {
  const begin = query * numNeighbours;
  const rows = [...rows_QK.subarray(begin, begin + numNeighbours)].filter((row) => row >= 0);
  return rows.map((row, rank) => ({
    row,
    ...(itemsByRow.get(row) as EmbeddedItem),
    similarity: similarities_QK[begin + rank] as number,
  }));
}
