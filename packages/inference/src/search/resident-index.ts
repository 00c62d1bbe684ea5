import { READER_VERSION, type ReaderVersion } from '@circlet/data';
import { searchGallery, unitEmbeddings } from '@circlet/evaluation';
import { maybeLayoutOf } from '../embed/layout.ts';
import { type LinkFlags, openImages } from '../embed/open-images.ts';
import { engineSimilarity } from '../evaluate/similarity.ts';
import { type EmbeddingIndex, openIndex } from './embedding-index.ts';
import { embedIndex, type IndexOptions } from './image-index.ts';
import { mustHaveMade } from './search.ts';
import { type Neighbour, neighboursOf } from './search-queries.ts';

/** The embeddings of the images to search. They are read and normalised once and stay in memory for many searches. */
export interface ResidentIndex extends Disposable {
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
export async function loadResidentIndex(path: string, options: IndexOptions & LinkFlags): Promise<ResidentIndex> {
  const stored = maybeLayoutOf(path) === null ? null : openIndex(path);
  if (stored !== null) mustHaveMade(stored, options.model, options.tensors);
  const index = stored ?? (await embedFolder(path, options));
  const { rows, dimension, mirrored } = index.about;
  const blocks: Float32Array[] = [];
  for await (const block of index.blocks()) blocks.push(unitEmbeddings(block, dimension, 'gallery row').values);
  const items = await index.itemsOf(new Set(Array(rows).keys()));
  const similarityBlock = engineSimilarity();
  return {
    rows,
    mirrored,
    readerVersion: stored === null ? READER_VERSION : (stored.about.data.readerVersion ?? 1),
    async search(queries, numNeighbours) {
      const found = await searchGallery({
        queries,
        dimension,
        numNeighbours,
        blocks,
        isNormalized: true,
        similarityBlock,
      });
      return Array.from({ length: queries.length / dimension }, (_, query) => neighboursOf(found, query, items));
    },
    [Symbol.dispose]: similarityBlock[Symbol.dispose],
  };
}

async function embedFolder(path: string, options: IndexOptions & LinkFlags): Promise<EmbeddingIndex> {
  await using dataset = await openImages(path, 'auto', { outsideLinks: options.outsideLinks === true });
  dataset.caveats.forEach((caveat) => options.print(`${dataset.name}: ${caveat}`));
  return await embedIndex(path, dataset, options);
}
