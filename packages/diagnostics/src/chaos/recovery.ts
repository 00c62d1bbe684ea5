import type { RunEvent, RunView } from './run-view.ts';
import type { Fault } from './schedule.ts';

/** The recovery times after one fault, in milliseconds since its injection. A time is null if that stage never came. */
export interface Recovery {
  /** The time until the other workers had noticed the fault and abandoned the step. */
  readonly noticedMs: number | null;
  /** The time until the remaining workers had applied a step. */
  readonly resumedMs: number | null;
  /** The time until the run had its full number of workers again and had applied a step. */
  readonly wholeMs: number | null;
}

/** Measures the recovery from one fault, from the run's events. */
export interface RecoveryWatch {
  readonly recovery: Recovery;
  /** Whether the run has recovered as far as it can from this fault. */
  readonly isDone: boolean;
  event(event: RunEvent, view: RunView, nowMs: number): void;
  /** Signals that the fault has ended: its duration (`forMs`) has passed, or a new coordinator has started. */
  over(): void;
}

/**
 * Starts to measure how a run recovers from an injected fault. When a worker fails, the others abandon their process
 * group and form a new one. Each such group is a generation, like a rendezvous round of torchelastic.
 *
 * @param workers - The run's full number of workers.
 * @param generation - The number of the last process group that formed before the fault.
 */
export function watchRecovery(fault: Fault, workers: number, generation: number, begunMs: number): RecoveryWatch {
  let recovery: Recovery = { noticedMs: null, resumedMs: null, wholeMs: null };
  // A fault without a duration is over at once. A killed coordinator's is over when its successor logs an event.
  let isOver = fault.kind !== 'coordinator' && (!('forMs' in fault) || fault.forMs === null);
  // A worker that is stopped indefinitely is not awaited. It may be replaced later, or continued by another fault.
  const expectsAllWorkers = !(fault.kind === 'stop' && fault.forMs === null);
  return {
    get recovery() {
      return recovery;
    },
    get isDone() {
      return recovery.resumedMs !== null && (!expectsAllWorkers || recovery.wholeMs !== null);
    },
    event(event, view, nowMs) {
      const ms = nowMs - begunMs;
      // Generation numbers are compared, because another fault may have kept the abandonment out of the log.
      const isFormedAgain = view.generation > generation;
      if (event.event === 'generation abandoned') {
        // A resumption that was seen earlier belongs to the abandoned generation.
        recovery = {
          noticedMs: recovery.noticedMs ?? ms,
          resumedMs: isFormedAgain ? recovery.resumedMs : null,
          wholeMs: null,
        };
      }
      if (event.event !== 'step') return;
      // A step counts as resumed only in a new process group or, if the group survives the fault, after the fault.
      const needsNewGroup = recovery.noticedMs !== null || breaksGeneration(fault);
      const hasResumed = needsNewGroup ? isFormedAgain : isOver;
      if (!hasResumed) return;
      const hasAllWorkers = isOver && view.workers === workers;
      recovery = {
        ...recovery,
        resumedMs: recovery.resumedMs ?? ms,
        wholeMs: recovery.wholeMs ?? (hasAllWorkers ? ms : null),
      };
    },
    over: () => void (isOver = true),
  };
}

/** Returns whether a fault always ends the process group. `corrupt` damages a message, `drop` cuts a connection. */
export function breaksGeneration(fault: Fault): boolean {
  if (fault.kind === 'stop') return fault.forMs === null;
  return fault.kind === 'kill' || fault.kind === 'corrupt' || fault.kind === 'drop';
}
