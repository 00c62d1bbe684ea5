import { randomUUID } from 'node:crypto';
import { closeSync, existsSync, fstatSync, openSync, readFileSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { utimes } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { UsageError } from '@circlet/common';
import { isS3Url } from '@circlet/storage';
import { makeFolder } from '../run-folder/run-directory.ts';
import { LOCK_FILE } from '../run-folder/file-names.ts';
import type { RunFlags } from '../storage/download-run.ts';

// The holder of a lock advances its modification time. Others watch for a change, so the hosts' clocks need not agree.

const HEARTBEAT_MS = 1_000;
/** A lock that stays unchanged for this many heartbeats belongs to a coordinator that was killed. */
const STALE_HEARTBEATS = 10;

/**
 * Keeps other jobs, on any host that shares the disk, out of a run folder until the result is disposed of.
 *
 * @returns Null without a local `--run-dir`, and when the folder cannot be written, which the first write of the run reports.
 * @throws UsageError when a live coordinator holds the lock.
 */
export async function lockRun({ runDir }: RunFlags, beatMs: number = HEARTBEAT_MS): Promise<Disposable | null> {
  if (runDir === undefined || isS3Url(runDir)) return null;
  const file = join(resolve(runDir), LOCK_FILE);
  const isNewFolder = !existsSync(dirname(file));
  const lockText = `process ${process.pid} on ${hostname()}\n${randomUUID()}\n`;
  try {
    makeFolder(dirname(file));
    while (!tryCreate(file, lockText)) {
      const holder = await liveHolder(file, beatMs);
      if (holder !== null) {
        throw new UsageError(
          `The run in ${runDir} still has a coordinator, ${holder}. Stop that job, or choose another --run-dir.`,
        );
      }
      // The lock was released or is stale. A released one is created anew, and a stale one is overwritten.
      if (!existsSync(file)) continue;
      // Of two jobs that replace a stale lock at once, the later one keeps it.
      writeFileSync(file, lockText);
      await sleep(beatMs);
      if (read(file)?.text === lockText) break;
    }
  } catch (error) {
    if (error instanceof UsageError) throw error;
    return null;
  }
  const heartbeat = setInterval(() => void utimes(file, new Date(), new Date()).catch(() => undefined), beatMs).unref();
  const release = (): void => {
    clearInterval(heartbeat);
    process.off('exit', release);
    try {
      if (read(file)?.text === lockText) rmSync(file);
      if (isNewFolder) rmdirSync(dirname(file));
    } catch {
      // The folder holds the run, or is gone.
    }
  };
  process.on('exit', release);
  return { [Symbol.dispose]: release };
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
  for (let beat = 0; beat < STALE_HEARTBEATS; beat++) {
    await sleep(beatMs);
    const now = read(file);
    if (now === null) return null;
    if (now.mtimeMs !== first?.mtimeMs) return now.text.split('\n', 1).join();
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
