import { randomInt } from 'node:crypto';
import { readdirSync, rmSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { assertMayWrite, confirmMayWrite, rmSync as fencedRmSync } from './guarded-files.ts';
import { rename, renameSync } from './system/index.ts';

/** Replaces a file with `contents` through {@link replaceFile}. After a power failure the previous file may be back. */
export function writeWhole(path: string, contents: string | Uint8Array): Promise<void> {
  return replaceFile(path, (partial) => writeFile(partial, contents, { flush: true }));
}

/**
 * Has `write` create a file beside `path`, then renames it, so that readers see the old file or the whole new one.
 * Any number of processes, on any hosts, may replace a file at once.
 *
 * @throws The error of `write` or of the rename, after removing the partial file.
 */
export async function replaceFile(path: string, write: (partial: string) => Promise<unknown>): Promise<void> {
  await confirmMayWrite(path);
  const partial = partialOf(path);
  try {
    await write(partial);
    await rename(partial, path);
  } catch (error) {
    await rm(partial, { force: true });
    throw error;
  }
}

/** The synchronous form of {@link replaceFile}. */
export function replaceFileSync(path: string, write: (partial: string) => void): void {
  assertMayWrite(path);
  const partial = partialOf(path);
  try {
    write(partial);
    renameSync(partial, path);
  } catch (error) {
    rmSync(partial, { force: true });
    throw error;
  }
}

/** Returns the name under which a file is written. It is random, because writers on two hosts may have the same PID. */
export function partialOf(path: string, id: number = randomInt(2 ** 40)): string {
  return `${path}.circlet-${id.toString(36)}.partial`;
}

/** Tells whether a name comes from {@link partialOf}. Such files get deleted, so no name of a person's may fit. */
export function isPartial(name: string): boolean {
  return /\.circlet-[\da-z]+\.partial$/.test(name);
}

/** Removes all partial files, to clean up after killed processes. A live writer's rename then fails with ENOENT. */
export function removePartials(folder: string): void {
  readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isFile() && isPartial(entry.name))
    .forEach(({ name }) => fencedRmSync(join(folder, name), { force: true }));
}
