// Keeps the index of a large data file, so that a host walks the file only once.
import { createHash } from 'node:crypto';
import { type Stats, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { timestampMs } from '@circlet/common/internal/clocks';
import { defaultCacheDir } from './cache-dir.ts';
import { cachedValue, keepLatestEntries } from './cache-entry.ts';
import { readOr } from './disk-faults.ts';
import { systemPath } from './file-names.ts';
import { forEachInTurns } from './walk-progress.ts';

/** File times are coarse, so a file that is younger than this could change again without getting a new one. */
const MIN_AGE_MS = 2_000;
/** A set of fewer images and bytes than these is walked about as fast as its index is read. */
const MIN_CACHED_IMAGES = 10_000;
const MIN_CACHED_BYTES = 2 ** 27;
/** A sweep may store a large value for each of its runs, and never read one. */
const MAX_STORED_VALUES = 4;

interface CachedIndex<Index> {
  /** Names the kind of index and its version. Any change in what `build` returns needs a new one. */
  readonly format: string;
  /** All files that the index depends on. They need not exist. */
  readonly files: readonly string[];
  readonly cacheDir: string;
  readonly build: () => Promise<Index>;
  readonly countImages: (index: Index) => number;
}

/**
 * Returns the stored index if no file has changed, and otherwise builds and stores it. Hosts with a shared home may have
 * their own files under one path, so each version of the files has its own entry.
 */
export async function cachedIndex<Index>({
  format,
  files,
  cacheDir,
  build,
  countImages,
}: CachedIndex<Index>): Promise<Index> {
  const paths = files.map((file) => resolve(file));
  const stamp = await stampOf(paths);
  if (!isSettled(stamp, timestampMs())) return await build();
  const path = entryPath(cacheDir, format, [paths, stamp.digest]);
  return await cachedValue({ path, build, isWorthKeeping: (index) => isLarge(countImages(index), stamp) });
}

/** Opens an entry of the default cache, for a value that takes so long to compute that no other process may wait for it. */
export function storedValue<T>(
  format: string,
  key: unknown,
): { read(): Promise<T | undefined>; write(value: T): Promise<void> } {
  const path = entryPath(defaultCacheDir(), format, key);
  const getOrSet = (value: T | undefined): Promise<T | undefined> =>
    cachedValue({ path, build: () => Promise.resolve(value), isWorthKeeping: () => value !== undefined });
  return {
    read: () => getOrSet(undefined),
    async write(value) {
      await getOrSet(value);
      await keepLatestEntries(defaultCacheDir(), `${format}-`, MAX_STORED_VALUES).catch(() => undefined);
    },
  };
}

export function entryPath(cacheDir: string, format: string, key: unknown): string {
  return join(cacheDir, `${format}-${createHash('sha1').update(JSON.stringify(key)).digest('hex').slice(0, 32)}.index`);
}

/** The state of some files and folders. */
export interface Stamp {
  readonly digest: string;
  readonly lastChangeMs: number;
  readonly bytes: number;
}

/** The stamp has the time of the last status change, which no program can set back, unlike that of a modification. */
export async function stampOf(paths: readonly string[]): Promise<Stamp> {
  const hash = createHash('sha1');
  let [lastChangeMs, bytes] = [0, 0];
  await forEachInTurns(paths, (path) => {
    const stats = readOr<Stats | undefined, undefined>(
      () => statSync(systemPath(path), { throwIfNoEntry: false }),
      undefined,
    );
    hash.update(stats === undefined ? '\n' : `${stats.size} ${stats.mtimeMs} ${stats.ctimeMs} ${stats.ino}\n`);
    lastChangeMs = Math.max(lastChangeMs, stats?.ctimeMs ?? 0);
    bytes += stats?.size ?? 0;
  });
  return { digest: hash.digest('hex'), lastChangeMs, bytes };
}

/** Tells whether any change after `timeMs` would show in the stamp. */
export function isSettled({ lastChangeMs }: Stamp, timeMs: number): boolean {
  return timeMs - lastChangeMs >= MIN_AGE_MS;
}

export function isLarge(numImages: number, stamp?: Stamp): boolean {
  return numImages >= MIN_CACHED_IMAGES || (stamp?.bytes ?? 0) >= MIN_CACHED_BYTES;
}
