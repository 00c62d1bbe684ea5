import { statSync } from 'node:fs';

export interface ProgressOptions {
  /**
   * Told how much is behind while a data set is opened, where more than a list is read: bytes of containers without an index, or
   * emoji that are drawn the first time.
   */
  readonly onProgress?: (numDone: number, numAll: number) => void;
}

/** For a walk through files one after the other. @returns told which of them it is in, and at which byte */
export function walkProgress(
  files: readonly string[],
  { onProgress }: ProgressOptions,
): (file: number, offset: number) => void {
  if (onProgress === undefined) return () => undefined;
  const begins = [0];
  let numAll = 0;
  // A file that is not there is told of by whoever opens it.
  for (const file of files) begins.push((numAll += statSync(file, { throwIfNoEntry: false })?.size ?? 0));
  return (file, offset) => onProgress((begins[file] as number) + offset, numAll);
}
