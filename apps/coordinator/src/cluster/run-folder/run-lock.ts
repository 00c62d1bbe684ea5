import { randomUUID } from 'node:crypto';
import { closeSync, existsSync, fstatSync, openSync, readFileSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { readFile, utimes } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf, UsageError } from '@circlet/common';
import { processInfo } from '@circlet/common/system';
import { SupersededError } from '../../errors.ts';
import { LOCK_FILE } from './file-names.ts';
import { makeFolder } from './run-directory.ts';

// The holder of a lock advances its modification time. Others watch for a change, so the hosts' clocks need not agree.
// The file has three lines: the holder's process and host, a random id, and the start time of that process.

const HEARTBEAT_MS = 1_000;
/** A lock that stays unchanged for this many heartbeats belongs to a coordinator that was killed. */
const STALE_HEARTBEATS = 10;

/** Keeps other jobs, on any host that shares the disk, out of a run folder until it is disposed of. */
export interface RunLock extends Disposable {
  /** Rejects with SupersededError if another job has taken the lock while this process was suspended. */
  readonly whenLost: Promise<never>;
  /** Resolves with a warning for the user if the lock could not be taken or renewed. The run goes on without it. */
  readonly whenFailed: Promise<string>;
}

/**
 * Locks a run folder, which it creates if necessary.
 *
 * @throws UsageError when a live coordinator holds the lock.
 */
export async function lockRun(runDir: string, beatMs: number = HEARTBEAT_MS): Promise<RunLock> {
  const file = join(resolve(runDir), LOCK_FILE);
  const newFolders: string[] = [];
  for (let at = dirname(file); !existsSync(at) && at !== dirname(at); at = dirname(at)) newFolders.push(at);
  const text = newLockText();
  try {
    for (makeFolder(dirname(file)); !tryCreate(file, text); makeFolder(dirname(file))) {
      const holder = await liveHolder(file, beatMs);
      if (holder !== null) {
        throw new UsageError(
          `The run in ${runDir} still has a coordinator, ${holder}. Stop that job, or choose another --run-dir.`,
        );
      }
      // The lock was released or is stale. A released one is created anew, and a stale one is overwritten.
      if (!existsSync(file)) continue;
      // Of two jobs that replace a stale lock at once, the later one keeps it.
      writeFileSync(file, text);
      await sleep(beatMs);
      if (read(file)?.text === text) break;
    }
  } catch (error) {
    if (error instanceof UsageError) throw error;
    return failedLock(file, error);
  }
  return hold(file, text, beatMs, newFolders);
}

/** Locks a folder that this coordinator has just created or taken over. */
export function seizeLock(folder: string): RunLock {
  const [file, text] = [join(folder, LOCK_FILE), newLockText()];
  try {
    writeFileSync(file, text);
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
  const holder = await liveHolder(file, HEARTBEAT_MS);
  if (holder !== null) throw new UsageError(`The run in ${folder} still has a coordinator, ${holder}. Stop it first.`);
}

function failedLock(file: string, error: unknown): RunLock {
  const whenFailed = Promise.resolve(unlockedWarning(file, error));
  return { whenLost: new Promise(() => undefined), whenFailed, [Symbol.dispose]: () => undefined };
}

function unlockedWarning(file: string, error: unknown): string {
  return `The run cannot lock its folder ${dirname(file)}: ${messageOf(error)}. It continues, so make sure that no other job uses that folder.`;
}

function newLockText(): string {
  return `process ${process.pid} on ${hostname()}\n${randomUUID()}\n${processInfo(process.pid)?.began}\n`;
}

function holderOf(text: string): string {
  return text.split('\n', 1).join();
}

/** Returns the holder's process id if it ran on this host, and otherwise null. */
function localPidOf(text: string): number | null {
  const [, pid, host] = /^process (\d+) on (.*)/.exec(text) ?? [];
  return host === hostname() ? Number(pid) : null;
}

/** @param newFolders - The folders that were made for the lock, the innermost first. They go with it if they stay empty. */
function hold(file: string, text: string, beatMs: number, newFolders: readonly string[]): RunLock {
  let onLost: (error: Error) => void = () => undefined;
  const whenLost = new Promise<never>((_resolve, reject) => (onLost = reject));
  // This prevents an unhandled rejection before anything awaits the promise.
  whenLost.catch(() => undefined);
  let onFailed: (warning: string) => void = () => undefined;
  const whenFailed = new Promise<string>((resolve) => (onFailed = resolve));
  let isReleased = false;
  const onError = (error: unknown): void => {
    // A run that ends without results removes its folder before it releases the lock.
    const isFolderGone = (error as NodeJS.ErrnoException).code === 'ENOENT' && !existsSync(dirname(file));
    if (!isReleased && !isFolderGone) onFailed(unlockedWarning(file, error));
  };
  let lastBeatMs = Date.now();
  const beat = async (): Promise<void> => {
    const wasSuspended = Date.now() - lastBeatMs > STALE_HEARTBEATS * beatMs;
    lastBeatMs = Date.now();
    // The job that has replaced this one may have ended already, and removed the lock.
    if (wasSuspended && !existsSync(file)) return onLost(new SupersededError('another job'));
    const current = await readFile(file, 'utf8');
    if (current === text) await utimes(file, new Date(), new Date());
    else if (current !== '') onLost(new SupersededError(holderOf(current)));
  };
  const heartbeat = setInterval(() => void beat().catch(onError), beatMs).unref();
  const release = (): void => {
    isReleased = true;
    clearInterval(heartbeat);
    process.off('exit', release);
    try {
      if (read(file)?.text === text) rmSync(file);
      newFolders.forEach((folder) => rmdirSync(folder));
    } catch {
      // The folder holds the run, or is gone.
    }
  };
  process.on('exit', release);
  return { whenLost, whenFailed, [Symbol.dispose]: release };
}

/** Returns false when the file exists. */
function tryCreate(file: string, text: string): boolean {
  try {
    writeFileSync(file, text, { flag: 'wx' });
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}

/** Returns the lock's first line, which names its holder, or null when the lock is released or stale. */
async function liveHolder(file: string, beatMs: number): Promise<string | null> {
  const first = read(file);
  if (first === null) return null;
  // A suspended holder on this host is alive without a heartbeat.
  const pid = localPidOf(first.text);
  const began = pid === null ? undefined : processInfo(pid)?.began;
  if (began !== undefined && began === first.text.split('\n')[2]) return holderOf(first.text);
  for (let beat = 0; beat < STALE_HEARTBEATS; beat++) {
    await sleep(beatMs);
    const now = read(file);
    if (now === null) return null;
    if (now.mtimeMs !== first.mtimeMs) return holderOf(now.text);
  }
  return null;
}

/** Opens the file, because NFS may answer a plain `stat` from its cache. Returns null when it is gone. */
function read(file: string): { readonly text: string; readonly mtimeMs: number } | null {
  let descriptor: number;
  try {
    descriptor = openSync(file, 'r');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
  try {
    return { mtimeMs: fstatSync(descriptor).mtimeMs, text: readFileSync(descriptor, 'utf8') };
  } finally {
    closeSync(descriptor);
  }
}
