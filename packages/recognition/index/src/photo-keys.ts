// A photo is known by its pixels, because photo managers write ratings and keywords into its file. Its key is the digest
// of the first file in which the index met it, and every other file with those pixels gets the same key. A file is
// decoded for this only once, since its digest is then stored with the picture.
import { isDeepEqual } from '@circlet/common/internal/realms';
import { imageDigest } from '@circlet/data';
import { fingerprintOfFile } from '@circlet/data/copies';
import { pixelDigest } from '@circlet/data/internal';
import type { IndexItem, IndexModel } from './contract.ts';
import type { PhotoRecord } from './photo-records.ts';
import { isPhotoOf, isSameFingerprint } from './regions.ts';
import type { Picture, RowChange, Store } from './store.ts';

export interface PhotoKeys {
  /** Returns the key for the digest of an item. */
  ofDigest(digest: string): string;
  ofFile(bytes: Uint8Array, path: string | null): Promise<string>;
  pictureOf(key: string): Picture | undefined;
  /** Stores with the items what `ofFile` has learnt about their pictures. */
  save(): Promise<void>;
}

/** Without an index, a photo is known by its file. */
export const FILE_KEYS: PhotoKeys = {
  ofDigest: (digest) => digest,
  ofFile: (bytes) => Promise.resolve(imageDigest(bytes)),
  pictureOf: () => undefined,
  save: () => Promise.resolve(),
};

const ITEMS_PER_CALL = 2000;

/** Returns the keys of the photos that a store's items and these records come from. */
export async function photoKeys(
  store: Store,
  model: IndexModel,
  records: ReadonlyMap<string, PhotoRecord> = new Map(),
): Promise<PhotoKeys> {
  /** This maps the digests of both files and pixels. */
  const keyByDigest = new Map(Array.from(records.keys(), (key) => [key, key]));
  const pictureByKey = new Map<string, Picture>();
  const unsavedKeys = new Set<string>();
  function learn(key: string, picture: Picture): void {
    const fileDigests = [...new Set([...(pictureByKey.get(key)?.fileDigests ?? []), ...picture.fileDigests])].sort();
    pictureByKey.set(key, { ...picture, fileDigests });
    for (const digest of [picture.pixelDigest, ...fileDigests])
      if (!keyByDigest.has(digest)) keyByDigest.set(digest, key);
    unsavedKeys.add(key);
  }

  // What was stored in a format before 3 has no picture. If its file has changed, its fingerprint is compared instead.
  const oldByPath = new Map<string | null, { key: string; isIn(bytes: Uint8Array): Promise<boolean> }[]>();
  for (const [key, { picture, path, fingerprint }] of records) {
    const isIn = async (bytes: Uint8Array): Promise<boolean> =>
      isSameFingerprint(fingerprint, await fingerprintOfFile(bytes));
    if (picture !== undefined) learn(key, picture);
    else if (path !== null) append(oldByPath, path, { key, isIn });
  }
  const itemsByKey = new Map<string, { readonly id: number; picture: Picture | undefined }[]>();
  for await (const [item, picture] of itemsWithPictures(store)) {
    const { id, digest, path } = item;
    if (digest === null) continue;
    const key = keyByDigest.get(digest) ?? keyByDigest.get(picture?.pixelDigest ?? digest) ?? digest;
    keyByDigest.set(digest, key);
    append(itemsByKey, key, { id, picture });
    if (picture !== undefined) learn(key, picture);
    else if (path !== null) append(oldByPath, path, { key, isIn: (bytes) => isPhotoOf(store, item, bytes, model) });
  }

  async function oldKeyOf(bytes: Uint8Array, path: string | null): Promise<string | undefined> {
    for (const { key, isIn } of oldByPath.get(path) ?? [])
      if (!pictureByKey.has(key) && (await isIn(bytes))) return key;
    return undefined;
  }

  return {
    ofDigest: (digest) => keyByDigest.get(digest) ?? digest,
    async ofFile(bytes, path) {
      const digest = imageDigest(bytes);
      const known = keyByDigest.get(digest);
      const ofPixels = known !== undefined && pictureByKey.has(known) ? null : await pixelDigest(bytes);
      if (ofPixels === null) return known ?? digest;
      const key = known ?? (await oldKeyOf(bytes, path)) ?? keyByDigest.get(ofPixels) ?? digest;
      learn(key, { pixelDigest: ofPixels, fileDigests: [digest] });
      return key;
    },
    pictureOf: (key) => pictureByKey.get(key),
    async save() {
      const changes: RowChange[] = [];
      for (const key of unsavedKeys) {
        const picture = pictureByKey.get(key);
        for (const item of itemsByKey.get(key) ?? []) {
          if (!isDeepEqual(item.picture, picture)) changes.push({ id: item.id, picture });
          item.picture = picture;
        }
      }
      unsavedKeys.clear();
      while (changes.length > 0) await store.update(changes.splice(0, ITEMS_PER_CALL));
    },
  };
}

async function* itemsWithPictures(store: Store): AsyncGenerator<readonly [IndexItem, Picture | undefined]> {
  for (let after: number | undefined = 0; after !== undefined;) {
    const page: IndexItem[] = await store.list({ after, limit: ITEMS_PER_CALL });
    const pictures = await store.pictures(page.map(({ id }) => id));
    for (const item of page) yield [item, pictures.get(item.id)];
    after = page.at(-1)?.id;
  }
}

function append<Key, Value>(lists: Map<Key, Value[]>, key: Key, value: Value): void {
  const list = lists.get(key) ?? [];
  list.push(value);
  lists.set(key, list);
}
