// Measures how a run recovers from a fault that `circlet chaos` has injected. A generation is one numbered process
// group. If one of four workers is killed in generation 1, the run passes three stages:
//
//   noticed   The other three abandon generation 1.
//   resumed   They form generation 2 and apply a step.
//   whole     A replacement joins, and generation 3 applies a step with four workers.
//
// A generation may survive a mild fault, such as a slow worker. The first step after its end then counts as resumed.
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
  /** Takes an event of the run's log. `view` has the run's number of workers and the last generation that formed. */
  event(event: RunEvent, view: RunView, nowMs: number): void;
  /** Signals that the fault has ended: its duration has passed, or a new coordinator has started. */
  over(): void;
}

/** Starts the measurement. `numWorkers` is the run's full size, and `begunMs` is the time of the injection. */
export function watchRecovery(
  fault: Fault,
  numWorkers: number,
  generationAtFault: number,
  begunMs: number,
): RecoveryWatch {
  let noticedMs: number | null = null;
  let resumedMs: number | null = null;
  let wholeMs: number | null = null;
  const hasDuration = 'forMs' in fault && fault.forMs !== null;
  let isFaultActive = hasDuration || fault.kind === 'coordinator';

  function onAbandoned(view: RunView, elapsedMs: number): void {
    noticedMs ??= elapsedMs;
    wholeMs = null;
    // If the original generation fails after all, its steps since the fault were no recovery.
    if (view.generation <= generationAtFault) resumedMs = null;
  }

  function onStep(view: RunView, elapsedMs: number): void {
    const needsNewGeneration = noticedMs !== null || breaksGeneration(fault);
    const hasResumed = needsNewGeneration ? view.generation > generationAtFault : !isFaultActive;
    if (!hasResumed) return;
    resumedMs ??= elapsedMs;
    if (!isFaultActive && view.workers === numWorkers) wholeMs ??= elapsedMs;
  }

  return {
    get recovery() {
      return { noticedMs, resumedMs, wholeMs };
    },
    get isDone() {
      // After a SIGSTOP without a duration, the run may never be whole again.
      const staysSuspended = fault.kind === 'stop' && fault.forMs === null;
      return resumedMs !== null && (staysSuspended || wholeMs !== null);
    },
    event({ event }, view, nowMs) {
      if (event === 'generation abandoned') onAbandoned(view, nowMs - begunMs);
      if (event === 'step') onStep(view, nowMs - begunMs);
    },
    over: () => void (isFaultActive = false),
  };
}

/** Returns whether a fault always ends the process group. `corrupt` damages a message, `drop` cuts a connection. */
export function breaksGeneration(fault: Fault): boolean {
  if (fault.kind === 'stop') return fault.forMs === null;
  return fault.kind === 'kill' || fault.kind === 'corrupt' || fault.kind === 'drop';
}
