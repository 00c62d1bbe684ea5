// A run's folder may be slow or stalled, so what the coordinator writes while it trains never blocks its event loop.
import { truncate } from 'node:fs/promises';
import { resolve, sep } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { confirmMayWrite, openToWrite } from './guarded-files.ts';

/** A log holds this many characters for a disk that stalls or fails, and drops any further records. */
const MAX_PENDING_LENGTH = 8 * 2 ** 20;

type OnFailing = (error: Error) => void;

const backgroundWrites = new Map<Promise<void>, { readonly path: string; readonly hurry: AbortController }>();

/** Appends a record to a log. If that fails, no part of it stays to spoil the next record. */
export async function appendRecord(path: string, record: string | Uint8Array, flush = false): Promise<void> {
  await using file = await openToWrite(path, 'a');
  const { size } = await file.stat();
  // Opening takes several turns of the event loop, between which the process may have been suspended and replaced.
  await confirmMayWrite(path);
  try {
    await file.appendFile(record);
    if (flush) await file.sync();
  } catch (error) {
    await confirmMayWrite(path)
      .then(() => truncate(path, size))
      .catch(() => undefined);
    throw error;
  }
}

/**
 * Returns a function that starts `write` in the background, and resolves when it has ended. At most one write of the
 * file is under way, and all calls that are made meanwhile share the next. It never rejects.
 * @param onFailing - Is called for the first of several failures in a row.
 * @param intervalMs - Writes begin at least this far apart, unless {@link writesDone} waits for them.
 */
export function backgroundWriter(
  path: string,
  write: () => Promise<void>,
  onFailing?: OnFailing,
  intervalMs = 0,
): () => Promise<void> {
  let notBeforeMs = 0;
  let last = Promise.resolve();
  let isQueued = false;
  let isFailing = false;
  return () => {
    if (isQueued) return last;
    isQueued = true;
    const hurry = new AbortController();
    const next: Promise<void> = last.then(async () => {
      const waitMs = notBeforeMs - performance.now();
      if (waitMs > 0) await sleep(waitMs, undefined, { signal: hurry.signal }).catch(() => undefined);
      if (intervalMs > 0) notBeforeMs = performance.now() + intervalMs;
      isQueued = false;
      const error = await write().then(
        () => null,
        (thrown: Error) => thrown,
      );
      backgroundWrites.delete(next);
      if (error !== null && !isFailing) onFailing?.(error);
      isFailing = error !== null;
    });
    backgroundWrites.set(next, { path: resolve(path), hurry });
    return (last = next);
  };
}

/** Waits for the background writes to a file or folder that have been asked for so far. */
export async function writesDone(place: string): Promise<void> {
  const inPlace = [...backgroundWrites].filter(([, { path }]) => (path + sep).startsWith(resolve(place) + sep));
  for (const [, { hurry }] of inPlace) hurry.abort();
  await Promise.all(inPlace.map(([written]) => written));
}

/** Returns a function that appends text to a log in the background. The text of a failed write goes into the next one. */
export function backgroundLog(path: string, onFailing?: OnFailing, flush = false): (text: string) => void {
  let pending = '';
  const append = async (): Promise<void> => {
    const { length } = pending;
    await appendRecord(path, pending, flush);
    pending = pending.slice(length);
  };
  const write = backgroundWriter(path, append, onFailing);
  return (text) => {
    if (pending.length < MAX_PENDING_LENGTH) pending += text;
    void write();
  };
}
