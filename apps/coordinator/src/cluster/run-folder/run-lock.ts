import { randomUUID } from 'node:crypto';
import {
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readFileSync,
  rmdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { readFile, utimes, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { crc32 } from 'node:zlib';
import { revokePermits } from '@circlet/checkpoint/internal';
import { messageOf, UsageError } from '@circlet/common';
import {
  backgroundWriter,
  holderOf,
  isPassingFault,
  leaseClockMs,
  type LockRecord,
  type LockStore,
  takeLock,
  Tenure,
  type WatchedLock,
  watchLock,
} from '@circlet/common/internal';
import { guardFolder, lacksRoom, systemErrorName } from '@circlet/common/internal/files';
import { processInfo } from '@circlet/common/system';
import { makeFolder } from '@circlet/common/internal/folders';
import { NodeFaultError, SupersededError } from '../../errors.ts';
import { LOCK_FILE } from './file-names.ts';
import { readStatus } from './status-file.ts';

// The lock of a run folder is a lease, which its holder renews by advancing the file's modification time.
// The file has three lines: the holder's process and host, a random id, and the start time of that process.

const HEARTBEAT_MS = 1_000;
/** A lock that stays unchanged for this many heartbeats belongs to a coordinator that was killed. */
const STALE_HEARTBEATS = 10;

/** All locks begin alike, so writing this over the start renews a lock, and cannot spoil a successor's. */
const FIRST_BYTE = 'p';

/** The fences of lost runs by lock file. They outlast their locks, because a job still logs and cleans up after that. */
const fences = new Map<string, Disposable>();

/**
 * Keeps other jobs, on any host that shares the disk, out of a run folder until it is disposed of. Every change that
 * this process makes to the folder first reads the lock, and fails once another job has taken it.
 */
export interface RunLock extends Disposable {
  /** Reads the lock, and returns the error of `whenLost` if another job has taken it. */
  lostError(): SupersededError | null;
  /** Rejects with SupersededError if another job has taken the lock while this process was suspended. */
  readonly whenLost: Promise<never>;
  /** Returns the time since the folder was last found, which grows while its disk is away. */
  goneMs(): number;
  /** Resolves with a warning for the user if the lock could not be taken or renewed. The run goes on. */
  readonly whenFailed: Promise<string>;
}

/**
 * Locks a run folder, which it creates if necessary.
 *
 * @throws UsageError when a live coordinator holds the lock, NodeFaultError when the disk fails.
 */
export async function lockRun(runDir: string, beatMs: number = HEARTBEAT_MS): Promise<RunLock> {
  const file = join(resolve(runDir), LOCK_FILE);
  const newFolders: string[] = [];
  for (let at = dirname(file); !existsSync(at) && at !== dirname(at); at = dirname(at)) newFolders.push(at);
  const text = newLockText();
  fences.get(file)?.[Symbol.dispose]();
  try {
    const refusal = await takeLock(lockFile(file, text, beatMs), runDir);
    if (refusal !== null) throw Object.assign(new UsageError(refusal), { isLocked: true });
    revokePermits(dirname(file));
  } catch (error) {
    if (error instanceof UsageError) throw error;
    return failedLock(file, error);
  }
  return hold(file, text, beatMs, newFolders);
}

/** Locks a folder that this coordinator has just created or taken over. @throws NodeFaultError when the disk fails */
export function seizeLock(folder: string): RunLock {
  const [file, text] = [join(folder, LOCK_FILE), newLockText()];
  fences.get(file)?.[Symbol.dispose]();
  try {
    writeLock(file, text);
  } catch (error) {
    return failedLock(file, error);
  }
  return hold(file, text, HEARTBEAT_MS, []);
}

/** Guards a failover from another host, where the old coordinator's port is free even if it lives. @throws UsageError */
export async function assertNotRunningElsewhere(folder: string): Promise<void> {
  const file = join(folder, LOCK_FILE);
  const lock = read(file);
  if (lock === null || localPidOf(lock.text) !== null) return;
  const { holder } = await watchLock(watchedFile(file, HEARTBEAT_MS));
  if (holder !== null) throw new UsageError(`The run in ${folder} still has a coordinator, ${holder}. Stop it first.`);
}

/** Only a lasting error, as in a folder that is read-only, lets a job go on without a lock. @throws NodeFaultError */
function failedLock(file: string, error: unknown): RunLock {
  // Another job may hold the lock that a failing disk hides.
  if (isPassingFault(error)) {
    const text = `cannot lock ${dirname(file)}: ${systemErrorName(error) ?? messageOf(error)}. Check the disk or its network mount, and start the job again.`;
    throw new NodeFaultError(text, { cause: error });
  }
  const whenFailed = Promise.resolve(unlockedWarning(file, error));
  const whenLost = new Promise<never>(() => undefined);
  return { lostError: () => null, goneMs: () => 0, whenLost, whenFailed, [Symbol.dispose]() {} };
}

function unlockedWarning(file: string, error: unknown): string {
  return `The run cannot lock its folder ${dirname(file)}: ${messageOf(error)}. It continues, so make sure that no other job uses that folder.`;
}

function newLockText(): string {
  return `process ${process.pid} on ${hostname()}\n${randomUUID()}\n${processInfo(process.pid)?.began}\n`;
}

/**
 * On a full disk, this stands in for a lock's text, because a job that may yet be refused must not make room. A sparse
 * file needs no block, and its length tells the holders apart.
 */
function blankOf(text: string): string {
  return '\0'.repeat(1 + (crc32(text) % 2 ** 16));
}

function writeLock(file: string, text: string): void {
  try {
    writeFileSync(file, text);
  } catch (error) {
    if (!lacksRoom(error) || !existsSync(file)) throw error;
    truncateSync(file, 0);
    truncateSync(file, blankOf(text).length);
  }
}

/** Returns the holder's process id if it ran on this host, and otherwise null. */
function localPidOf(text: string): number | null {
  const [, pid, host] = /^process (\d+) on (.*)/.exec(text) ?? [];
  return host === hostname() ? Number(pid) : null;
}

/** @param newFolders - The folders that were made for the lock, the innermost first. They go with it if they stay empty. */
function hold(file: string, text: string, beatMs: number, newFolders: readonly string[]): RunLock {
  const tenure = new Tenure<SupersededError>(lockFile(file, text, beatMs));
  const { promise: whenFailed, resolve: onFailed } = Promise.withResolvers<string>();
  let isReleased = false;
  let isGone = false;
  let isRewriting = false;
  let foundAtMs = leaseClockMs();
  const onError = (error: unknown): void => {
    // The writes report a folder that is gone. A run that ends without results removes its own.
    if (!isReleased && !isGone && tenure.lost === null) onFailed(unlockedWarning(file, error));
  };
  const folder = dirname(file);
  // Without its mount, a folder is missing or on another device.
  const deviceOfFolder = (): number | undefined => statSync(folder, { throwIfNoEntry: false })?.dev;
  const device = deviceOfFolder();
  const earlierStart = readStatus(folder)?.startedAt;
  /** A job that has replaced this one may have ended already, and removed the lock. */
  const hasHadSuccessor = (): boolean => {
    const status = readStatus(folder);
    if (status === null || status.startedAt === earlierStart) return false;
    return status.coordinator.pid !== process.pid || status.coordinator.host !== hostname();
  };
  /** No timer fires while a write waits for room, so its attempts renew the lock. */
  const renewLate = (): void => {
    try {
      writeFileSync(file, FIRST_BYTE, { flag: 'r+' });
    } catch {
      // The next heartbeat renews the lock in another way, or reports the error.
    }
  };
  /** A lock that cannot be read may be lost, so its I/O error fails the write too. */
  const assertMayWrite = (): void => {
    if (tenure.lost !== null) throw tenure.lost;
    if (isRewriting) return;
    const found = read(file)?.text ?? null;
    if (found === null && hasHadSuccessor()) throw tenure.lose(new SupersededError(holderOf(found)));
    isGone = found === null && deviceOfFolder() !== device;
    if (isGone) throw Object.assign(new Error(`${folder} is gone, or its disk is not mounted`), { isPassing: true });
    foundAtMs = leaseClockMs();
    if (!tenure.holds(found)) throw tenure.lose(new SupersededError(holderOf(found)));
    // This gives a blank lock its text once there is room. Until then it renews the lock, even during a blocking wait.
    if (found !== null && found !== text) writeLock(file, text);
    if (found === text && leaseClockMs() - tenure.renewedAtMs > 2 * beatMs) renewLate();
  };
  const lostError = (): SupersededError | null => {
    try {
      assertMayWrite();
    } catch {
      // An I/O error proves nothing.
    }
    return tenure.lost;
  };
  const confirmMayWrite = async (): Promise<void> => {
    const readText = (): Promise<string | null> => readFile(file, 'utf8').catch(() => null);
    const beginMs = leaseClockMs();
    let found = await readText();
    // A read takes several turns of the event loop, between which the process may have been suspended and replaced.
    if (leaseClockMs() - beginMs > beatMs) found = await readText();
    if (found !== text || tenure.lost !== null) return assertMayWrite();
    isGone = false;
    foundAtMs = leaseClockMs();
  };
  const fence = guardFolder(folder, { assertMayWrite, confirmMayWrite });
  /** Some buckets change a file only by replacing it. The lock cannot be read meanwhile, but has just been confirmed. */
  const rewrite = async (error: NodeJS.ErrnoException): Promise<void> => {
    if (isReleased || isPassingFault(error) || error.code === 'ENOENT') throw error;
    isRewriting = true;
    await writeFile(file, text).finally(() => (isRewriting = false));
  };
  const renew = async (): Promise<void> => {
    await confirmMayWrite().finally(() => (tenure.renewedAtMs = leaseClockMs()));
    // Only a file's owner may set its times, and on some shares that is root.
    await utimes(file, new Date(), new Date())
      .catch(() => writeFile(file, FIRST_BYTE, { flag: 'r+' }))
      .catch(rewrite);
  };
  const beat = backgroundWriter(file, () => renew().catch(onError));
  const heartbeat = setInterval(() => void beat(), beatMs).unref();
  const release = (): void => {
    isReleased = true;
    clearInterval(heartbeat);
    process.off('exit', release);
    // An empty mount point stays fenced too.
    if (lostError() !== null || (isGone && existsSync(folder))) return void fences.set(file, fence);
    fence[Symbol.dispose]();
    try {
      if ([text, blankOf(text)].includes(read(file)?.text ?? '')) rmSync(file);
      newFolders.forEach((made) => rmdirSync(made));
    } catch {
      // The folder holds the run, or is gone.
    }
  };
  process.on('exit', release);
  const goneMs = (): number => leaseClockMs() - foundAtMs;
  return { lostError, goneMs, whenLost: tenure.whenLost, whenFailed, [Symbol.dispose]: release };
}

function watchedFile(file: string, beatMs: number): WatchedLock {
  return {
    read: () => read(file),
    // A suspended holder on this host is alive without a heartbeat.
    isAlive(text) {
      const pid = localPidOf(text);
      const began = pid === null ? undefined : processInfo(pid)?.began;
      return began !== undefined && began === text.split('\n')[2] ? true : undefined;
    },
    pollMs: beatMs,
    staleMs: STALE_HEARTBEATS * beatMs,
  };
}

function lockFile(file: string, ownText: string, beatMs: number): LockStore {
  return {
    ...watchedFile(file, beatMs),
    isOwn: (text) => text === ownText || text === blankOf(ownText),
    write(stale) {
      // The last holder removes the folders that it has made, if they are empty.
      makeFolder(dirname(file));
      try {
        if (stale === null) closeSync(openSync(file, 'wx'));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'EEXIST') return 'refused';
        throw error;
      }
      writeLock(file, ownText);
      return stale === null ? 'created' : 'written';
    },
  };
}

/** Opens the file, because NFS may answer a plain `stat` from its cache. Returns null when it is gone. */
function read(file: string): LockRecord | null {
  let descriptor: number;
  try {
    descriptor = openSync(file, 'r');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
  try {
    return { stamp: fstatSync(descriptor).mtimeMs, text: readFileSync(descriptor, 'utf8') };
  } finally {
    closeSync(descriptor);
  }
}
