import { statSync } from 'node:fs';
import { dirname, resolve, sep } from 'node:path';
import { timestampMs } from '@circlet/common/internal/clocks';
import { isS3Url } from '@circlet/storage';
import { readOr } from '../core/disk-faults.ts';
import { imageDataset, type ImageDataset } from '../core/image-dataset.ts';
import { isLarge, isSettled, type Stamp, stampOf } from '../core/index-cache.ts';
import { type PackedImages, packImages, unpackImages } from '../core/packed-images.ts';
import { retryRead } from '../core/retry-read.ts';
import type { RunCache } from '../core/run-cache.ts';
import { forEachInTurns } from '../core/walk-progress.ts';
import { DATASET_KINDS } from './kinds.ts';
import { openDataset, type OpenDatasetOptions } from './open-dataset.ts';

/** A data set as plain data. */
interface StoredDataset {
  readonly facts: Omit<ImageDataset, 'items' | 'locate' | 'reads' | typeof Symbol.asyncDispose>;
  readonly images: PackedImages;
  /** The containers, tables and folders that the index was made from. */
  readonly paths: readonly string[];
  readonly stamp: Stamp;
  /** Whether the stamp shows every change. It misses an image file that is overwritten in place. */
  readonly isStampComplete: boolean;
}

/**
 * Opens a data set as `openDataset` does, for a worker of a run. One worker of a host scans a large set, and the others
 * take its index. So does a resume of the run, unless a container, a table or a folder's entries have changed.
 */
export async function openForRun(source: string, options: OpenDatasetOptions, cache: RunCache): Promise<ImageDataset> {
  const { kind = 'auto' } = options;
  // Nothing is known of what a plugin's listing depends on.
  const isBuiltIn = kind === 'auto' || DATASET_KINDS.some((name) => name === kind);
  if (!isBuiltIn || source === 'emoji' || isS3Url(source)) return await openDataset(source, options);
  const root = resolve(source);
  // Containers with one host name may mount different folders at one path, which the inode tells apart.
  const inode = await retryRead(root, () => readOr(() => statSync(root).ino, null));
  let unstored: ImageDataset | undefined;
  const build = async (): Promise<StoredDataset | null> => {
    const beginMs = timestampMs();
    const dataset = await openDataset(source, options);
    const stored = await maybeStored(dataset, root, beginMs);
    if (stored === null) unstored = dataset;
    return stored;
  };
  const stored = await cache.get({
    format: 'dataset-2',
    key: [source, root, inode, options],
    build,
    isWorthKeeping: (value) => value !== null,
    async isUsable(value, isOfRun) {
      if (value === null || !(isOfRun || value.isStampComplete)) return false;
      return (await stampOf(value.paths)).digest === value.stamp.digest;
    },
  });
  return stored === null
    ? (unstored as ImageDataset)
    : imageDataset({ ...stored.facts, ...unpackImages(stored.images) });
}

/** Returns null for a small set, and for one that has an index of its own. */
async function maybeStored(dataset: ImageDataset, root: string, beginMs: number): Promise<StoredDataset | null> {
  const { items, locate, reads: _reads, [Symbol.asyncDispose]: _, ...facts } = dataset;
  const { kind } = locate(0);
  const isListedByScan = kind === 'zip' || kind === 'bytes' || kind === 'file';
  if (!isListedByScan || dataset.isBenchmark === true || (kind === 'file' && !isLarge(items.length))) return null;
  const paths = [...new Set([root, ...(dataset.tables ?? []), ...(await holdersOf(dataset, root))])];
  const stamp = await stampOf(paths);
  if (!isLarge(items.length, stamp)) return null;
  const isStampComplete = kind !== 'file' && isSettled(stamp, beginMs);
  return { facts, images: packImages(dataset), paths, stamp, isStampComplete };
}

/** Returns the containers of the images, or else their folders, with those between them and the root. */
async function holdersOf(dataset: ImageDataset, root: string): Promise<Set<string>> {
  const holders = new Set<string>();
  await forEachInTurns({ length: dataset.items.length }, (_, index) => {
    const { kind, path } = dataset.locate(index);
    let holder = kind === 'file' ? dirname(path) : path;
    while (!holders.has(holder)) {
      holders.add(holder);
      if (holder.startsWith(root + sep)) holder = dirname(holder);
    }
  });
  return holders;
}
