import { existsSync, readdirSync, statSync } from 'node:fs';
import { type BytesDecoder, bytesDecoder, pictureSheet } from '@circlet/data';
import { type ImageIndex, type IndexModel, isIndex, type Match, openIndex } from '@circlet/index';
import { trainedLabels } from '@circlet/training/record';
import { batcher } from '../batcher.ts';
import type { EmbedDependencies } from '../embed/embed.ts';
import { maybeLayoutOf } from '../embed/layout.ts';
import type { LinkFlags } from '../embed/open-images.ts';
import type { ResidentModel } from '../resident-model.ts';
import { loadResidentIndex, type ResidentIndex } from '../search/resident-index.ts';
import type { Neighbour } from '../search/search-queries.ts';

/** What `--index` names, in any store: a folder, PostgreSQL, or an embeddings file or images that are held in memory. */
export interface ServedIndex extends AsyncDisposable {
  count(): Promise<number>;
  /** Returns the nearest items, nearest first. */
  search(vector: Float32Array, k: number, signal: AbortSignal): Promise<(Match | Neighbour)[]>;
  /** How the images of an embeddings file were prepared, which a query's must be too. */
  readonly like?: Pick<ResidentIndex, 'mirrored' | 'readerVersion'>;
  /** Only a folder and PostgreSQL can be enrolled in. */
  readonly editable?: ImageIndex & {
    /** Returns a JPEG file, or null if the item has no image. A client's own bytes are never served. */
    thumbnail(id: number): Promise<Buffer | null>;
  };
}

const THUMBNAIL = { height: 192, width: 192, channels: 3 } as const;

/** A search needs no compiled graph, so it takes any number of queries up to 32. */
const SEARCH_BATCH_SIZES = Array.from({ length: 32 }, (_, at) => 32 - at);

/** Opens what `--index` names. A missing or empty folder becomes a new index. @throws IndexError, and as `loadResidentIndex` */
export async function openServedIndex(
  location: string,
  model: ResidentModel,
  options: LinkFlags & Pick<EmbedDependencies, 'print' | 'stream'>,
): Promise<ServedIndex> {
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
    return withThumbnails(index);
  }
  const index = await loadResidentIndex(location, { ...options, ...model, model: model.found });
  // One matrix product over the index serves all waiting queries.
  const nearest = batcher(SEARCH_BATCH_SIZES, async (queries: readonly { vector: Float32Array; k: number }[]) => {
    const queries_QD = Float32Array.from(queries.flatMap(({ vector }) => [...vector]));
    const found = await index.search(queries_QD, Math.max(...queries.map(({ k }) => k)));
    return queries.map(({ k }, at) => found[at]?.slice(0, k) ?? []);
  });
  return {
    like: index,
    count: () => Promise.resolve(index.rows),
    search: (vector, k, signal) => nearest({ vector, k }, signal),
    [Symbol.asyncDispose]: () => Promise.resolve(index[Symbol.dispose]()),
  };
}

/** A missing embeddings file is a mistake, and a URL, a range of shards or `emoji` is a data set. */
function isVacant(location: string): boolean {
  if (existsSync(location)) return statSync(location).isDirectory() && readdirSync(location).length === 0;
  return maybeLayoutOf(location) === null && !/:\/\/|[{*]|^emoji$/.test(location);
}

function withThumbnails(index: ImageIndex): ServedIndex {
  let decoder: BytesDecoder | undefined;
  return {
    count: index.count,
    search: (vector, k) => index.search(vector, { k }),
    editable: {
      ...index,
      async thumbnail(id) {
        const bytes = await index.image(id);
        if (bytes === null) return null;
        decoder ??= bytesDecoder({ shape: THUMBNAIL, resize: { fit: 'cover', isPreview: true }, processes: 1 });
        const pixels = await decoder.decode(bytes, `Item ${id}`);
        return (await pictureSheet(pixels, THUMBNAIL, { pictures: [0], columns: 1, mostPixels: THUMBNAIL.width })).jpeg;
      },
    },
    async [Symbol.asyncDispose]() {
      await index.close();
      await decoder?.[Symbol.asyncDispose]();
    },
  };
}
