// Keeps the index of a large data file, so that a later start need not walk the file again.
import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import { replaceFile } from '@circlet/common';

/** File times are coarse, so a file that is younger than this could change again without getting a new one. */
const MIN_AGE_MS = 2_000;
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
 * be written only costs the time to build it. Each list of paths has one entry, which a newer index replaces.
 */
export async function cachedIndex<Index>({
  format,
  files,
  cacheDir,
  build,
  isWorthKeeping,
}: CachedIndex<Index>): Promise<Index> {
  const paths = files.map((file) => resolve(file));
  const path = join(cacheDir, `${format}-${digestOf(paths.join('\0')).toString('hex', 0, 8)}.index`);
  const { stamp, isSettled } = stampOf(paths);
  const stored = await readEntry<Index>(path).catch(() => null);
  if (stored?.stamp === stamp) return stored.index;
  const index = await build();
  if (isSettled && isWorthKeeping(index)) await writeEntry(path, { stamp, index }).catch(() => undefined);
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

interface Entry<Index> {
  readonly stamp: string;
  readonly index: Index;
}

async function readEntry<Index>(path: string): Promise<Entry<Index> | null> {
  const bytes = await readFile(path);
  const body = bytes.subarray(0, -DIGEST_BYTES);
  return digestOf(body).equals(bytes.subarray(-DIGEST_BYTES)) ? (deserialize(body) as Entry<Index>) : null;
}

async function writeEntry<Index>(path: string, entry: Entry<Index>): Promise<void> {
  const body = serialize(entry);
  await mkdir(dirname(path), { recursive: true });
  await replaceFile(path, (partial) => writeFile(partial, [body, digestOf(body)]));
}

function digestOf(data: string | Buffer): Buffer {
  return createHash('sha1').update(data).digest();
}
