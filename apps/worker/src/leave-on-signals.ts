import { STOP_SIGNALS } from '@circlet/common';
import { killSelf } from './kill-self.ts';

/**
 * Who started a worker, which decides what a signal means to it.
 *
 * - `user`: SIGTERM, SIGHUP and Ctrl-C ask it to leave the run in order. A second Ctrl-C ends it at once.
 * - `coordinator`: only SIGTERM asks it to leave. The coordinator handles the terminal's signals.
 * - `task` (a node's process in a scheduler's job): it ignores all three. A scheduler such as Slurm signals every
 *   process, and the worker's parent stops the run.
 */
export type Starter = 'user' | 'coordinator' | 'task';

/** npx, Nx and the worker's own parent process pass a Ctrl-C on, so one key press arrives several times within this interval. */
const SAME_PRESS_MS = 500;

/** Returns an AbortSignal that fires when an OS signal asks the worker to leave. SIGTERM never kills it outright. */
export function leaveOnSignals(starter: Starter): AbortSignal {
  const leave = new AbortController();
  let askedAtMs = Infinity;
  for (const signal of STOP_SIGNALS) {
    process.on(signal, () => {
      if (starter === 'task' || (starter === 'coordinator' && signal !== 'SIGTERM')) return;
      if (signal === 'SIGINT' && performance.now() - askedAtMs > SAME_PRESS_MS) killSelf(signal);
      askedAtMs = Math.min(askedAtMs, performance.now());
      leave.abort(`received ${signal}`);
    });
  }
  return leave.signal;
}
