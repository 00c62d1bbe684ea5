// An index knows a photo in two ways, both under its key (`photoKeys`). Its items are the labelled parts (faces, or
// the whole image), and its record caches the embeddings of the unlabelled parts (`alone`). This file reads the items,
// and updates both after the user has moved, deleted or enrolled photos.
import { dataExists } from '@circlet/data/internal';
import type { GroupedPhotos, IndexItem, IndexModel } from './contract.ts';
import { isSamePart, type PhotoFile } from './embed-photos.ts';
import { maybeImageBytes } from './inputs.ts';
import type { Photo } from './label-parts.ts';
import type { PhotoKeys } from './photo-keys.ts';
import { type Part, type PhotoRecord, recordsOf, writeRecords } from './photo-records.ts';
import type { Store } from './store.ts';
import { readsOfStore } from './store-reads.ts';

type Item = IndexItem & Part & Pick<Photo, 'fingerprint'>;
/** A photo's key, or the id of an item that has no image. */
export type PhotoKey = string | number;
export type ItemsByPhoto = ReadonlyMap<PhotoKey, readonly Item[]>;
export type Entry = readonly [digest: string, PhotoRecord];

const ITEMS_PER_PAGE = 5000;

/** Reads all items with their embeddings, page by page. */
export async function itemsByPhoto(
  store: Store | undefined,
  model: IndexModel,
  keys: PhotoKeys,
): Promise<ItemsByPhoto> {
  const items = new Map<PhotoKey, Item[]>();
  if (store === undefined) return items;
  let after: number | undefined = 0;
  while (after !== undefined) {
    const page: IndexItem[] = await store.list({ after, limit: ITEMS_PER_PAGE });
    const ids = page.map(({ id }) => id);
    const labels = [...new Set(page.map(({ label }) => label))];
    // With a limit of 0 for each label, `ofLabels` returns only the items among `ids`.
    const vectors = new Map((await store.ofLabels(model, labels, 0, ids)).map(({ id, vector }) => [id, vector]));
    if (vectors.size < page.length) {
      // The page is retried if another process has removed or relabelled an item between the two queries.
      const current = await store.list({ after, limit: page.length });
      if (current.some(differsFrom(page))) continue;
    }
    const fingerprints = await store.fingerprints(ids);
    for (const row of page) {
      const vector = vectors.get(row.id);
      if (vector === undefined) continue;
      const key = row.digest === null ? row.id : keys.ofDigest(row.digest);
      if (!items.has(key)) items.set(key, []);
      items.get(key)?.push({ ...row, vector, fingerprint: fingerprints.get(row.id) ?? null });
    }
    after = ids.at(-1);
  }
  return items;
}

function differsFrom(page: readonly IndexItem[]): (item: IndexItem, at: number) => boolean {
  return ({ id, label }, at) => id !== page[at]?.id || label !== page[at].label;
}

/** Tells whether a photo is in none of the grouped files, and its own has been deleted or holds another picture. */
type IsGone = (key: PhotoKey, path: string | null) => boolean;

export function goneTest(files: readonly PhotoFile[]): IsGone {
  const keys = new Set<PhotoKey>(files.map(({ digest }) => digest));
  const paths = new Set(files.map(({ path }) => path));
  return (key, path) => path !== null && !keys.has(key) && (paths.has(path) || !dataExists(path));
}

/** Lists the items whose photos are gone, and the photos that were alone, which `outdatedRecords` then forgets. */
export function gonePhotos(
  records: ReadonlyMap<string, PhotoRecord>,
  items: ItemsByPhoto,
  isGone: IsGone,
): Pick<GroupedPhotos, 'gone' | 'forgotten'> {
  const gone = [...items].flatMap(([key, parts]) => parts.filter(({ path }) => isGone(key, path)));
  const alone = [...records].filter(([key, record]) => record.alone.length > 0 && isGone(key, record.path));
  return {
    gone: gone.map(({ vector: _vector, fingerprint: _fingerprint, ...item }) => item),
    forgotten: alone.map(([, { path }]) => path as string),
  };
}

/** Returns new records for the photos that have been moved, deleted or enrolled by hand. */
export function outdatedRecords(
  records: ReadonlyMap<string, PhotoRecord>,
  items: ItemsByPhoto,
  pathOf: ReadonlyMap<string, string>,
  isGone: IsGone,
): Entry[] {
  return [...records].flatMap(([digest, record]): Entry[] => {
    if (record.alone.length === 0) return [];
    const path = pathOf.get(digest) ?? (record.path as string);
    // A deleted photo loses its embeddings, which `model: null` records.
    if (isGone(digest, path)) return [[digest, { ...record, model: null, alone: [] }]];
    const enrolled = record.alone.filter((part) => items.get(digest)?.some((item) => isSamePart(part, item)));
    const isUnchanged = path === record.path && enrolled.length === 0;
    return isUnchanged ? [] : [[digest, { ...withEnrolled(record, enrolled), path }]];
  });
}

/** Records that parts have been enrolled by hand, so that their removal leaves no embedding or thumbnail behind. */
export async function markEnrolled(store: Store, parts: readonly Pick<IndexItem, 'digest' | 'box'>[]): Promise<void> {
  const digests = parts.flatMap(({ digest }) => digest ?? []);
  const changed = (digests.length === 0 ? [] : await recordsOf(store, digests)).flatMap(([key, record]): Entry[] => {
    const enrolled = record.alone.filter((part) => parts.some((one) => one.digest === key && isSamePart(part, one)));
    return enrolled.length === 0 ? [] : [[key, withEnrolled(record, enrolled)]];
  });
  await writeRecords(store, changed);
}

/** Moves parts from `alone` to `enrolled`, which keeps only their boxes. */
export function withEnrolled(record: PhotoRecord, parts: readonly Part[]): PhotoRecord {
  const enrolled = [...record.enrolled, ...parts.map(({ box }) => ({ ...(box && { box }) }))];
  return { ...record, enrolled, alone: record.alone.filter((part) => !parts.includes(part)) };
}

/** Gives an item the path at which its photo was found, unless its old path still holds that photo. */
export async function followMovedFiles(
  store: Store,
  keys: PhotoKeys,
  items: ItemsByPhoto,
  files: readonly PhotoFile[],
  pathOf: ReadonlyMap<string, string>,
): Promise<void> {
  const digestAt = new Map(files.map(({ path, digest }) => [path, digest]));
  const keyAt = async (path: string): Promise<string | null> => {
    const bytes = await maybeImageBytes(path, readsOfStore(store));
    return bytes && (await keys.ofFile(bytes, path));
  };
  const moved: { id: number; path: string }[] = [];
  for (const [digest, path] of pathOf) {
    for (const { id, path: oldPath } of items.get(digest) ?? []) {
      if (oldPath === null) continue;
      const digestThere = digestAt.get(oldPath) ?? (await keyAt(oldPath));
      if (digestThere !== digest) moved.push({ id, path });
    }
  }
  if (moved.length > 0) await store.update(moved);
}
