// Finds the resized and re-encoded copies of images. A fingerprint shows only an image's layout, which two filled-in
// forms share, so images whose fingerprints match are read and compared in detail.
import { FINGERPRINT_BYTES, matchFingerprints } from '@circlet/data/copies';
import { differInDetail, matchCopies, squareOfFile, throwIfStorageFault } from '@circlet/data/internal';
import type { IndexItem } from './contract.ts';
import { imageOf, isSameFingerprint } from './regions.ts';
import type { Store } from './store.ts';

interface Image {
  readonly fingerprint: Uint8Array | null;
  readonly read?: (() => Promise<Uint8Array | null>) | undefined;
}

/** Each square takes 12 kB. */
const MAX_CACHED_SQUARES = 4096;

/** Returns for each photo the position of the first one that it is a copy of, or else its own. */
export function findOriginals(photos: readonly Image[]): Promise<Int32Array> {
  const blank = new Uint8Array(FINGERPRINT_BYTES);
  return matchCopies(Buffer.concat(photos.map(({ fingerprint }) => fingerprint ?? blank)), async (at) => {
    const bytes = await photos[at]?.read?.();
    return bytes ? await squareOfFile(bytes) : null;
  });
}

/** Returns a test for pairs among these items. */
export type CopyTest = (items: readonly IndexItem[]) => Promise<(one: IndexItem, other: IndexItem) => Promise<boolean>>;

/** The test keeps the images that it has read, so one serves a whole pass over the index. */
export function copyTest(store: Store): CopyTest {
  const squares = new Map<number, Uint8Array | null>();
  async function squareOf(item: IndexItem): Promise<Uint8Array | null> {
    if (!squares.has(item.id)) {
      if (squares.size >= MAX_CACHED_SQUARES) squares.clear();
      const image = (await imageOf(store, item, {}).catch(throwIfStorageFault)) ?? null;
      squares.set(item.id, image && (await squareOfFile(image)));
    }
    return squares.get(item.id) ?? null;
  }

  return async (items) => {
    const fingerprints = await store.fingerprints(items.map(({ id }) => id));
    const originals = await matchFingerprints(Buffer.concat([...fingerprints.values()]));
    const originalOf = new Map([...fingerprints.keys()].map((id, at) => [id, originals[at]]));
    return async (one, other) => {
      if (!originalOf.has(one.id) || originalOf.get(one.id) !== originalOf.get(other.id)) return false;
      // The alignment of a face shifts its details, and two faces share no layout.
      const isFace = one.landmarks !== undefined;
      if (isFace || isSameFingerprint(fingerprints.get(one.id), fingerprints.get(other.id))) return true;
      const [first, second] = [await squareOf(one), await squareOf(other)];
      return first === null || second === null || !differInDetail(first, second);
    };
  };
}
