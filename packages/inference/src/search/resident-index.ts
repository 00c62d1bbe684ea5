import { formatCount } from '@circlet/common';
import { READER_VERSION, type ReaderVersion } from '@circlet/data';
import { searchGallery, unitEmbeddings } from '@circlet/evaluation';
import type { Trainer } from '@circlet/training';
import { maybeLayoutOf } from '../embed/layout.ts';
import { type LinkFlags, openImages } from '../embed/open-images.ts';
import type { ProgressStream } from '../embed/progress-line.ts';
import { engineSimilarity } from '../evaluate/similarity.ts';
import { type EmbeddingTensors, type FoundModel, modelHash } from '../open-model.ts';
import { type EmbeddingIndex, openIndex } from './embedding-index.ts';
import { embedIndex } from './image-index.ts';
import { mustHaveMade } from './search.ts';
import { type Neighbour, neighboursOf } from './search-queries.ts';

/** An index that is read and normalised once and stays in memory, for many searches. */
export interface ResidentIndex extends Disposable {
  readonly rows: number;
  /** Whether its embeddings include those of the mirror images, so that a query's must too. */
  readonly mirrored: boolean;
  /** Queries are decoded as the index's images were. */
  readonly readerVersion: ReaderVersion;
  /** Returns the `k` nearest images of each query, nearest first. */
  search(queries_QD: Float32Array, k: number): Promise<Neighbour[][]>;
}

export interface ResidentIndexOptions extends LinkFlags {
  readonly model: FoundModel;
  readonly tensors: EmbeddingTensors;
  readonly trainer: Pick<Trainer, 'embed'>;
  readonly print: (line: string) => void;
  readonly stream: ProgressStream;
}

/**
 * Loads a file that `embed` wrote, or embeds a folder or data set.
 *
 * @throws WorkerUsageError if another model made the file; EmbeddingsDamagedError, DataError
 */
export async function loadResidentIndex(path: string, options: ResidentIndexOptions): Promise<ResidentIndex> {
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

async function embedFolder(path: string, options: ResidentIndexOptions): Promise<EmbeddingIndex> {
  const { model, tensors, trainer, print, stream } = options;
  const { recipe } = model;
  await using dataset = await openImages(path, 'auto', { outsideLinks: options.outsideLinks === true });
  dataset.caveats.forEach((caveat) => print(`${dataset.name}: ${caveat}`));
  const settings = { recipe, trainer, unitLength: true, mirrored: false, maxBroken: recipe.data.maxBroken };
  const index = await embedIndex({ path, dataset, model: modelHash(recipe, tensors) }, settings, stream);
  const numCorrupt = dataset.items.length - index.about.rows;
  if (numCorrupt > 0) print(`${formatCount(numCorrupt)} corrupt images of ${path} were skipped`);
  return index;
}
