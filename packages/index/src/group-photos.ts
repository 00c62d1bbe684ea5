// Sorts photos into groups, such as one for each person. An index stores the groups as labels, and relabels no item.
// - A part is what gets a label: a face, or else the whole image. An item is a part that is enrolled in the index.
// - A photo's digest is the hash of its file. Its fingerprint is a tiny thumbnail, which also matches resized copies.
// - A photo's record lists its parts that are `enrolled`, and caches the embeddings of the unlabelled ones (`alone`).
//   The record `isNew` until the photo has been through one grouping.
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { imageDigest } from '@circlet/data';
import { fingerprintOfFile } from '@circlet/data/copies';
import type { GroupedPhotos, GroupPhotosOptions, IndexItem, IndexModel } from './contract.ts';
import { embedPhotos, isSamePart, type PhotoFile } from './embed-photos.ts';
import { IndexImagesError, IndexInputError } from './errors.ts';
import { checkedKeys, imageBytes } from './inputs.ts';
import { labelParts, type Photo } from './label-parts.ts';
import { type LiveLabels, liveLabels } from './live-labels.ts';
import { type Part, type PhotoRecord, readRecords, writeRecords } from './photo-records.ts';
import { cropsOf } from './regions.ts';
import type { NewRow, Store } from './store.ts';

type Item = IndexItem & Part & Pick<Photo, 'fingerprint'>;
/** A photo's digest, or the id of an item that has no image. */
type PhotoKey = string | number;
type ItemsByPhoto = ReadonlyMap<PhotoKey, readonly Item[]>;
type Entry = readonly [digest: string, PhotoRecord];

interface TargetIndex {
  readonly store: Store;
  identify(vector: Float32Array): Promise<string | null>;
}

const ITEMS_PER_PAGE = 5000;
const PHOTOS_PER_WRITE = 500;

/** Works as an index's `group`. Without a target it stores nothing. @throws IndexError */
export async function groupPhotos(
  paths: readonly string[],
  model: IndexModel,
  options: GroupPhotosOptions = {},
  target?: TargetIndex,
): Promise<GroupedPhotos> {
  const { signal } = checkedKeys(options, 'signal', 'onProgress');
  if (!Array.isArray(paths as unknown) || paths.some((path) => typeof path !== 'string')) {
    throw new IndexInputError("Expected a list of image files, as in: group(['a.jpg', 'b.jpg'])");
  }
  const store = target?.store;
  const records = store ? await readRecords(store) : new Map<string, PhotoRecord>();
  async function save(changed: readonly Entry[]): Promise<void> {
    for (const [digest, record] of changed) records.set(digest, record);
    if (store) await writeRecords(store, changed);
  }

  // 1. The photos that lack a record are embedded.
  const countChanges = async (): Promise<number> => (await store?.state())?.changes ?? 0;
  const changesAtStart = await countChanges();
  let items = await itemsByPhoto(store, model);
  const absolute = paths.map((path) => resolve(path));
  const { files, skipped, numEmbedded } = await embedPhotos(absolute, model, { records, items, save }, options);

  // 2. Embedding may take hours, so the items are read again if they have changed. Moved files get their new paths.
  const changesAtRead = await countChanges();
  if (changesAtRead !== changesAtStart) items = await itemsByPhoto(store, model);
  // Of identical files, the first gives the path.
  const pathOf = new Map(files.toReversed().map(({ digest, path }) => [digest, path]));
  await save(outdatedRecords(records, items, pathOf));
  if (store) await followMovedFiles(store, items, files, pathOf);

  // 3. Clustering chooses labels for the unlabelled parts.
  const digestsInOrder = [...pathOf.keys()].reverse();
  const entries = digestsInOrder.map((digest): Entry => [digest, records.get(digest) as PhotoRecord]);
  const unlabelled = entries.filter(([, { alone }]) => alone.length > 0);
  const photos = photosToCluster(items, unlabelled);
  const hasNewPhotos = unlabelled.some(([, { isNew }]) => isNew);
  const identify = items.size > 0 ? target?.identify : undefined;
  const labels = hasNewPhotos ? await labelParts([...photos.values()], { identify, signal }) : new Map<Part, string>();
  if (!store) return { ...describeFiles(files, photos, records, labels), skipped, embedded: numEmbedded, added: 0 };

  // 4. The parts that got a label are enrolled. `live` applies the user's concurrent renames, merges and removals.
  const live = liveLabels(store, [...items.values()].flat(), changesAtRead, labels);
  const added = await enrol(store, model, unlabelled, live, signal);
  return { ...describeFiles(files, photos, records, live), skipped, embedded: numEmbedded, added };
}

/** Lists the enrolled photos first, because a copy of a photo takes the labels of the earliest one in the list. */
function photosToCluster(items: ItemsByPhoto, unlabelled: readonly Entry[]): Map<PhotoKey, Photo> {
  const photos = new Map<PhotoKey, Photo>();
  for (const [key, parts] of items) {
    const wholeImage = parts.find(({ box }) => !box);
    photos.set(key, { parts, fingerprint: wholeImage?.fingerprint ?? null, isNew: false });
  }
  for (const [digest, { alone, fingerprint, isNew }] of unlabelled) {
    photos.set(digest, { parts: [...(items.get(digest) ?? []), ...alone], fingerprint, isNew });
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

/** Gives an item the path at which its photo was found, unless its old path still holds that photo. */
async function followMovedFiles(
  store: Store,
  items: ItemsByPhoto,
  files: readonly PhotoFile[],
  pathOf: ReadonlyMap<string, string>,
): Promise<void> {
  const digestAt = new Map(files.map(({ path, digest }) => [path, digest]));
  const moved: { id: number; path: string }[] = [];
  for (const [digest, path] of pathOf) {
    for (const { id, path: oldPath } of items.get(digest) ?? []) {
      if (oldPath === null) continue;
      const digestThere = digestAt.get(oldPath) ?? (await imageBytes(oldPath).then(imageDigest, () => null));
      if (digestThere !== digest) moved.push({ id, path });
    }
  }
  if (moved.length > 0) await store.update(moved);
}

async function itemsByPhoto(store: Store | undefined, model: IndexModel): Promise<ItemsByPhoto> {
  const items = new Map<PhotoKey, Item[]>();
  for (let after: number | undefined = 0; store !== undefined && after !== undefined;) {
    const page = await store.list({ after, limit: ITEMS_PER_PAGE });
    const [ids, labels] = [page.map(({ id }) => id), [...new Set(page.map(({ label }) => label))]];
    // With a limit of 0 for each label, `ofLabels` returns only the items among `ids`.
    const vectors = new Map((await store.ofLabels(model, labels, 0, ids)).map(({ id, vector }) => [id, vector]));
    // Another process has removed or relabelled an item, so the page is read again.
    if (vectors.size < page.length && (await store.list({ after, limit: page.length })).some(differsFrom(page)))
      continue;
    const fingerprints = await store.fingerprints(ids);
    for (const row of page) {
      const [key, vector] = [row.digest ?? row.id, vectors.get(row.id)];
      const item = vector && { ...row, vector, fingerprint: fingerprints.get(row.id) ?? null };
      if (item === undefined) continue;
      if (!items.has(key)) items.set(key, []);
      items.get(key)?.push(item);
    }
    after = ids.at(-1);
  }
  return items;
}

function differsFrom(page: readonly IndexItem[]): (item: IndexItem, at: number) => boolean {
  return ({ id, label }, at) => id !== page[at]?.id || label !== page[at].label;
}

/** Returns new records for the photos that have been moved, deleted or enrolled by hand. */
function outdatedRecords(
  records: ReadonlyMap<string, PhotoRecord>,
  items: ItemsByPhoto,
  pathOf: ReadonlyMap<string, string>,
): Entry[] {
  return [...records].flatMap(([digest, record]): Entry[] => {
    if (record.alone.length === 0) return [];
    const path = pathOf.get(digest) ?? (record.path as string);
    // A deleted photo loses its embeddings, which `model: null` records.
    if (!pathOf.has(digest) && !existsSync(path)) return [[digest, { ...record, model: null, alone: [] }]];
    const enrolled = record.alone.filter((part) => items.get(digest)?.some((item) => isSamePart(part, item)));
    const isUnchanged = path === record.path && enrolled.length === 0;
    return isUnchanged ? [] : [[digest, { ...withEnrolled(record, enrolled), path }]];
  });
}

function withEnrolled(record: PhotoRecord, parts: readonly Part[]): PhotoRecord {
  const enrolled = [...record.enrolled, ...parts.map(({ box }) => ({ ...(box && { box }) }))];
  return { ...record, enrolled, alone: record.alone.filter((part) => !parts.includes(part)) };
}

/** Stores the parts that have been given a label, and returns their number. */
async function enrol(
  store: Store,
  model: IndexModel,
  unlabelled: readonly Entry[],
  labels: LiveLabels,
  signal: AbortSignal | undefined,
): Promise<number> {
  const labelledParts = ({ alone }: PhotoRecord): Part[] => alone.filter((part) => labels.get(part) !== undefined);
  let numAdded = 0;
  for (let first = 0; first < unlabelled.length; first += PHOTOS_PER_WRITE) {
    const batch = unlabelled.slice(first, first + PHOTOS_PER_WRITE);
    const rowOf = new Map<Part, Omit<NewRow, 'label'>>();
    for (const [digest, record] of batch) {
      signal?.throwIfAborted();
      const [path, parts] = [record.path as string, labelledParts(record)];
      // A face keeps its crop, so that showing it needs no decoding of its photo.
      const crops =
        parts[0]?.box === undefined ? [] : await cropsOf(await readUnchangedFile(path, digest), parts, model);
      // `isChosen` keeps a face of a group photo from taking the label of a folder that the photo moves to.
      const isChosen = record.alone.length + record.enrolled.length > 1;
      for (const [at, part] of parts.entries()) {
        const image = crops[at] ?? null;
        const fingerprint = image === null ? record.fingerprint : await fingerprintOfFile(image);
        rowOf.set(part, { ...part, metadata: {}, path, digest, image, fingerprint, ...(isChosen && { isChosen }) });
      }
    }
    // Cropping is slow, so the user's corrections are read after it.
    await labels.refresh();
    const parts = batch.flatMap(([, record]) => labelledParts(record));
    const rows = parts.map((part) => ({ ...rowOf.get(part), label: labels.get(part) }) as NewRow);
    const changed = batch
      .filter(([, record]) => record.isNew || labelledParts(record).length > 0)
      .map(([digest, record]): Entry => [digest, { ...withEnrolled(record, labelledParts(record)), isNew: false }]);
    // After a crash between these two writes, `outdatedRecords` finds the items.
    if (rows.length > 0) labels.markStored(parts, await store.add(model, rows));
    await writeRecords(store, changed);
    numAdded += rows.length;
  }
  return numAdded;
}

async function readUnchangedFile(path: string, digest: string): Promise<Uint8Array> {
  const bytes = await imageBytes(path).catch(() => null);
  if (bytes !== null && imageDigest(bytes) === digest) return bytes;
  throw new IndexImagesError(
    `${path} has changed or gone since it was read. Group the photos again, which goes on from here.`,
  );
}
