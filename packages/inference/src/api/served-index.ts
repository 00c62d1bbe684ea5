import { existsSync, readdirSync, statSync } from 'node:fs';
import { type BytesDecoder, bytesDecoder, pictureSheet } from '@circlet/data';
import { type ImageIndex, isIndex, openIndex } from '@circlet/index';
import { trainedLabels } from '@circlet/training/record';
import { batcher } from '../batcher.ts';
import type { EmbedDependencies } from '../embed/embed.ts';
import { maybeLayoutOf } from '../embed/layout.ts';
import type { LinkFlags } from '../embed/open-images.ts';
import type { ResidentModel } from '../resident-model.ts';
import { loadResidentIndex, type ResidentIndex } from '../search/resident-index.ts';
import type { Neighbour } from '../search/search-queries.ts';

/** An index that clients can enrol in. */
interface EditableIndex extends ImageIndex {
  readonly kind: 'editable';
  /** Returns a JPEG file, or null if the item has no image. A client's own bytes are never served. */
  thumbnail(id: number): Promise<Buffer | null>;
}

/** An embeddings file or a folder of images, which is held in memory. */
interface FixedIndex extends Pick<ResidentIndex, 'mirrored' | 'readerVersion'>, AsyncDisposable {
  readonly kind: 'fixed';
  count(): Promise<number>;
  nearest(query: { readonly vector: Float32Array; readonly k: number }, signal: AbortSignal): Promise<Neighbour[]>;
}

export type ServedIndex = EditableIndex | FixedIndex;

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
    const index = await openIndex(location, {
      model: { ...model.info, embed: model.embed, trainedLabels: (items) => trainedLabels(model.found.path, items) },
    });
    if (isNew) options.print(`Created an empty index in ${index.location}`);
    return withThumbnails(index);
  }
  const index = await loadResidentIndex(location, { ...options, ...model, model: model.found });
  return {
    kind: 'fixed',
    mirrored: index.mirrored,
    readerVersion: index.readerVersion,
    count: () => Promise.resolve(index.rows),
    // One matrix product over the index serves all waiting queries.
    nearest: batcher(SEARCH_BATCH_SIZES, async (queries) => {
      const queries_QD = Float32Array.from(queries.flatMap(({ vector }) => [...vector]));
      const found = await index.search(queries_QD, Math.max(...queries.map(({ k }) => k)));
      return queries.map(({ k }, at) => found[at]?.slice(0, k) ?? []);
    }),
    [Symbol.asyncDispose]: () => Promise.resolve(index[Symbol.dispose]()),
  };
}

/** A missing embeddings file is a mistake, and a URL, a range of shards or `emoji` is a data set. */
function isVacant(location: string): boolean {
  if (existsSync(location)) return statSync(location).isDirectory() && readdirSync(location).length === 0;
  return maybeLayoutOf(location) === null && !/:\/\/|[{*]|^emoji$/.test(location);
}

function withThumbnails(index: ImageIndex): EditableIndex {
  let decoder: BytesDecoder | undefined;
  return {
    ...index,
    kind: 'editable',
    async thumbnail(id) {
      const bytes = await index.image(id);
      if (bytes === null) return null;
      decoder ??= bytesDecoder({ shape: THUMBNAIL, resize: { fit: 'cover', isPreview: true }, processes: 1 });
      const pixels = await decoder.decode(bytes, `Item ${id}`);
      return (await pictureSheet(pixels, THUMBNAIL, { pictures: [0], columns: 1, mostPixels: THUMBNAIL.width })).jpeg;
    },
    async [Symbol.asyncDispose]() {
      await index.close();
      await decoder?.[Symbol.asyncDispose]();
    },
  };
}
