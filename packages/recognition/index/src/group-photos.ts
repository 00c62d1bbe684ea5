// Sorts photos into groups, such as one for each person. What gets a label is a part: a face, or else the whole image.
//
// For example, a photo shows Ann and a stranger. Ann's face clusters with others, so it is enrolled as an item of the
// index, with the label `group-3`. The stranger's face matches none, so its embedding waits for the next call in the
// list `alone` of the photo's record. A photo is known by its pixels, so none is embedded twice.
import { resolve } from 'node:path';
import { type ImageReads, readsOfFiles } from '@circlet/data/internal';
import type { GroupedPhotos, GroupPhotosOptions, IndexItem, IndexModel } from './contract.ts';
import { dissolveGroups } from './dissolve-groups.ts';
import { embedPhotos, type PhotoFile } from './embed-photos.ts';
import { enrolParts } from './enrol-parts.ts';
import { IndexInputError } from './errors.ts';
import { checkedKeys, checkedThreshold, maybeImageBytes } from './inputs.ts';
import type { Entry, ItemsByPhoto, PhotoKey } from './known-photos.ts';
import { followMovedFiles, gonePhotos, goneTest, itemsByPhoto, outdatedRecords } from './known-photos.ts';
import { labelParts, type Photo } from './label-parts.ts';
import { type LiveLabels, liveLabels } from './live-labels.ts';
import { openStore } from './open-store.ts';
import { FILE_KEYS, photoKeys } from './photo-keys.ts';
import { type Part, type PhotoRecord, readRecords, writeRecords } from './photo-records.ts';
import { imageOf } from './regions.ts';
import type { Store } from './store.ts';

interface TargetIndex {
  readonly store: Store;
  identify(vector: Float32Array): Promise<string | null>;
}

interface CacheOption {
  /** Without an index, this folder keeps the embeddings for the next call. */
  readonly cache?: string | undefined;
}

/** Groups photos, and adds the groups to the `target` index if there is one. @throws IndexError */
export async function groupPhotos(
  paths: readonly string[],
  model: IndexModel,
  options: GroupPhotosOptions & CacheOption = {},
  target?: TargetIndex,
): Promise<GroupedPhotos> {
  const { threshold, cache } = checkedKeys(options, 'threshold', 'onThreshold', 'cache', 'signal', 'onProgress');
  if (threshold !== undefined) checkedThreshold(threshold);
  if (!Array.isArray(paths as unknown) || paths.some((path) => typeof path !== 'string')) {
    throw new IndexInputError("Expected a list of image files, as in: group(['a.jpg', 'b.jpg'])");
  }
  if (target !== undefined || cache === undefined) return await groupWith(target?.store, paths, model, options, target);
  const recordStore = await openStore(cache, model);
  return await groupWith(recordStore, paths, model, options).finally(() => recordStore.close());
}

async function groupWith(
  recordStore: Store | undefined,
  paths: readonly string[],
  model: IndexModel,
  options: GroupPhotosOptions,
  target?: TargetIndex,
): Promise<GroupedPhotos> {
  const { threshold, onThreshold, signal } = options;
  const store = target?.store;
  const records = recordStore ? await readRecords(recordStore) : new Map<string, PhotoRecord>();
  const keys = store ? await photoKeys(store, model, records) : FILE_KEYS;
  async function save(changed: readonly Entry[]): Promise<void> {
    for (const [digest, record] of changed) records.set(digest, record);
    if (recordStore) await writeRecords(recordStore, changed);
  }

  // 1. The photos that lack a record are embedded.
  const countChanges = async (): Promise<number> => (await store?.state())?.changes ?? 0;
  const changesAtStart = await countChanges();
  let items = await itemsByPhoto(store, model, keys);
  const absolute = paths.map((path) => resolve(path));
  const reads = readsOfFiles(() => absolute);
  const contents = { keys, records, items, save };
  const { files, skipped, numEmbedded } = await embedPhotos(absolute, reads, model, contents, options);

  // 2. Embedding may take hours, so the items are read again if they have changed. Moved files get their new paths.
  let changesAtRead = await countChanges();
  if (changesAtRead !== changesAtStart) items = await itemsByPhoto(store, model, keys);
  // The map is filled backwards, so that the first of identical files gives the path.
  const pathOf = new Map(files.toReversed().map(({ digest, path }) => [digest, path]));
  const isGone = goneTest(files);
  const report = { ...gonePhotos(records, items, isGone), skipped, embedded: numEmbedded };
  await save(outdatedRecords(records, items, pathOf, isGone));
  if (store) await followMovedFiles(store, keys, items, files, pathOf);
  if (store && threshold !== undefined) {
    const { ids, changed } = await dissolveGroups(await itemsByPhoto(store, model, keys), records, pathOf, reads);
    // The records are written first. After a crash between the two writes, `outdatedRecords` repairs them.
    await save(changed);
    await store.remove({ ids });
    changesAtRead = await countChanges();
    items = await itemsByPhoto(store, model, keys);
  }

  // 3. Clustering chooses labels for the unlabelled parts.
  const digestsInOrder = [...pathOf.keys()].reverse();
  const entries = digestsInOrder.map((digest): Entry => [digest, records.get(digest) as PhotoRecord]);
  const unlabelled = entries.filter(([, { alone }]) => alone.length > 0);
  const photos = photosToCluster(items, unlabelled, reads, (item) => imageOf(store as Store, item, model));
  const isDue = unlabelled.some(([, { isNew }]) => isNew || threshold !== undefined);
  const identify = items.size > 0 ? target?.identify : undefined;
  const labels = isDue
    ? await labelParts([...photos.values()], { identify, threshold, onThreshold, signal })
    : new Map<Part, string>();
  if (!store) return { ...describeFiles(files, photos, records, labels), ...report, forgotten: [], added: 0 };

  // 4. The parts that got a label are enrolled. `live` applies the user's concurrent renames, merges and removals.
  const live = liveLabels(store, [...items.values()].flat(), changesAtRead, labels);
  const added = await enrolParts(store, model, unlabelled, reads, live, signal);
  return { ...describeFiles(files, photos, records, live), ...report, added };
}

/** Lists the enrolled photos first, because copies, which a `fingerprint` reveals, take the earliest one's labels. */
function photosToCluster(
  items: ItemsByPhoto,
  unlabelled: readonly Entry[],
  reads: ImageReads,
  imageOfItem: (item: IndexItem) => Promise<Uint8Array | null>,
): Map<PhotoKey, Photo> {
  const photos = new Map<PhotoKey, Photo>();
  for (const [key, parts] of items) {
    const wholeImage = parts.find(({ box }) => !box);
    const read = wholeImage && (() => imageOfItem(wholeImage));
    photos.set(key, { parts, fingerprint: wholeImage?.fingerprint ?? null, read, isNew: false });
  }
  for (const [digest, { alone, fingerprint, path, isNew }] of unlabelled) {
    const read = (): Promise<Uint8Array | null> => maybeImageBytes(path as string, reads);
    photos.set(digest, { parts: [...(items.get(digest) ?? []), ...alone], fingerprint, read, isNew });
  }
  return photos;
}

/** Lists each part with its label. A file has no parts if it shows no face, or if the user has removed its items. */
function describeFiles(
  files: readonly PhotoFile[],
  photos: ReadonlyMap<PhotoKey, Photo>,
  records: ReadonlyMap<string, PhotoRecord>,
  labels: Pick<LiveLabels, 'get'>,
): Pick<GroupedPhotos, 'images' | 'withoutFace' | 'removed'> {
  const images = files.flatMap(({ path, digest }) =>
    (photos.get(digest)?.parts ?? []).map((part) => {
      const { box, landmarks } = part;
      return { path, label: labels.get(part) ?? null, ...(box && { box }), ...(landmarks && { landmarks }) };
    }),
  );
  const withoutParts = files.filter(({ digest }) => !photos.has(digest));
  const wasEnrolled = ({ digest }: PhotoFile): boolean => records.get(digest)?.enrolled.length !== 0;
  const removed = withoutParts.filter(wasEnrolled).map(({ path }) => path);
  const withoutFace = withoutParts.filter((file) => !wasEnrolled(file)).map(({ path }) => path);
  return { images, withoutFace, removed };
}
