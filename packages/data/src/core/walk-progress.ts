import { statSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { diskFaultOf } from './disk-faults.ts';
import { retryScan } from './retry-read.ts';

export interface ProgressOptions {
  /** Receives the progress of slow indexing: the bytes scanned in containers that have no index, the work on a folder or a table, or the emoji rendered on first use. */
  readonly onProgress?: (numDone: number, total: number) => void;
}

/** Returns a callback for scanning files in order. It takes a file's index and a byte offset, and reports the total progress. */
export function walkProgress(
  files: readonly string[],
  { onProgress }: ProgressOptions,
): (file: number, offset: number) => void {
  if (onProgress === undefined) return () => undefined;
  const fileOffsets = [0];
  let totalBytes = 0;
  // A missing file is reported when it is opened.
  for (const file of files) {
    totalBytes += statSync(file, { throwIfNoEntry: false })?.size ?? 0;
    fileOffsets.push(totalBytes);
  }
  return (file, offset) => onProgress((fileOffsets[file] as number) + offset, totalBytes);
}

const PROGRESS_STEPS = 1_000_000;

/** Reports the progress of work that has no natural unit, as a fraction from 0 to 1. */
export function reportShare({ onProgress }: ProgressOptions, share: number): void {
  onProgress?.(Math.round(PROGRESS_STEPS * share), PROGRESS_STEPS);
}

const MAX_TURN_MS = 100;

/**
 * Visits many entries with synchronous calls to the file system, and lets heartbeats and signals through in between.
 *
 * @param visit - It is repeated after a fault of the disk, so it must read before it changes anything.
 * @param onShare - Receives the fraction that is done.
 */
export async function forEachInTurns<T>(
  entries: ArrayLike<T>,
  visit: (entry: T, index: number) => void,
  onShare?: (share: number) => void,
): Promise<void> {
  let turnMs = performance.now();
  for (let index = 0; index < entries.length; index++) {
    const entry = entries[index] as T;
    try {
      visit(entry, index);
    } catch (error) {
      const fault = diskFaultOf(error);
      if (fault === null) throw error;
      await retryScan(fault.path, () => visit(entry, index));
    }
    if (index % 16 !== 0 || performance.now() - turnMs < MAX_TURN_MS) continue;
    onShare?.(index / entries.length);
    await nextTurn();
    turnMs = performance.now();
  }
}
