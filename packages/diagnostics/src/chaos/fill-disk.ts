import { spawnSync } from 'node:child_process';
import { statfsSync } from 'node:fs';

/** Variable with the folder at which this process's own mount namespace has a file system for the run under trial. */
export const OWN_DISK = 'CIRCLET_CHAOS_DISK';

/** Of the host's memory, of which it takes what is written: the size that tmpfs has by itself. */
const WHOLE = '50%';
/** The run writes while it is measured. */
const MOST_TRIES = 100;

/**
 * Makes the file system as small as what is on it, so that no byte is left, whatever the run's size.
 *
 * @throws Error when the system does not let it
 */
export function fillDisk(folder: string): { readonly bytes: number; readonly free: () => void } {
  for (let numTries = 1; ; numTries++) {
    const { blocks, bfree, bsize } = statfsSync(folder);
    const bytes = (blocks - bfree) * bsize;
    const problem = resize(folder, String(bytes));
    if (problem === null) return { bytes, free: () => void resize(folder, WHOLE) };
    if (numTries === MOST_TRIES) throw new Error(`cannot make the file system at ${folder} smaller: ${problem}`);
  }
}

/** @returns why it could not be done */
function resize(folder: string, size: string): string | null {
  const { status, stderr } = spawnSync('mount', ['-o', `remount,size=${size}`, folder], { encoding: 'utf8' });
  return status === 0 ? null : stderr.trim();
}
