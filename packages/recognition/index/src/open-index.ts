// An index holds labelled embeddings in a store, which is SQLite or PostgreSQL, and names new images by them.
import { existsSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { isRecord, pendingCalls } from '@circlet/common';
import { calibrator } from './calibrator.ts';
import type {
  EnrolmentWarning,
  IdentifyImageOptions,
  ImageIndex,
  IndexModel,
  ItemChange,
  NewItem,
} from './contract.ts';
import { curator, curators } from './curator.ts';
import { readDismissals } from './dismissals.ts';
import { enroller } from './enrol.ts';
import { IndexInputError } from './errors.ts';
import { groupPhotos } from './group-photos.ts';
import { identify, identifyBoxes, identifyFaces, nearest, vectorOf } from './identify.ts';
import {
  checkedChange,
  checkedIds,
  checkedInteger,
  checkedKeys,
  checkedLabel,
  checkedThreshold,
  isVector,
  snapshotOf,
  snapshotsOf,
} from './inputs.ts';
import { runJob } from './maintenance.ts';
import { openStore } from './open-store.ts';
import { isPostgresUrl } from './postgres-store.ts';
import { reembed } from './reembed.ts';
import { imageOf } from './regions.ts';
import { SQLITE_FILE } from './sqlite-folder.ts';
import { assertSameModel, type RowChange, type Store } from './store.ts';

/** The options of {@link openIndex}. */
export interface OpenIndexOptions {
  /** The model that embeds the images. Without one you can list and remove the items of an existing index, and use vectors. */
  readonly model?: IndexModel | undefined;
  /** Whether a missing index is created, which needs `model`. The default is true. */
  readonly create?: boolean | undefined;
  /** Whether an index of another model is embedded again with this one, rather than refused. */
  readonly reembed?: boolean | undefined;
  /** Receives the number of items that have been embedded again. An error that it throws leaves the index unchanged. */
  readonly onProgress?: ((numDone: number, numItems: number) => void) | undefined;
  /** Receives what is doubtful about an item of `add` or `addAll`. By default that goes to `process.emitWarning`. */
  readonly onWarning?: ((warning: EnrolmentWarning & { readonly id: number }) => void) | undefined;
}

/** Each item that `suspects` checks costs a search of the whole index. */
export const MAX_CHECKED_ITEMS = 20_000;

/** Tells an index from an embeddings file or a folder of images, without opening it. */
export function isIndex(location: string): boolean {
  return isPostgresUrl(location) || existsSync(join(location, SQLITE_FILE));
}

/** Opens or creates an index in a folder or at a `postgres://` URL. @throws IndexError */
export async function openIndex(location: string, options: OpenIndexOptions = {}): Promise<ImageIndex> {
  checkedKeys(options, 'model', 'create', 'reembed', 'onProgress', 'onWarning');
  const { model, create = true, onWarning = emitWarning } = options;
  if (
    model !== undefined &&
    !(isRecord(model) && typeof model.sha256 === 'string' && Number.isInteger(model.dimension))
  ) {
    throw new IndexInputError("Expected a loaded model, as in: { model: await loadModel('runs/latest') }");
  }
  if (typeof location !== 'string' || location === '' || (/^[\w+]+:\/\//.test(location) && !isPostgresUrl(location))) {
    throw new IndexInputError('Expected the location of an index to be a local folder or a postgres:// URL.');
  }
  // A missing store is created for the model in the second argument. With null, it is an error.
  const store = await openStore(location, create ? (model ?? null) : null);
  let variant: (IndexModel & AsyncDisposable) | null = null;
  try {
    const stored = (await store.state()).model;
    if (model === undefined) return indexOn(store, { ...stored, embed: refuseImages }, onWarning);
    if (options.reembed === true && model.sha256 !== stored.sha256) await reembed(store, model, options.onProgress);
    else {
      if (model.sha256 !== stored.sha256) variant = (await model.loadVariant?.(stored.sha256)) ?? null;
      assertSameModel(store.location, stored, variant ?? model);
    }
    // The index records the model's path. A new path replaces it on request, or if the old one is gone.
    const isModelPathGone = stored.source !== undefined && isAbsolute(stored.source) && !existsSync(stored.source);
    if (model.sha256 === stored.sha256 && model.source !== undefined && model.source !== stored.source) {
      if (options.reembed === true) await store.writeSource(model);
      // An index on a read-only disk still opens.
      else if (isModelPathGone) await store.writeSource(model).catch(() => undefined);
    }
    return indexOn(store, variant ?? model, onWarning, variant);
  } catch (error) {
    await variant?.[Symbol.asyncDispose]();
    await store.close();
    throw error;
  }
}

function refuseImages(): never {
  throw new IndexInputError('An index needs a model to embed images. Open it with: openIndex(location, { model })');
}

function emitWarning({ id, message }: EnrolmentWarning & { readonly id: number }): void {
  process.emitWarning(`Item ${id}: ${message}`, 'CircletWarning');
}

/** Returns the public methods of an open index, which validate their arguments and delegate the work. */
function indexOn(
  store: Store,
  model: IndexModel,
  onWarning: NonNullable<OpenIndexOptions['onWarning']>,
  ownedModel: AsyncDisposable | null = null,
): ImageIndex {
  const thresholds = calibrator(store, model);
  const gallery = { store, model, thresholds };
  const { run, close } = pendingCalls(
    async () => {
      await using _model = ownedModel;
      await thresholds.stop();
      await store.close();
    },
    () => new IndexInputError(`${store.location} is closed. Open it again with openIndex.`),
  );
  // `close` waits for the running calls of a tracked method, and later calls are refused.
  const tracked =
    <Args extends unknown[], Result>(method: (...args: Args) => Promise<Result>) =>
    (...args: Args): Promise<Result> =>
      run(() => method(...args));

  const enrol = enroller(store, model, {
    identify: identify.bind(null, gallery),
    threshold: async () => (await thresholds.current({})).threshold,
  });
  async function addAll(items: readonly NewItem[]): Promise<number[]> {
    const enrolled = await enrol(snapshotsOf(items), { skipsKnown: false });
    for (const { id, warnings } of enrolled) warnings.forEach((warning) => onWarning({ ...warning, id }));
    return enrolled.map(({ id }) => id);
  }

  const edits = curator(store, model, enrol, thresholds);
  const index: ImageIndex = {
    location: store.location,
    model: { sha256: model.sha256, dimension: model.dimension, source: model.source },
    addAll: tracked(addAll),
    add: tracked(async (item, options) => {
      checkedKeys(options, 'label', 'metadata', 'keepImage', 'box');
      const [id] = await addAll([{ ...options, ...(isVector(item) ? { vector: item } : { image: item }) }]);
      return id as number;
    }),
    enrol: tracked((items) => enrol(snapshotsOf(items), { skipsKnown: true })),
    group: tracked((paths, options) => {
      if (model.embed === refuseImages) refuseImages(); // The index was opened without a model.
      const labelOf = async (vector: Float32Array): Promise<string | null> => {
        // These labels are stored, so an estimated threshold does not do.
        await thresholds.settle();
        return (await identify(gallery, vector)).label;
      };
      return groupPhotos(paths, model, options, { store, identify: labelOf });
    }),
    rename: tracked((from, to) => edits.relabel('rename', { label: from }, to)),
    merge: tracked((from, into) => edits.relabel('merge', { label: from }, into)),
    move: tracked((ids, label) => edits.relabel('move', { ids: checkedIds(ids) }, label)),
    split: tracked((ids) => edits.split({ ids: checkedIds(ids) })),
    update: tracked((changes) => update(store, model, changes)),
    labels: tracked(async () => (await store.labels()).sort((a, b) => (a.label < b.label ? -1 : 1))),
    backup: tracked((folder) => {
      if (typeof folder === 'string' && folder !== '' && !folder.includes('://')) return store.backup(folder);
      throw new IndexInputError('Expected the place of a backup to be a local folder.');
    }),
    remove: tracked((which) => {
      if (!isRecord(which)) return edits.remove({ ids: checkedIds(which) });
      // An item of `list` or `search` has a label too, and must not take the label's other items with it.
      if ('id' in which)
        throw new IndexInputError('Expected an id or a label, got an item. Erase it with: remove(item.id)');
      return edits.remove(checkedKeys(which, 'label'));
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
    image: tracked((id) => imageById(store, model, id)),
    search: tracked(async (query, options = {}) => {
      const { k, threshold = -1 } = checkedKeys(options, 'k', 'threshold');
      checkedThreshold(threshold);
      const matches = await nearest(gallery, await vectorOf(gallery, snapshotOf(query)), k);
      return matches.filter(({ similarity }) => similarity >= threshold);
    }),
    identify: tracked((source, given: IdentifyImageOptions = {}) => {
      const query = snapshotOf(source);
      const { boxes, ...options } = checkedKeys(given, 'k', 'threshold', 'falseIdentificationRate', 'boxes');
      return boxes === undefined ? identify(gallery, query, options) : identifyBoxes(gallery, query, boxes, options);
    }),
    identifyFaces: tracked(identifyFaces.bind(null, gallery)),
    calibrate: tracked((options = {}) =>
      thresholds.recalibrate(checkedKeys(options, 'falseIdentificationRate').falseIdentificationRate),
    ),
    suspects: tracked(async () => {
      const found = await runJob('suspects', store, model, MAX_CHECKED_ITEMS);
      const isDismissed = await readDismissals(store);
      return found.filter(({ kind, item, other }) => !isDismissed(kind, item, other.label));
    }),
    close,
    [Symbol.asyncDispose]: close,
  };
  curators.set(index, edits);
  return index;
}

async function imageById(store: Store, model: IndexModel, id: number): Promise<Buffer | null> {
  const [item] = await store.list({ ids: [checkedInteger('an id', id, 1)] });
  return item === undefined ? null : await imageOf(store, item, model);
}

async function update(store: Store, model: IndexModel, changes: readonly ItemChange[]): Promise<void> {
  const rows: RowChange[] = [];
  for (const { keepImage, ...row } of changes.map(checkedChange)) {
    const needsCopy = keepImage === true && (await store.image(row.id)) === null;
    rows.push({ ...row, image: needsCopy ? await imageById(store, model, row.id) : null });
  }
  await store.update(rows);
}
