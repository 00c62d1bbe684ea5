import { setTimeout as sleep } from 'node:timers/promises';
import { fillDisk } from './fill-disk.ts';
import { askInside } from './inside-messages.ts';
import type { Replacement } from './launched-run.ts';
import type { PlannedFault } from './plan-faults.ts';
import { sendSignal } from './processes.ts';

/** The running training into which faults are injected. */
export interface FaultTarget {
  /** The folder of the sockets on which each process takes requests to corrupt a message or drop a connection. */
  readonly inside: string;
  /** The private tmpfs that holds the run, or null if none could be mounted. */
  readonly ownDisk: string | null;
  /** Returns the process ID of the worker in a slot, or null if there is none. */
  processOf(slot: number): number | null;
  /** Kills the coordinator and starts its successor. Returns null if the run has already ended. */
  replaceCoordinator(): Replacement | null;
}

export type Injection =
  /** The fault was injected. `over` resolves when its duration has passed. */
  | { readonly kind: 'done'; readonly what: string; readonly over: Promise<void> }
  /** This machine does not permit it. */
  | { readonly kind: 'impossible'; readonly reason: string }
  /** The worker has exited, or has nothing to inject the fault into. */
  | { readonly kind: 'failed'; readonly reason: string };

/** A slowed worker is stopped and continued in this period, which is below all timeouts and above a timer's tick. */
const DUTY_CYCLE_MS = 50;

/** Injects one fault now. `fault.victim` is a worker's slot, and `draw` a random number that picks a bit or a link. */
export async function performFault({ fault, draw }: PlannedFault, target: FaultTarget): Promise<Injection> {
  if (fault.kind === 'fill') {
    if (target.ownDisk === null) {
      return { kind: 'impossible', reason: 'a separate file system needs a mount namespace (unshare --user --mount)' };
    }
    const { bytes, free } = fillDisk(target.ownDisk);
    const over = sleep(fault.forMs).then(free);
    return { kind: 'done', what: `no space is left beyond the ${bytes} bytes in use`, over };
  }
  if (fault.kind === 'coordinator') {
    const replacement = target.replaceCoordinator();
    if (replacement === null) return { kind: 'failed', reason: 'the run has just ended' };
    return { kind: 'done', what: `SIGKILL to process ${replacement.killed}`, over: replacement.replaced };
  }
  const pid = target.processOf(fault.victim as number);
  if (pid === null) return { kind: 'failed', reason: `worker ${fault.victim} has no process` };
  switch (fault.kind) {
    case 'kill':
      return injectSignal(pid, 'SIGKILL');
    case 'continue':
      return injectSignal(pid, 'SIGCONT');
    case 'stop':
      return injectSignal(pid, 'SIGSTOP', fault.forMs === null ? undefined : continueAfter(pid, fault.forMs));
    case 'slow':
      return { kind: 'done', what: `process ${pid}`, over: slowDown(pid, fault.share, fault.forMs) };
    case 'corrupt':
    case 'drop': {
      const answer = await askInside(target.inside, pid, { kind: fault.kind, draw });
      if (answer?.kind === 'done')
        return { kind: 'done', what: `process ${pid}: ${answer.what}`, over: Promise.resolve() };
      return { kind: 'failed', reason: answer?.kind === 'failed' ? answer.reason : `process ${pid} does not answer` };
    }
  }
}

function injectSignal(pid: number, signal: NodeJS.Signals, over = Promise.resolve()): Injection {
  return sendSignal(pid, signal)
    ? { kind: 'done', what: `${signal} to process ${pid}`, over }
    : { kind: 'failed', reason: `process ${pid} has just ended` };
}

async function continueAfter(pid: number, ms: number): Promise<void> {
  await sleep(ms);
  sendSignal(pid, 'SIGCONT');
}

/** Limits a process to a fraction of the time by alternating SIGSTOP and SIGCONT. */
async function slowDown(pid: number, fraction: number, forMs: number): Promise<void> {
  const end = performance.now() + forMs;
  while (performance.now() < end && sendSignal(pid, 'SIGSTOP')) {
    await sleep((1 - fraction) * DUTY_CYCLE_MS);
    sendSignal(pid, 'SIGCONT');
    await sleep(fraction * DUTY_CYCLE_MS);
  }
}
