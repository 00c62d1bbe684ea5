// Keeps the index of a large data file, so that a later start need not walk the file again.
import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import { replaceFile } from '@circlet/common';

/** File times are coarse, so a file that is younger than this could change again without getting a new one. */
const MIN_AGE_MS = 2_000;
const MAX_UNUSED_MS = 30 * 24 * 3_600_000;
const DIGEST_BYTES = 20;

interface CachedIndex<Index> {
  /** Names the kind of index and its version. Any change in what `build` returns needs a new one. */
  readonly format: string;
  /** All files that the index depends on. They need not exist. */
  readonly files: readonly string[];
  readonly cacheDir: string;
  readonly build: () => Promise<Index>;
  readonly isWorthKeeping: (index: Index) => boolean;
}

/**
 * Returns the stored index if no file has changed, and otherwise builds and stores it. A cache that is damaged or cannot
 * be written only costs the time to build it. Hosts with a shared home may have their own files under one path,
 * so each version of the files has its own entry, which is removed once it has gone unused for a month.
 */
export async function cachedIndex<Index>({
  format,
  files,
  cacheDir,
  build,
  isWorthKeeping,
}: CachedIndex<Index>): Promise<Index> {
  const paths = files.map((file) => resolve(file));
  const { stamp, isSettled } = stampOf(paths);
  const prefix = `${format}-${digestOf(paths.join('\0')).toString('hex', 0, 8)}`;
  const path = join(cacheDir, `${prefix}-${digestOf(stamp).toString('hex', 0, 8)}.index`);
  const stored = await readEntry<Index>(path).catch(() => null);
  if (stored !== null) {
    await utimes(path, new Date(), new Date()).catch(() => undefined);
    return stored;
  }
  const index = await build();
  if (isSettled && isWorthKeeping(index)) {
    await removeUnused(cacheDir, prefix).catch(() => undefined);
    await writeEntry(path, index).catch(() => undefined);
  }
  return index;
}

/** The stamp has the time of the last status change, which no program can set back, unlike that of a modification. */
function stampOf(paths: readonly string[]): { stamp: string; isSettled: boolean } {
  const all = paths.map((path) => statSync(path, { throwIfNoEntry: false }));
  return {
    stamp: JSON.stringify(all.map((stats) => stats && [stats.size, stats.mtimeMs, stats.ctimeMs, stats.ino])),
    isSettled: all.every((stats) => stats === undefined || Date.now() - stats.ctimeMs >= MIN_AGE_MS),
  };
}

async function removeUnused(cacheDir: string, prefix: string): Promise<void> {
  for (const name of await readdir(cacheDir)) {
    const path = join(cacheDir, name);
    if (name.startsWith(prefix) && Date.now() - (await stat(path)).mtimeMs > MAX_UNUSED_MS) await rm(path);
  }
}

async function readEntry<Index>(path: string): Promise<Index | null> {
  const bytes = await readFile(path);
  const body = bytes.subarray(0, -DIGEST_BYTES);
  return digestOf(body).equals(bytes.subarray(-DIGEST_BYTES)) ? (deserialize(body) as Index) : null;
}

async function writeEntry(path: string, index: unknown): Promise<void> {
  const body = serialize(index);
  await mkdir(dirname(path), { recursive: true });
  await replaceFile(path, (partial) => writeFile(partial, [body, digestOf(body)]));
}

function digestOf(data: string | Buffer): Buffer {
  return createHash('sha1').update(data).digest();
}
