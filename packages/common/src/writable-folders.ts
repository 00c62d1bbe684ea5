// On a cluster, the home and temporary folders may be missing, read-only, full or another user's. Everything that
// Circlet writes there is listed in docs/scale/shared-clusters.md, and none of it is worth a run.
import { createHash, randomUUID } from 'node:crypto';
import { existsSync, lstatSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative, sep } from 'node:path';
import { cacheFolder } from './cache-folder.ts';
import { messageOf } from './errors.ts';
import { NOTE_PREFIX } from './programs.ts';
import { isInstance } from './realms.ts';
import { isWindows } from './system/index.ts';

/** Only a write reveals a quota, so a folder is tried with a file of this size. */
const PROBE_BYTES = 2 ** 20;

const warnedPlaces = new Set<string>();
/** Tells the user about a folder or a file. */
export let warn = (text: string): void => void process.stderr.write(`${NOTE_PREFIX}${text}\n`);

/** Creates a folder and its parents. Node's `recursive` option loops forever where mkdir gives ENOENT, as in /proc. */
export function makeFolder(path: string, mode?: number): void {
  if (existsSync(path) && statSync(path).isDirectory()) return;
  if (dirname(path) !== path) makeFolder(dirname(path), mode);
  try {
    mkdirSync(path, { mode });
  } catch (error) {
    // Another process may have made it in the meantime.
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST' || !statSync(path).isDirectory()) throw error;
  }
}

/** Writes and removes a file in a folder. Returns the system's error, or null if that has worked. */
export function probeFolder(folder: string): Error | null {
  const file = join(folder, `.probe-${randomUUID()}`);
  try {
    writeFileSync(file, Buffer.alloc(PROBE_BYTES), { flag: 'wx' });
    return null;
  } catch (error) {
    return error as Error;
  } finally {
    tryRemove(file);
  }
}

/** Removes a file or link, unless its folder has become read-only or unreachable. */
export function tryRemove(path: string, recursive = false): void {
  try {
    rmSync(path, { force: true, recursive });
  } catch {
    // A file that is left behind does less harm than an error.
  }
}

/** Returns the first temporary folder that can be written. If there is none, a write to the result reports why. */
export function writableTmpdir(): string {
  const error = probeFolder(tmpdir());
  if (error === null || isWindows) return tmpdir();
  const other = ['/tmp', '/var/tmp', '/dev/shm'].find((folder) => probeFolder(folder) === null);
  if (other === undefined) return tmpdir();
  warnOnce(`The temporary folder ${tmpdir()}`, error, `Circlet uses ${other}. Set TMPDIR to choose another folder.`);
  return other;
}

/** Returns a temporary folder that only this user can enter, and that their processes share. @throws The system's error. */
export function privateTmpdir(): string {
  const user = process.getuid?.();
  const folder = join(writableTmpdir(), `circlet-user-${user ?? 'files'}`);
  if (lstatSync(folder, { throwIfNoEntry: false }) === undefined) makeFolder(folder, 0o700);
  const stats = lstatSync(folder);
  // Anybody can have taken the name first.
  const isPrivate = user === undefined || (stats.isDirectory() && stats.uid === user && (stats.mode & 0o077) === 0);
  return isPrivate ? folder : mkdtempSync(`${folder}-`);
}

/** A cache's top folder, and the environment variable that moves it. */
interface Cache {
  readonly root: string;
  readonly variable: string;
}

function ownCache(): Cache {
  return { root: cacheFolder(), variable: 'XDG_CACHE_HOME' };
}

/**
 * Has `fill` find or create files that a run needs in a folder of a cache. If that folder fails, it warns and calls
 * `fill` again with a temporary folder. A folder outside the cache is the caller's own choice, and is not replaced.
 *
 * @throws The error of `fill`. If neither folder can be written, it is the error about the cache.
 */
export async function inWritableCache<T>(
  folder: string,
  fill: (folder: string) => T | Promise<T>,
  cache: Cache = ownCache(),
): Promise<T> {
  try {
    return await fill(folder);
  } catch (error) {
    const fault = faultIn(cache.root, error);
    if (fault === null || !isWithin(cache.root, folder)) throw error;
    const name = createHash('sha256').update(cache.root).digest('hex').slice(0, 12);
    let spare: string | undefined;
    try {
      spare = join(privateTmpdir(), name);
      warnOfCache(fault, cache);
      return await fill(join(spare, relative(cache.root, folder)));
    } catch (spareError) {
      throw spare === undefined || faultIn(spare, spareError) !== null ? error : spareError;
    }
  }
}

function isWithin(folder: string, path: string): boolean {
  return join(path, sep).startsWith(join(folder, sep));
}

/** Finds, among an error's causes, a system call that has failed in a folder or on the way to it. */
function faultIn(folder: string, error: unknown): Error | null {
  if (!isInstance(error, Error)) return null;
  const { syscall, path, code = '' } = error as NodeJS.ErrnoException;
  if (syscall === undefined) return faultIn(folder, error.cause);
  // A write to an open file has no path. Node has no name for EDQUOT, and calls it unknown.
  if (path === undefined) return /^(?:ENOSPC|EDQUOT|EFBIG|EROFS|UNKNOWN)/i.test(code) ? error : null;
  return isWithin(folder, path) || isWithin(path, folder) ? error : null;
}

/** Says once that a cache cannot be written. */
export function warnOfCache(error: unknown, { root, variable }: Cache = ownCache()): void {
  const outcome = 'Circlet goes on, with a temporary folder for any files that it needs, and may start more slowly.';
  warnOnce(`The cache ${root}`, error, `${outcome} Set ${variable} to a writable folder.`);
}

function warnOnce(place: string, error: unknown, outcome: string): void {
  // The system's message goes on with the name of a temporary file.
  const text = `${place} cannot be written (${messageOf(error).replace(/, \w+(?: '.*)?$/s, '')}). ${outcome}`;
  if (!repeatsFolderWarning(text)) warn(text);
}

/** Tells whether a text warns of a folder that this process has warned of already, and remembers the folder. */
export function repeatsFolderWarning(text: string): boolean {
  const [place] = /^The (?:cache|temporary folder) .*? cannot be written/.exec(text) ?? [];
  if (place === undefined) return false;
  if (warnedPlaces.has(place)) return true;
  warnedPlaces.add(place);
  return false;
}

/** Sends the warnings to `listener` instead of standard error, until the result is disposed of. */
export function onFolderWarning(listener: (text: string) => void): Disposable {
  const previous = warn;
  warn = listener;
  return { [Symbol.dispose]: () => void (warn = previous) };
}
