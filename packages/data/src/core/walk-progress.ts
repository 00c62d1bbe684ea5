import { statSync } from 'node:fs';

export interface ProgressOptions {
  /** Receives the progress of slow indexing: the bytes scanned in containers that have no index, or the emoji rendered on first use. */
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
