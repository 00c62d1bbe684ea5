import { spawnSync } from 'node:child_process';
import { statfsSync } from 'node:fs';

/** This environment variable names the private tmpfs on which the run under test is stored. */
export const OWN_DISK = 'CIRCLET_CHAOS_DISK';

/** This is tmpfs's default size, as a fraction of the host's memory. */
const DEFAULT_SIZE = '50%';
/** Shrinking can fail because the run writes at the same time, so it is retried. */
const MAX_TRIES = 100;

/**
 * Simulates a full disk by shrinking a tmpfs to the size of its contents. `free` restores the space.
 *
 * @throws Error if the file system cannot be resized.
 */
export function fillDisk(folder: string): { readonly bytes: number; readonly free: () => void } {
  for (let numTries = 1; ; numTries++) {
    const { blocks, bfree, bsize } = statfsSync(folder);
    const bytes = (blocks - bfree) * bsize;
    const problem = resize(folder, String(bytes));
    if (problem === null) return { bytes, free: () => void resize(folder, DEFAULT_SIZE) };
    if (numTries === MAX_TRIES) throw new Error(`cannot make the file system at ${folder} smaller: ${problem}`);
  }
}

/** Remounts a tmpfs with a new size. Returns mount's error message, or null on success. */
function resize(folder: string, size: string): string | null {
  const { status, stderr } = spawnSync('mount', ['-o', `remount,size=${size}`, folder], { encoding: 'utf8' });
  return status === 0 ? null : stderr.trim();
}
