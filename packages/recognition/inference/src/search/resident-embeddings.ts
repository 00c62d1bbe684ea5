import { READER_VERSION, type ReaderVersion } from '@circlet/data';
import { unitEmbeddings } from '@circlet/evaluation';
import { flatSearch, type Hit } from '@circlet/index';
import { rememberedLabels } from '@circlet/training/loader';
import { type EmbeddedItem, maybeLayoutOf } from '../embed/layout.ts';
import { type LinkFlags, openImages } from '../embed/open-images.ts';
import { type EmbeddingRows, openEmbeddingsFile } from './embedding-index.ts';
import { embedIndex, type IndexOptions } from './image-index.ts';
import { mustHaveMade } from './search.ts';
import type { Neighbour } from './search-queries.ts';

/** A file is read in blocks this small, so that loading needs little memory beside the vectors. */
const BLOCK_VALUES = 2 ** 18;

/** The embeddings of the images to search. They are read and normalised once and stay in memory for many searches. */
export interface ResidentEmbeddings extends Disposable {
  readonly rows: number;
  /** Whether its embeddings include those of the mirror images, so that a query's must too. */
  readonly mirrored: boolean;
  /** The version of the rules by which the index's images were decoded. Queries must be decoded by the same. */
  readonly readerVersion: ReaderVersion;
  /** Returns the `k` nearest images of each of Q queries of D dimensions, nearest first. */
  search(queries_QD: Float32Array, k: number): Promise<Neighbour[][]>;
}

/**
 * Loads a file that `embed` wrote, or embeds a folder or data set.
 * @throws WorkerUsageError if another model made the file; EmbeddingsDamagedError, DataError
 */
export async function loadResidentEmbeddings(
  path: string,
  options: IndexOptions & LinkFlags,
): Promise<ResidentEmbeddings> {
  const hasEmbeddingsExtension = maybeLayoutOf(path) !== null;
  const stored = hasEmbeddingsExtension ? openEmbeddingsFile(path, BLOCK_VALUES) : null;
  // This throws unless the file records the hash of this model.
  if (stored !== null) mustHaveMade(stored, options.model, options.tensors);
  const index = stored ?? (await embedFolder(path, options));
  const { rows, dimension, mirrored } = index.about;
  const unitRows = (matrix: Float32Array, what: string, firstRow = 0): Float32Array[] => {
    const { values, count } = unitEmbeddings(matrix, dimension, what, firstRow);
    return Array.from({ length: count }, (_, row) => values.subarray(row * dimension, (row + 1) * dimension));
  };
  let vectors = flatSearch(dimension);
  let numRows = 0;
  for await (const block of index.blocks()) {
    for (const vector of unitRows(block, 'gallery row', numRows)) vectors.add(numRows++, vector);
  }
  const items = await index.itemsOf(new Set(Array(rows).keys()));
  const neighbourOf = ({ id: row, similarity }: Hit): Neighbour => ({
    row,
    ...(items.get(row) as EmbeddedItem),
    similarity,
  });
  return {
    rows,
    mirrored,
    readerVersion: stored === null ? READER_VERSION : (stored.about.data.readerVersion ?? 1),
    search(queries_QD, k) {
      const queries = unitRows(queries_QD, 'query').map((vector) => ({ vector }));
      return Promise.resolve(vectors.nearest(queries, k).map((hits) => hits.map(neighbourOf)));
    },
    // An empty replacement lets the garbage collector free the vectors.
    [Symbol.dispose]: () => void (vectors = flatSearch(dimension)),
  };
}

async function embedFolder(path: string, options: IndexOptions & LinkFlags): Promise<EmbeddingRows> {
  const { outsideLinks = false, classLevel = rememberedLabels(options.model.recipe.data).classLevel } = options;
  await using dataset = await openImages(path, 'auto', { outsideLinks, classLevel });
  dataset.caveats.forEach((caveat) => options.print(`${dataset.name}: ${caveat}`));
  return await embedIndex(path, dataset, options);
}
