import { type ImageReads, readsOfFiles } from '@circlet/data/internal';
import type { Store } from './store.ts';

/** The files of this many items show whether the disk works. */
const NUM_LISTED = 1_000;

const readsByStore = new WeakMap<Store, ImageReads>();

/** Returns the state for reading the original files of an opened index's items. */
export function readsOfStore(store: Store): ImageReads {
  const list = async (): Promise<string[]> =>
    (await store.list({ limit: NUM_LISTED })).flatMap(({ path }) => path ?? []);
  if (!readsByStore.has(store)) readsByStore.set(store, readsOfFiles(list));
  return readsByStore.get(store) as ImageReads;
}
