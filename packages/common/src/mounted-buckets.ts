// A bucket that is mounted as a folder takes whole files, each written once and in order. So whatever grows or changes
// is made in a local folder, and copied there. What a folder can do decides that, never its speed or its name.
import { createHash, randomUUID } from 'node:crypto';
import {
  appendFileSync,
  createReadStream,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { rm, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { replaceFile } from './atomic-write.ts';
import { cacheFolder } from './cache-folder.ts';
import { UsageError } from './errors.ts';
import { confirmMayWrite, mkdir } from './guarded-files.ts';
import { isPassingFault, lacksRoom } from './passing-faults.ts';
import { rename, renameSync } from './system/index.ts';
import { inWritableCache, makeFolder, tryRemove } from './writable-folders.ts';

export type BucketLimit = 'append to a file' | 'rename a folder';

/** These mounts rename no file. A file appears there only once it is complete. */
const devicesWithoutRename = new Set<number>();

/** Returns the folder itself, or else its nearest ancestor that exists, which is on the same file system. */
export function nearestFolder(path: string): string {
  return existsSync(path) || dirname(path) === path ? path : nearestFolder(dirname(path));
}

/**
 * Tries a folder, which need not exist yet, and returns what it cannot do if it is a bucket. One that is full or cannot
 * be written at all is no bucket, and its first write says why.
 *
 * @throws UsageError for a bucket that cannot replace a file either
 */
export function bucketLimitOf(path: string): BucketLimit | null {
  using probe = probeNear(path);
  const file = join(probe.folder, 'file');
  let canAppend = true;
  try {
    mkdirSync(probe.folder);
    writeFileSync(file, 'a');
    canAppend = !isRefused(() => appendFileSync(file, 'b')) && readFileSync(file, 'utf8') === 'ab';
    if (canAppend) return isRefused(probe.rename) ? 'rename a folder' : null;
    writeFileSync(file, 'c');
    rmSync(file);
    return 'append to a file';
  } catch (cause) {
    if (canAppend || isPassingFault(cause)) return null;
    throw new UsageError(
      `The file system of ${path} can neither append to a file nor replace one. Mount it with --allow-overwrite and --allow-delete if it is Mountpoint for S3, or choose another folder. A run can also use --run-dir=s3://BUCKET/NAME.`,
      { cause },
    );
  }
}

/** Mountpoint for S3 renames not even an empty folder. That shows without a file, which it may refuse to delete. */
function renamesNothing(path: string): boolean {
  using probe = probeNear(path);
  try {
    mkdirSync(probe.folder);
    if (!isRefused(probe.rename)) return false;
    devicesWithoutRename.add(statSync(probe.folder).dev);
    return true;
  } catch {
    return false;
  }
}

/** Names a folder for tests on the file system of `path`. Disposing removes it. */
function probeNear(path: string): Disposable & { readonly folder: string; readonly rename: () => void } {
  const folder = join(nearestFolder(resolve(path)), `.probe-${randomUUID()}`);
  const renamed = `${folder}-renamed`;
  return {
    folder,
    rename: () => renameSync(folder, renamed),
    [Symbol.dispose]: () => [folder, renamed].forEach((made) => tryRemove(made, /* recursive */ true)),
  };
}

/** A fault that may pass counts only if it comes each time. @throws The error of a full disk, which proves nothing. */
function isRefused(change: () => void, numTries = 3): boolean {
  try {
    change();
    return false;
  } catch (error) {
    if (lacksRoom(error)) throw error;
    return numTries === 1 || !isPassingFault(error) || isRefused(change, numTries - 1);
  }
}

/**
 * Returns the path in the user's cache that stands in for a path in a bucket. Only its parent is created. Each path
 * has a parent of its own, so that the copy of a folder never holds the draft of an output within it.
 */
export function workingPathOf(path: string): Promise<string> {
  const parent = createHash('sha256').update(resolve(path)).digest('hex').slice(0, 12);
  return inWritableCache(join(cacheFolder(), 'mounted', parent, basename(resolve(path))), (local) => {
    makeFolder(dirname(local));
    return local;
  });
}

/** Returns where to make an output that is not written in one go: in its place, or else locally for {@link putInPlace}. */
export async function draftPathOf(output: string): Promise<string> {
  // An unfinished output that was begun in place is a folder, and may be able to go on there.
  const isBegun = existsSync(output) && statSync(output).isDirectory();
  const isLocal =
    (!isBegun && renamesNothing(dirname(output))) || bucketLimitOf(dirname(output)) === 'append to a file';
  return isLocal ? await workingPathOf(output) : output;
}

/** Works like {@link replaceFile}, but also in a bucket. */
export async function replaceOutput(path: string, write: (partial: string) => Promise<unknown>): Promise<void> {
  const draft = await draftPathOf(path);
  if (draft === path) return await replaceFile(path, write);
  await replaceFile(draft, write);
  await copyToBucket(draft, path).finally(() => rm(draft, { force: true }));
}

/** Gives a complete file its final path. Where no rename leads there, it is copied, and `from` stays. */
export async function putInPlace(from: string, to: string): Promise<void> {
  if (resolve(from) === resolve(to)) return;
  await mkdir(dirname(to), { recursive: true });
  await rename(from, to).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EXDEV' && error.code !== 'ENOSYS') throw error;
    return copyToBucket(from, to);
  });
}

/** Replaces a file in a bucket. `contents` may be called twice. */
export async function writeToBucket(
  path: string,
  contents: () => string | Uint8Array | AsyncIterable<Buffer>,
): Promise<void> {
  const { dev } = await stat(dirname(path));
  try {
    if (!devicesWithoutRename.has(dev)) return await replaceFile(path, (partial) => writeFile(partial, contents()));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall !== 'rename' || isPassingFault(error)) throw error;
    devicesWithoutRename.add(dev);
  }
  await confirmMayWrite(path);
  await writeFile(path, contents());
}

/** Copies by plain writes, because `copyFile` would also truncate the file and set its mode. */
export function copyToBucket(from: string, to: string): Promise<void> {
  return writeToBucket(to, async function* () {
    yield* createReadStream(from, { highWaterMark: 2 ** 20 });
  });
}
