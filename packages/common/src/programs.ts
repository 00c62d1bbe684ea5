import { createRequire } from 'node:module';
import { join } from 'node:path';

/** A worker needs this many libuv threads. TensorFlow calls block them, so with Node's four, file I/O would stall. */
export const POOL_THREADS = 16;

/**
 * Returns the script of the coordinator, which leads a run, or of a worker, which trains like one DDP rank. It is
 * resolved by package name, so that this works in a clone and in an installation.
 */
export function programPath(name: 'coordinator' | 'worker'): string {
  return join(createRequire(import.meta.url).resolve(`@circlet/${name}`), '../../dist/main.js');
}

/** The `stdio` entries for a spawned worker's stdout, stderr and IPC channel. Node makes a socket pair for each. */
export const WORKER_PIPES = ['pipe', 'pipe', 'ipc'] as const;

/** A worker starts a line of its output with this if the user should see it without `--verbose`. */
export const NOTE_PREFIX = 'Note: ';

/** Returns whether this host has a process with that ID, whichever user owns it. */
export function isAlive(processId: number): boolean {
  try {
    process.kill(processId, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}
