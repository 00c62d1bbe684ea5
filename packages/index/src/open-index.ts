import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { formatCount, isRecord, pendingCalls, readable } from '@circlet/common';
import { imageDigest } from '@circlet/data';
import { fingerprintOfFile } from '@circlet/data/copies';
import { calibrator } from './calibrator.ts';
import type {
  Calibration,
  EmbeddedFace,
  Identification,
  IdentifyOptions,
  ImageIndex,
  IndexItem,
  IndexModel,
  Match,
  NewItem,
  Query,
} from './contract.ts';
import { type IndexError, IndexImagesError, IndexInputError } from './errors.ts';
import {
  checkedInteger,
  checkedKeys,
  checkedLabel,
  checkedMetadata,
  checkedThreshold,
  imageBytes,
  isVector,
  pathOf,
  unitVector,
} from './inputs.ts';
import { isPostgresUrl, openPostgresStore } from './postgres-store.ts';
import { MIN_DISTANCE, NEIGHBOURS, scoreLabels } from './score-labels.ts';
import { openSqliteStore, SQLITE_FILE } from './sqlite-store.ts';
import { assertSameModel, type NewRow, type Store } from './store.ts';
import { findSuspects } from './suspects.ts';

/** The options of {@link openIndex}. */
export interface OpenIndexOptions {
  /** The model that embeds the images. Without one you can list and remove items, and use vectors. */
  readonly model?: IndexModel | undefined;
  /** Whether a missing index is created. The default is true. */
  readonly create?: boolean | undefined;
  /** Whether an index of another model is embedded again with this one, rather than refused. */
  readonly reembed?: boolean | undefined;
  /** Receives the number of items that have been embedded again. An error that it throws leaves the index unchanged. */
  readonly onProgress?: ((numDone: number, numItems: number) => void) | undefined;
}

type Answer = Pick<Identification, 'label' | 'similarity' | 'neighbours'>;

const DEFAULT_NEIGHBOURS = 10;
const IMAGES_PER_BATCH = 32;
/** An error describes this many items, and its remedy lists this many ids. */
const [MAX_NAMED_ITEMS, MAX_REMOVED_IDS] = [20, 1000];

/** Tells an index from an embeddings file or a folder of images, without opening it. */
export function isIndex(location: string): boolean {
  return isPostgresUrl(location) || existsSync(join(location, SQLITE_FILE));
}

/** Opens or creates an index in a folder or at a `postgres://` URL. @throws IndexError */
export async function openIndex(location: string, options: OpenIndexOptions = {}): Promise<ImageIndex> {
  const { model, create = true } = checkedKeys(options, 'model', 'create', 'reembed', 'onProgress');
  if (
    model !== undefined &&
    !(isRecord(model) && typeof model.sha256 === 'string' && Number.isInteger(model.dimension))
  ) {
    throw new IndexInputError("Expected a loaded model, as in: { model: await loadModel('runs/latest') }");
  }
  if (typeof location !== 'string' || location === '' || (/^[\w+]+:\/\//.test(location) && !isPostgresUrl(location))) {
    throw new IndexInputError('Expected the location of an index to be a local folder or a postgres:// URL.');
  }
  const openStore = isPostgresUrl(location) ? openPostgresStore : openSqliteStore;
  const store = await openStore(location, create ? (model ?? null) : null);
  try {
    const stored = (await store.state()).model;
    if (model === undefined) return indexOn(store, { ...stored, embed: refuseImages });
    if (options.reembed === true && model.sha256 !== stored.sha256) await reembed(store, model, options.onProgress);
    else assertSameModel(store.location, stored, model);
    return indexOn(store, model);
  } catch (error) {
    await store.close();
    throw error;
  }
}

function refuseImages(): never {
  throw new IndexInputError('An index needs a model to embed images. Open it with: openIndex(location, { model })');
}

function indexOn(store: Store, model: IndexModel): ImageIndex {
  const thresholds = calibrator(store, model);
  const { run, close } = pendingCalls(
    async () => {
      await thresholds.stop();
      await store.close();
    },
    () => new IndexInputError(`${store.location} is closed. Open it again with openIndex.`),
  );
  const tracked =
    <Args extends unknown[], Result>(method: (...args: Args) => Promise<Result>) =>
    (...args: Args): Promise<Result> =>
      run(() => method(...args));

  async function addAll(items: readonly NewItem[]): Promise<number[]> {
    if (!Array.isArray(items as unknown)) {
      throw new IndexInputError("Expected an array of items, as in: addAll([{ image: 'a.jpg', label: 'blue-mug' }])");
    }
    const rows: NewRow[] = [];
    for (let first = 0; first < items.length; first += IMAGES_PER_BATCH) {
      rows.push(...(await Promise.all(items.slice(first, first + IMAGES_PER_BATCH).map((item) => rowOf(item, model)))));
    }
    return await store.add(model, rows);
  }
  async function vectorOf(query: Query): Promise<Float32Array> {
    return isVector(query) ? unitVector(query, model) : await embed(model, pathOf(query) ?? (await imageBytes(query)));
  }
  async function nearest(vector: Float32Array, k: number = DEFAULT_NEIGHBOURS): Promise<Match[]> {
    const [matches = []] = await store.nearest(model, [{ vector }], checkedInteger('k', k, 1));
    // Rounding may carry an image's similarity to itself past 1, or leave it short of a threshold of 1.
    return matches.map((match) => ({
      ...match,
      similarity: match.similarity > 1 - MIN_DISTANCE ? 1 : Math.max(-1, match.similarity),
    }));
  }
  async function answerFor(query: Query, calibration: Calibration, k = DEFAULT_NEIGHBOURS): Promise<Answer> {
    const vector = await vectorOf(query);
    const matches = await nearest(vector, Math.max(NEIGHBOURS, checkedInteger('k', k, 1)));
    // A caller's threshold is one for pairs of images, so it applies to the nearest item.
    const [[best] = []] =
      calibration.basis === 'given'
        ? [matches]
        : await scoreLabels(store, model, [{ vector, neighbours: matches.slice(0, NEIGHBOURS) }]);
    const label = best !== undefined && best.similarity >= calibration.threshold ? best.label : null;
    return { label, similarity: best?.similarity ?? null, neighbours: matches.slice(0, k) };
  }

  async function identify(query: Query, options: IdentifyOptions = {}): Promise<Identification> {
    const { k } = checkedKeys(options, 'k', 'threshold', 'falseIdentificationRate');
    if (model.faces === true && model.embedFaces !== undefined && !isVector(query)) {
      return await identifyFaces(await model.embedFaces(pathOf(query) ?? (await imageBytes(query))), options);
    }
    const calibration = await thresholds.current(options);
    return { ...(await answerFor(query, calibration, k)), ...calibration };
  }
  async function identifyFaces(found: readonly EmbeddedFace[], options: IdentifyOptions = {}): Promise<Identification> {
    const { k } = checkedKeys(options, 'k', 'threshold', 'falseIdentificationRate');
    const calibration = await thresholds.current(options);
    const faces = await Promise.all(
      found.map(async ({ embedding, ...face }) => ({
        ...face,
        ...(await answerFor(embedding, calibration, k)),
      })),
    );
    const { label = null, similarity = null, neighbours = [] } = faces[0] ?? {};
    return { label, similarity, neighbours, ...calibration, faces };
  }

  return {
    location: store.location,
    model: { sha256: model.sha256, dimension: model.dimension, source: model.source },
    addAll: tracked(addAll),
    add: tracked(async (item, options) => {
      checkedKeys(options, 'label', 'metadata', 'keepImage');
      const [id] = await addAll([{ ...options, ...(isVector(item) ? { vector: item } : { image: item }) }]);
      return id as number;
    }),
    remove: tracked((which) => {
      if (!isRecord(which)) return store.remove([which].flat().map((id) => checkedInteger('an id', id, 1)));
      // An item of `list` or `search` has a label too, and must not take the label's other items with it.
      if ('id' in which)
        throw new IndexInputError('Expected an id or a label, got an item. Erase it with: remove(item.id)');
      return store.remove({ label: checkedLabel(checkedKeys(which, 'label').label) });
    }),
    list: tracked((options = {}) => {
      const { label, after, limit } = checkedKeys(options, 'label', 'after', 'limit');
      return store.list({
        label: label === undefined ? label : checkedLabel(label),
        after: checkedInteger('after', after ?? 0, 0),
        limit: limit === undefined ? limit : checkedInteger('limit', limit, 1),
      });
    }),
    count: tracked(async () => (await store.state()).count),
    image: tracked(async (id) => {
      const [item] = await store.list({ after: checkedInteger('an id', id, 1) - 1, limit: 1 });
      return item?.id === id ? await imageOf(store, item) : null;
    }),
    search: tracked(async (query, options = {}) => {
      const { k, threshold = -1 } = checkedKeys(options, 'k', 'threshold');
      checkedThreshold(threshold);
      return (await nearest(await vectorOf(query), k)).filter(({ similarity }) => similarity >= threshold);
    }),
    identify: tracked(identify),
    identifyFaces: tracked(identifyFaces),
    calibrate: tracked((options = {}) =>
      thresholds.recalibrate(checkedKeys(options, 'falseIdentificationRate').falseIdentificationRate),
    ),
    suspects: tracked(() => findSuspects(store, model)),
    close,
    [Symbol.asyncDispose]: close,
  };
}

/** The model gathers concurrent calls into batches. */
async function embed(model: IndexModel, image: Uint8Array | string): Promise<Float32Array> {
  return unitVector((await model.embed([image]))[0] as Float32Array, model);
}

async function rowOf(item: NewItem, model: IndexModel): Promise<NewRow> {
  checkedKeys(item, 'image', 'vector', 'label', 'metadata', 'keepImage');
  const { image, vector, label, metadata, keepImage } = item;
  const fields = { label: checkedLabel(label), metadata: checkedMetadata(metadata) };
  if (image === undefined) {
    return {
      ...fields,
      vector: unitVector(vector as Float32Array, model),
      path: null,
      digest: null,
      image: null,
      fingerprint: null,
    };
  }
  const [path, bytes] = [pathOf(image), await imageBytes(image)];
  return {
    ...fields,
    vector: vector === undefined ? await embed(model, path ?? bytes) : unitVector(vector, model),
    path: path && resolve(path),
    digest: imageDigest(bytes),
    image: (keepImage ?? path === null) ? bytes : null,
    fingerprint: await fingerprintOfFile(bytes),
  };
}

/** Returns the kept copy of an item's image, or else the file at its path if that still has the same content. */
async function imageOf(store: Store, { id, path, digest }: IndexItem): Promise<Buffer | null> {
  const bytes = (await store.image(id)) ?? (path === null ? null : await imageBytes(path).catch(() => null));
  return bytes !== null && imageDigest(bytes) === digest ? bytes : null;
}

/** Embeds all items with a new model and then switches in one transaction. Others can use the index until then. */
async function reembed(store: Store, model: IndexModel, onProgress: OpenIndexOptions['onProgress']): Promise<void> {
  const vectors = new Map<number, Float32Array>();
  do {
    const items = (await store.list({})).filter(({ id }) => !vectors.has(id));
    const numItems = vectors.size + items.length;
    const lost = new Set<number>();
    for (let first = 0; first < items.length; first += IMAGES_PER_BATCH) {
      const embedding = items.slice(first, first + IMAGES_PER_BATCH).map(async (item) => {
        const bytes = await imageOf(store, item);
        if (bytes === null) lost.add(item.id);
        // After a loss the rest is only read, so that the error soon names all that is lost.
        else if (lost.size === 0) vectors.set(item.id, await embed(model, bytes));
      });
      await Promise.all(embedding);
      onProgress?.(vectors.size, numItems);
    }
    // An item that was removed in the meantime is no loss.
    const missing = lost.size === 0 ? [] : (await store.list({})).filter(({ id }) => lost.has(id));
    if (missing.length > 0) throw lostImagesError(store.location, missing);
  } while (!(await store.replaceVectors(model, vectors)));
}

function lostImagesError(location: string, items: readonly IndexItem[]): IndexError {
  const lines = items
    .slice(0, MAX_NAMED_ITEMS)
    .map(({ id, label, path }) => `  ${id} ${label}: ${path === null ? 'no image was kept' : readable(path, 500)}`);
  const ids = items.slice(0, MAX_REMOVED_IDS).map(({ id }) => id);
  if (items.length > lines.length) lines.push(`  and ${formatCount(items.length - lines.length)} more`);
  return new IndexImagesError(
    `${location} is unchanged, because the images of these items have gone or changed:\n${lines.join('\n')}\nRestore the files, or erase the items with: circlet index remove --index=${location} ${ids.join(' ')}`,
  );
}
