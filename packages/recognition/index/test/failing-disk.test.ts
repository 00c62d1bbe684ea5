import { isStorageOutage } from '@circlet/common';
import { readsOfFiles, watchDisk } from '@circlet/data/internal';
import { failStatOf } from '@circlet/testing/folders';
import { failure } from '@circlet/testing/matchers';
import { expect, it, vi } from 'vitest';
import { imageBytes, maybeImageBytes } from '../src/inputs.ts';
import { goneTest } from '../src/known-photos.ts';
import { reembed } from '../src/reembed.ts';
import { readsOfStore } from '../src/store-reads.ts';

it('takes a photo on a failing disk neither for wrong input nor for a deleted one', async () => {
  failStatOf('/failing/');
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '0');
  using _quiet = watchDisk({ warn: () => undefined });
  await expect(imageBytes('/absent/1.png')).rejects.not.toSatisfy(isStorageOutage);
  await expect(imageBytes('/failing/1.png')).rejects.toSatisfy(isStorageOutage);
  const reads = readsOfFiles(() => [import.meta.filename]);
  reads.setPolicy({ limit: 1, limitFlag: '--limit' });
  expect(await maybeImageBytes('/failing/2.png', reads)).toBeNull();
  await expect(maybeImageBytes('/failing/3.png', reads)).rejects.toThrow(failure('CIRCLET_DATA_UNREADABLE'));
  expect(goneTest([])('key', '/absent/1.png')).toBe(true);
  expect(() => goneTest([])('key', '/failing/1.png')).toThrow(failure('CIRCLET_DATA_UNREADABLE'));
});

it('waits in full while it embeds an index again, and then as before', async () => {
  const store = { list: () => Promise.resolve([]), replaceVectors: () => Promise.resolve(true) } as never;
  using setPolicy = vi.spyOn(readsOfStore(store), 'setPolicy');
  await reembed(store, {} as never);
  expect(setPolicy.mock.calls.flat()).toEqual([{ patience: Infinity }, { patience: 60 }]);
});
