import { randomInt } from 'node:crypto';
import { closeSync, fchmodSync, fsyncSync, openSync, readdirSync, rmSync, writeFileSync, writeSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { assertMayWrite, confirmMayWrite, rmSync as fencedRmSync } from './guarded-files.ts';
import { rename, renameSync, syncFolder } from './system/index.ts';

/**
 * Writes a file atomically, even if the process is killed or the power fails. It writes and flushes a partial file,
 * renames it, and flushes the folder.
 *
 * @param mode The file's permissions, which hold from its first byte.
 * @throws The system's error. The previous file is then unchanged.
 */
export function writeDurably(path: string, bytes: Buffer, mode = 0o644): void {
  replaceFileSync(path, (partial) => writeFileSync(partial, bytes, { mode, flush: true }));
  syncFolder(dirname(path));
}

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

/** Returns a temporary name for `replaceFile`. It is random, because writers on two hosts may have the same PID. */
function partialOf(path: string): string {
  return `${path}.${randomInt(2 ** 40)}.partial`;
}

/** Writes and flushes the partial file of `path`, and returns its name. The caller renames or links it. */
export function writePartial(path: string, bytes: Buffer, mode = 0o644): string {
  assertMayWrite(path);
  // Unlike `replaceFile`, this names the file by PID, so it assumes that concurrent writers of `path` differ in PID.
  const partial = `${path}.${process.pid}.partial`;
  rmSync(partial, { force: true });
  const file = openSync(partial, 'wx', mode);
  try {
    // The mode above is subject to the umask.
    fchmodSync(file, mode);
    for (let written = 0; written < bytes.length;) written += writeSync(file, bytes, written);
    fsyncSync(file);
  } catch (error) {
    rmSync(partial, { force: true });
    throw error;
  } finally {
    closeSync(file);
  }
  return partial;
}

/** Removes all partial files, to clean up after killed processes. A live writer's rename then fails with ENOENT. */
export function removePartials(folder: string): void {
  readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isFile() && /\.\d+\.partial$/.test(entry.name))
    .forEach(({ name }) => fencedRmSync(join(folder, name), { force: true }));
}
