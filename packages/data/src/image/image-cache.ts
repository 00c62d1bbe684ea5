// Decoded and resized images are kept in a file in memory, which all decoder processes of a loader inherit. The file has
// one byte for each image that says whether it is there, and then one slot for each image. Nothing is ever evicted,
// and all who write a slot write the same bytes, so no lock is needed.
import { closeSync, openSync, readlinkSync, readSync, writeSync } from 'node:fs';
import { openMemoryFile } from '@circlet/common/internal';
import type { ImageShape } from '../contract.ts';
import type { ImageDataset } from '../core/image-dataset.ts';
import type { RunCache } from '../core/run-cache.ts';

/** A loader caches at most this many bytes of resized images by default. */
export const DEFAULT_CACHE_BYTES: number = 128 * 2 ** 20;

/** A smaller cache is not worth an entry in the run's cache. */
const MIN_SHARED_BYTES = 8 * 2 ** 20;

/** The place of one image in the cache, before rotation and augmentation. */
export interface CacheSlot {
  get(): Uint8Array | null;
  set(values: Uint8Array): void;
}

/**
 * Returns the size of a data set's cache. A set is cached whole or not at all, because an epoch reads every image
 * before it repeats any, so that a part would help little.
 */
export function cacheBytes({ items }: ImageDataset, { height, width, channels }: ImageShape): number {
  return items.length * (height * width * channels + 1);
}

export function cacheSlot(descriptor: number, numImages: number, imageBytes: number, index: number): CacheSlot {
  const offset = numImages + index * imageBytes;
  return {
    get() {
      const isThere = Uint8Array.of(0);
      readSync(descriptor, isThere, 0, 1, index);
      if (isThere[0] === 0) return null;
      const values = Buffer.allocUnsafeSlow(imageBytes);
      readSync(descriptor, values, 0, imageBytes, offset);
      return new Uint8Array(values.buffer);
    },
    set(values) {
      try {
        if (writeSync(descriptor, values, 0, imageBytes, offset) === imageBytes)
          writeSync(descriptor, Uint8Array.of(1), 0, 1, index);
      } catch {
        // Without room for it, the image is decoded again.
      }
    },
  };
}

/**
 * Opens the cache that a job's workers on this host share. The first creates it, and the others open it through that
 * process. It is freed when the last of them has closed it or died.
 *
 * @param key - All that the pixels depend on, as JSON data.
 * @returns The descriptor, or null if the system has no room, or a large cache cannot be shared.
 */
export async function openHostCache(run: RunCache, key: unknown, numBytes: number): Promise<number | null> {
  const name = `circlet-images-${run.identify(key)}`;
  if (numBytes < MIN_SHARED_BYTES) return openMemoryFile(name);
  const cache = { descriptor: null as number | null, isShared: false };
  await run.get({
    format: 'images-1',
    key,
    build() {
      cache.descriptor = openMemoryFile(name);
      return Promise.resolve(`/proc/${process.pid}/fd/${cache.descriptor}`);
    },
    isWorthKeeping: () => true,
    isUsable(path) {
      cache.descriptor = maybeOpenNamed(path, name);
      cache.isShared = cache.descriptor !== null;
      return Promise.resolve(cache.isShared);
    },
    onStored: () => (cache.isShared = true),
  });
  // If the other workers cannot find the cache, as with a read-only home folder, each would fill a large one of its own.
  if (cache.isShared || numBytes <= DEFAULT_CACHE_BYTES) return cache.descriptor;
  if (cache.descriptor !== null) closeSync(cache.descriptor);
  return null;
}

/** The path may be that of a process which has ended, and may now lead to any file. */
function maybeOpenNamed(path: string, name: string): number | null {
  const isNamed = (link: string): boolean => readlinkSync(link) === `/memfd:${name} (deleted)`;
  try {
    if (!isNamed(path)) return null;
    const descriptor = openSync(path, 'r+');
    if (isNamed(`/proc/self/fd/${descriptor}`)) return descriptor;
    closeSync(descriptor);
  } catch {
    // This worker then makes a cache of its own.
  }
  return null;
}
