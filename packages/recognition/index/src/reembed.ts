import { formatCount, readable } from '@circlet/common';
import { isInstance } from '@circlet/common/internal/realms';
import { PATIENCE } from '@circlet/data/internal';
import type { IndexItem, IndexModel } from './contract.ts';
import { type IndexError, IndexImagesError } from './errors.ts';
import { embedAgain, imageOf } from './regions.ts';
import type { Store } from './store.ts';
import { readsOfStore } from './store-reads.ts';

const IMAGES_PER_BATCH = 32;
/** An error describes this many items, and its remedy lists this many ids. */
const [MAX_NAMED_ITEMS, MAX_REMOVED_IDS] = [20, 1000];

/** Embeds all items with a new model and then switches in one transaction. Others can use the index until then. */
export async function reembed(
  store: Store,
  model: IndexModel,
  onProgress?: (numDone: number, numItems: number) => void,
): Promise<void> {
  // One skipped image ends the work, so it is awaited in full.
  readsOfStore(store).setPolicy({ patience: PATIENCE.final });
  const vectors = new Map<number, Float32Array>();
  do {
    const items = (await store.list({})).filter(({ id }) => !vectors.has(id));
    const numItems = vectors.size + items.length;
    const lost = new Set<number>();
    for (let first = 0; first < items.length; first += IMAGES_PER_BATCH) {
      const embedding = items.slice(first, first + IMAGES_PER_BATCH).map(async (item) => {
        // After a loss the rest is only read, so that the error soon names all that is lost.
        const result = await (lost.size === 0 ? embedAgain(store, item, model) : imageOf(store, item, model));
        if (result === null) lost.add(item.id);
        else if (isInstance(result, Float32Array)) vectors.set(item.id, result);
      });
      await Promise.all(embedding);
      onProgress?.(vectors.size, numItems);
    }
    // An item that was removed in the meantime is no loss.
    const missing = lost.size === 0 ? [] : (await store.list({})).filter(({ id }) => lost.has(id));
    const skips = missing.flatMap(({ path }) => (path && readsOfStore(store).skipOf({ kind: 'file', path })) || []);
    if (missing.length > 0) throw skips[0] ?? lostImagesError(store.location, missing);
  } while (!(await store.replaceVectors(model, vectors)));
  readsOfStore(store).setPolicy({ patience: PATIENCE.mendable });
}

function lostImagesError(location: string, items: readonly IndexItem[]): IndexError {
  const lines = items
    .slice(0, MAX_NAMED_ITEMS)
    .map(({ id, label, path }) => `  ${id} ${label}: ${path === null ? 'no image was kept' : readable(path, 500)}`);
  const ids = items.slice(0, MAX_REMOVED_IDS).map(({ id }) => id);
  if (items.length > lines.length) lines.push(`  and ${formatCount(items.length - lines.length)} more`);
  return new IndexImagesError(
    `${location} is unchanged, because the images of these items have gone or changed:\n${lines.join('\n')}\nRestore the files, or run index add on their new folder, or erase the items with: circlet index remove --index=${location} ${ids.join(' ')}`,
  );
}
