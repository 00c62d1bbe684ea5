import { createRequire } from 'node:module';
import { join } from 'node:path';

/** TensorFlow's calls wait on libuv's pool threads; its default of four would stop file and DNS access. */
export const POOL_THREADS = 16;

/** These signals ask a Circlet process to stop cleanly. */
export const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** Returns the path of one of Circlet's two programs. They are found by name, so that this works in a clone and in an installation. */
export function programPath(name: 'coordinator' | 'worker'): string {
  return join(createRequire(import.meta.url).resolve(`@circlet/${name}`), '../../dist/main.js');
}

/** The coordinator's ends of a worker's standard output, standard error and IPC channel. Node makes a socket pair for each. */
export const WORKER_PIPES = ['pipe', 'pipe', 'ipc'] as const;

/** Returns whether this host has a process with that ID, whichever user owns it. */
export function isAlive(processId: number): boolean {
  try {
    process.kill(processId, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}
