import { existsSync, readdirSync, statSync } from 'node:fs';
import { type ImageIndex, type Index, type IndexModel, isIndex, openIndex } from '@circlet/index';
import { trainedLabels } from '@circlet/training/record';
import { batcher } from '../batcher.ts';
import { embeddingFiles, readAbout } from '../embed/about.ts';
import type { EmbedDependencies } from '../embed/embed.ts';
import { maybeLayoutOf } from '../embed/layout.ts';
import type { LinkFlags } from '../embed/open-images.ts';
import type { ResidentModel } from '../resident-model.ts';
import { loadResidentEmbeddings, type ResidentEmbeddings } from '../search/resident-embeddings.ts';
import type { Neighbour } from '../search/search-queries.ts';

/** An embeddings file or a folder of images, which can only be searched. */
export interface ReadOnlyGallery extends Index<Neighbour> {
  /** How its images were prepared, which a query's must be too. */
  readonly like: Pick<ResidentEmbeddings, 'mirrored' | 'readerVersion'>;
}

/** A search needs no compiled graph, so it takes any number of queries up to 32. */
const SEARCH_BATCH_SIZES = Array.from({ length: 32 }, (_, at) => 32 - at);

/** Returns the hash of the model that made what `--index` names, if that is stored. `openServedIndex` reports any fault. */
export async function storedModelHash(location: string | undefined): Promise<string | undefined> {
  if (location === undefined) return undefined;
  try {
    if (!isIndex(location)) return readAbout(embeddingFiles(location).about).model.sha256;
    await using index = await openIndex(location);
    return index.model.sha256;
  } catch {
    return undefined;
  }
}

/** Opens what `--index` names. A missing or empty folder becomes a new index. @throws IndexError, and as `loadResidentEmbeddings` */
export async function openServedIndex(
  location: string,
  model: ResidentModel,
  options: LinkFlags & Pick<EmbedDependencies, 'print' | 'stream'>,
): Promise<ImageIndex | ReadOnlyGallery> {
  const isNew = !isIndex(location) && isVacant(location);
  if (isIndex(location) || isNew) {
    const indexModel: IndexModel = {
      ...model.info,
      embed: model.embed,
      embedFaces: async (image, { scope = 'all', face } = {}) =>
        (await model.embedFaces([image], scope, { face })).flat(),
      trainedLabels: (items) => trainedLabels(model.found.path, items),
    };
    const index = await openIndex(location, { model: indexModel });
    if (isNew) options.print(`Created an empty index in ${index.location}`);
    return index;
  }
  return readOnlyGallery(await loadResidentEmbeddings(location, { ...options, ...model, model: model.found }));
}

function readOnlyGallery(embeddings: ResidentEmbeddings): ReadOnlyGallery {
  // One matrix product over the index serves all waiting queries.
  const nearest = batcher(SEARCH_BATCH_SIZES, async (queries: readonly { vector: Float32Array; k: number }[]) => {
    const queries_QD = Float32Array.from(queries.flatMap(({ vector }) => [...vector]));
    const found = await embeddings.search(queries_QD, Math.max(...queries.map(({ k }) => k)));
    return queries.map(({ k }, at) => found[at]?.slice(0, k) ?? []);
  });
  return {
    like: embeddings, // Queries are decoded and mirrored like these.
    count: () => Promise.resolve(embeddings.rows),
    search: (vector: Float32Array, { k = 10 } = {}) => nearest({ vector, k }),
    [Symbol.asyncDispose]: () => Promise.resolve(embeddings[Symbol.dispose]()),
  };
}

/** Tells whether a new index may be created there: in an empty folder, or at a missing path that names no data. */
function isVacant(location: string): boolean {
  if (existsSync(location)) return statSync(location).isDirectory() && readdirSync(location).length === 0;
  const namesEmbeddingsFile = maybeLayoutOf(location) !== null;
  const namesDataset = /:\/\/|[{*]|^emoji$/.test(location); // This matches a URL, a range of shards or `emoji`.
  return !namesEmbeddingsFile && !namesDataset;
}

export function isEditable(index: ImageIndex | ReadOnlyGallery | null): index is ImageIndex {
  return index !== null && 'enrol' in index;
}
