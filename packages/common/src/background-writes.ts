// A run's folder may be slow or stalled, so what the coordinator writes while it trains never blocks its event loop.
import { truncate } from 'node:fs/promises';
import { resolve, sep } from 'node:path';
import { confirmMayWrite, openToWrite } from './guarded-files.ts';

/** A log holds this many characters for a disk that stalls or fails, and drops any further records. */
const MAX_PENDING_LENGTH = 8 * 2 ** 20;

const backgroundWrites = new Map<Promise<void>, string>();

/** Appends a record to a log. If that fails, no part of it stays to spoil the next record. */
export async function appendRecord(path: string, record: string | Uint8Array, flush = false): Promise<void> {
  await using file = await openToWrite(path, 'a');
  const { size } = await file.stat();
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
 * file is under way, and all calls that are made meanwhile share the next. `write` must not reject.
 */
export function backgroundWriter(path: string, write: () => Promise<void>): () => Promise<void> {
  let last = Promise.resolve();
  let isQueued = false;
  return () => {
    if (isQueued) return last;
    isQueued = true;
    const next: Promise<void> = last.then(async () => {
      isQueued = false;
      await write().finally(() => backgroundWrites.delete(next));
    });
    backgroundWrites.set(next, resolve(path));
    return (last = next);
  };
}

/** Waits for the background writes to a file or folder that have been asked for so far. */
export async function writesDone(place: string): Promise<void> {
  const inPlace = [...backgroundWrites].filter(([, path]) => (path + sep).startsWith(resolve(place) + sep));
  await Promise.all(inPlace.map(([written]) => written));
}

/**
 * Returns a function that appends text to a log in the background. The text of a failed write goes into the next one.
 * @param onFailing - Is called for the first of several failures in a row.
 */
export function backgroundLog(
  path: string,
  { flush = false, onFailing }: { readonly flush?: boolean; readonly onFailing?: (error: Error) => void } = {},
): (text: string) => void {
  let pending = '';
  let isFailing = false;
  const write = backgroundWriter(path, async () => {
    const { length } = pending;
    try {
      await appendRecord(path, pending, flush);
      pending = pending.slice(length);
      isFailing = false;
    } catch (error) {
      if (!isFailing) onFailing?.(error as Error);
      isFailing = true;
    }
  });
  return (text) => {
    if (pending.length < MAX_PENDING_LENGTH) pending += text;
    void write();
  };
}
