import fs from 'node:fs';
import { basename, dirname, join, relative, resolve, sep } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { homedir } from 'node:os';
import { timestampMs } from '../clocks.ts';
import { assertMayWrite, confirmMayWrite } from '../guarded-files.ts';
import { isWindows } from './features.ts';

/** Spells a path of this system with `/`, as names are stored and compared. */
export function withSlashes(path: string): string {
  return path.replaceAll(sep, '/');
}

/** Works like `path.relative`, but with `/`. The result is absolute if the two are on different drives. */
export function relativePath(from: string, to: string): string {
  return withSlashes(relative(from, to));
}

/** Flushes a folder, so that its entries survive a power failure. Windows leaves that to NTFS's journal. */
export function syncFolder(folder: string): void {
  if (isWindows) return;
  const handle = fs.openSync(folder, 'r');
  try {
    fs.fsyncSync(handle);
  } finally {
    fs.closeSync(handle);
  }
}

/** Makes a file's content, or the names in a folder, survive a power failure. Flushing a file does not flush its name. */
export async function flushPath(path: string): Promise<void> {
  // Windows flushes only what is open for writing.
  if (isWindows && isFolder(path)) return;
  await using handle = await fs.promises.open(path, isWindows ? 'r+' : 'r');
  await handle.sync();
}

const RETRY_MS = 50;
const MAX_RETRIES = 200;

/** Windows refuses a rename while a reader or a virus scanner has the target, or a file of a moved folder, open. */
function isRetryable(error: unknown, target: string): boolean {
  const { code = '' } = error as NodeJS.ErrnoException;
  // A target that is an existing folder gives the same codes, but waiting would not help.
  return isWindows && ['EPERM', 'EACCES', 'EBUSY'].includes(code) && !isFolder(target);
}

/** Works like `fs.rename`, but waits up to ten seconds for files that are in use. */
export async function rename(from: string, to: string): Promise<void> {
  for (let numRetries = 0; ; numRetries++) {
    await confirmMayWrite(to);
    try {
      return await fs.promises.rename(from, to);
    } catch (error) {
      if (numRetries === MAX_RETRIES || !isRetryable(error, to)) throw error;
      await sleep(RETRY_MS);
    }
  }
}

/** The synchronous form of {@link rename}. */
export function renameSync(from: string, to: string): void {
  for (let numRetries = 0; ; numRetries++) {
    assertMayWrite(to);
    try {
      return fs.renameSync(from, to);
    } catch (error) {
      if (numRetries === MAX_RETRIES || !isRetryable(error, to)) throw error;
      // This is a synchronous sleep.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
    }
  }
}

/**
 * Points `link` at a folder beside it. A user of Windows who may not make symbolic links gets a junction. A file system
 * that has neither, such as exFAT, gets a file with the folder's name, which {@link followLatest} reads.
 */
export function linkFolder(folder: string, link: string): void {
  assertMayWrite(folder);
  const temporaryLink = `${link}.${process.pid}`;
  const tryLink = (target: string, type: 'dir' | 'junction'): boolean => {
    fs.rmSync(temporaryLink, { force: true, recursive: true });
    try {
      fs.symlinkSync(target, temporaryLink, type);
      return isLink(temporaryLink);
    } catch {
      return false;
    }
  };
  try {
    if (!tryLink(basename(folder), 'dir') && !tryLink(resolve(folder), 'junction')) {
      fs.writeFileSync(temporaryLink, basename(folder));
    }
    // Two things would block the final rename. On Windows an old link does, so it is removed. A real folder, which a
    // copy between systems may have made of the link, is moved aside.
    if (isWindows && isLink(link)) fs.unlinkSync(link);
    else if (!isLink(link) && isFolder(link)) renameSync(link, `${link}-copy-${timestampMs()}`);
    renameSync(temporaryLink, link);
  } finally {
    fs.rmSync(temporaryLink, { force: true, recursive: true });
  }
}

/** Returns the user's home folder. In a container, a user may have neither HOME nor an entry in /etc/passwd. */
export function homeFolder(): string {
  try {
    return homedir();
  } catch {
    return '/nonexistent';
  }
}

const MAX_NAME_BYTES = 255;

/** Turns `runs/latest/x` into `runs/NAME/x` if `latest` is a file that holds a folder's NAME. Other paths stay. */
export function followLatest(path: string): string {
  const [, link, rest = ''] = /^(.*?[\\/]latest)([\\/].*)?$/.exec(path) ?? [];
  if (link === undefined) return path;
  try {
    const stats = fs.statSync(link);
    const name = stats.isFile() && stats.size <= MAX_NAME_BYTES ? fs.readFileSync(link, 'utf8').trim() : '';
    const folder = join(dirname(link), name);
    return /^\w[\w.-]*$/.test(name) && isFolder(folder) ? folder + rest : path;
  } catch {
    return path;
  }
}

/** Linux's statfs(2) gives these types for NFS, two versions of SMB, Lustre, GPFS, Ceph and BeeGFS. */
const NETWORK_DISKS = [0x6969, 0xff534d42, 0xfe534d42, 0x0bd00bd0, 0x47504653, 0x00c36400, 0x19830326];

/** Returns whether a path is known to lie on a file system that several hosts can mount. */
export function isOnNetworkDisk(path: string): boolean {
  try {
    // `>>> 0` reads the type as an unsigned 32-bit number.
    return process.platform === 'linux' && NETWORK_DISKS.includes(fs.statfsSync(path).type >>> 0);
  } catch {
    return false;
  }
}

function isFolder(path: string): boolean {
  return fs.existsSync(path) && fs.statSync(path).isDirectory();
}

function isLink(path: string): boolean {
  return fs.lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() === true;
}
