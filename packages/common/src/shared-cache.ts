// Several hosts may fill one cache at once. `flock` cannot keep them apart, because it succeeds on every node of some
// Lustre, GPFS and NFS mounts. So each process writes its own temporary copy and renames it. A lock file only avoids
// duplicate work.
import { createHash, randomBytes } from 'node:crypto';
import { readFileSync, readlinkSync } from 'node:fs';
import { readdir, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ageOfMs } from './clocks.ts';
import { isAlive } from './programs.ts';
import { makeFolder, tryRemove } from './writable-folders.ts';

/** A lock or draft that its owner has not touched for this long counts as abandoned. */
const STALE_MS = 60_000;
const HEARTBEAT_MS = 5_000;
const POLL_MS = 200;
/** Matches an {@link ownerTag}: the PID namespace, the PID and a random suffix. */
const OWNER_TAG = /\b([0-9a-f]{12})-(\d+)-[0-9a-f]{8}\b/;

/** Returns a unique word for a file's name or contents, from which {@link hasOwnerEnded} can tell whether this process lives. */
export function ownerTag(): string {
  return `${pidNamespace()}-${process.pid}-${randomBytes(4).toString('hex')}`;
}

/** Tells whether a text has the tag of a process that has ended. It is false for other hosts and containers. */
export function hasOwnerEnded(text: string): boolean {
  const [, space, pid] = OWNER_TAG.exec(text) ?? [];
  return space === pidNamespace() && !isAlive(Number(pid));
}

/** Identifies the processes whose IDs mean the same as here. Host names alone repeat among containers. */
function pidNamespace(): string {
  const hash = createHash('sha256').update(hostname());
  try {
    hash.update(readFileSync('/proc/sys/kernel/random/boot_id')).update(readlinkSync('/proc/self/ns/pid'));
  } catch {
    // Only Linux has these files.
  }
  return hash.digest('hex').slice(0, 12);
}

/** Advances the modification time of a lock or draft until the result is disposed of. */
export function keepAlive(path: string): Disposable {
  const touch = (): void => void utimes(path, new Date(), new Date()).catch(() => undefined);
  const heartbeat = setInterval(touch, HEARTBEAT_MS).unref();
  return { [Symbol.dispose]: () => clearInterval(heartbeat) };
}

/** Lists the files and folders that killed processes left, among those whose names have `prefix` and an {@link ownerTag}. */
export async function abandonedDrafts(folder: string, prefix: string): Promise<string[]> {
  const abandoned = [];
  for (const name of await readdir(folder).catch(() => [])) {
    const path = join(folder, name);
    if (name.startsWith(prefix) && OWNER_TAG.test(name) && (await isAbandoned(path, name))) abandoned.push(path);
  }
  return abandoned;
}

export interface LockOptions {
  /** Is called once if another process has the lock, with a text such as `process 4711 on node1`. */
  readonly onWait?: ((holder: string) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
  /** A holder that lives on this host keeps the lock for this long without touching it, as while it computes. Default: 60,000. */
  readonly busyMs?: number | undefined;
}

/**
 * Creates a lock file, or returns null if a live process holds it. Two processes can hold it if one was paused for a
 * minute, or if both replace an abandoned lock at the same instant.
 *
 * @throws The file system's error.
 */
export async function tryLock(
  path: string,
  { busyMs }: Pick<LockOptions, 'busyMs'> = {},
): Promise<AsyncDisposable | null> {
  const text = `process ${process.pid} on ${hostname()}\n${ownerTag()}\n`;
  makeFolder(dirname(path));
  while (!(await createFile(path, text))) {
    const lockText = await readLock(path);
    if (!(await isAbandoned(path, lockText, busyMs))) return null;
    // Another process may have replaced the abandoned lock already.
    if ((await readLock(path)) !== lockText) return null;
    await rm(path, { force: true });
  }
  const heartbeat = keepAlive(path);
  return {
    async [Symbol.asyncDispose]() {
      heartbeat[Symbol.dispose]();
      if ((await readLock(path)) === text) tryRemove(path);
    },
  };
}

/** Repeats {@link tryLock} until it succeeds. @throws The file system's error, and an AbortError. */
export async function acquireLock(
  path: string,
  { onWait, signal, busyMs }: LockOptions = {},
): Promise<AsyncDisposable> {
  let reportedLockText = '';
  for (;;) {
    const lock = await tryLock(path, { busyMs });
    if (lock !== null) return lock;
    // The lock's first line names its holder, and is reported once. A lock just created or removed reads as empty.
    if (reportedLockText === '') {
      reportedLockText = await readLock(path);
      if (reportedLockText !== '') onWait?.(reportedLockText.split('\n')[0] ?? '');
    }
    await sleep(POLL_MS, undefined, signal && { signal });
  }
}

function readLock(path: string): Promise<string> {
  return readFile(path, 'utf8').catch(() => '');
}

/** Returns false when the file exists. */
async function createFile(path: string, text: string): Promise<boolean> {
  try {
    await writeFile(path, text, { flag: 'wx' });
    return true;
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException;
    if (code === 'EEXIST') return false;
    // A full disk leaves an empty lock, for which the next process would wait.
    if (syscall !== 'open') tryRemove(path);
    throw error;
  }
}

async function isAbandoned(path: string, owner: string, busyMs = STALE_MS): Promise<boolean> {
  const limitMs = OWNER_TAG.exec(owner)?.[1] === pidNamespace() ? busyMs : STALE_MS;
  const stats = await stat(path).catch(() => null);
  return stats !== null && (ageOfMs(stats.mtimeMs) > limitMs || hasOwnerEnded(owner));
}
