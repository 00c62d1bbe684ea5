import { setTimeout as sleep } from 'node:timers/promises';
import type { LaunchedRun } from './launched-run.ts';
import { performFault, type FaultTarget } from './perform-fault.ts';
import type { PlannedFault } from './plan-faults.ts';
import { breaksGeneration, type Recovery, watchRecovery } from './recovery.ts';

/** The outcome of one injected fault. */
export interface FaultOutcome extends Recovery {
  readonly planned: PlannedFault;
  /** The number of steps that were applied when the fault was injected. */
  readonly step: number;
  readonly result:
    | { readonly kind: 'recovered'; readonly what: string }
    /** The run did not recover in time, or it ended. */
    | { readonly kind: 'stuck'; readonly what: string; readonly reason: string }
    /** This machine does not permit the fault, or the worker could not take it. */
    | { readonly kind: 'impossible'; readonly reason: string }
    | { readonly kind: 'failed'; readonly reason: string }
    /** The run finished before the fault began or ended. */
    | { readonly kind: 'not reached' };
}

export interface InjectionOptions {
  readonly run: LaunchedRun;
  /** Gives access to the run's processes and disk, which the faults act on. */
  readonly target: FaultTarget;
  readonly plan: readonly PlannedFault[];
  readonly workers: number;
  /** A run that has not recovered after this time counts as stuck. */
  readonly patienceMs: number;
  /** Is called for each fault, once its outcome is known. */
  readonly report: (outcome: FaultOutcome) => Promise<void>;
}

/** A fault that was never injected has no times to report. */
const NO_RECOVERY_TIMES: Recovery = { noticedMs: null, resumedMs: null, wholeMs: null };

/** Injects each planned fault into a training run at its step. Returns the outcomes, at the latest when it ends. */
export async function injectFaults(options: InjectionOptions): Promise<FaultOutcome[]> {
  const { run, plan, target, workers, report } = options;
  const outcomes: Promise<FaultOutcome>[] = [];
  const groupBreakingFaults: Promise<FaultOutcome>[] = [];
  const coordinatorFaults: Promise<FaultOutcome>[] = [];
  const reported = async (outcome: FaultOutcome): Promise<FaultOutcome> => {
    await report(outcome);
    return outcome;
  };
  for (const planned of plan) {
    const { step, fault, waitsForAll } = planned;
    // With `waitsForAll`, a fault strikes only a healthy run: the earlier faults are over, and all workers are back.
    if (waitsForAll) await Promise.all(outcomes);
    // Corrupting a message or dropping a link needs connected ranks, so a broken group must form again.
    const needsLinks = fault.kind === 'corrupt' || fault.kind === 'drop';
    if (needsLinks) await Promise.all(groupBreakingFaults);
    if (fault.kind === 'coordinator') await Promise.all(coordinatorFaults);
    const victimWorker = 'victim' in fault ? (fault.victim as number) : null;
    // `until` returns false if the run ends before the condition holds.
    const isDue = await run.until(
      (view) =>
        view.steps >= step &&
        (!waitsForAll || view.workers === workers) &&
        (!needsLinks || view.workers >= Math.min(2, workers)) &&
        (victimWorker === null || target.processOf(victimWorker) !== null),
    );
    if (!isDue) {
      outcomes.push(reported({ planned, step: run.view.steps, ...NO_RECOVERY_TIMES, result: { kind: 'not reached' } }));
      continue;
    }
    const { promise: injected, resolve: onInjected } = Promise.withResolvers<void>();
    const outcome = injectAndWatch(options, planned, onInjected);
    if (breaksGeneration(fault)) groupBreakingFaults.push(outcome);
    if (fault.kind === 'coordinator') coordinatorFaults.push(outcome);
    outcomes.push(outcome.then(reported));
    // The next fault waits until this one is injected, so that, say, a message is corrupted before its sender dies.
    await injected;
  }
  return Promise.all(outcomes);
}

/** Injects one fault, and waits until the run has recovered, has ended or is stuck. */
async function injectAndWatch(
  { run, target, workers, patienceMs }: InjectionOptions,
  planned: PlannedFault,
  onInjected: () => void,
): Promise<FaultOutcome> {
  const step = run.view.steps;
  const watch = watchRecovery(planned.fault, workers, run.view.generation, performance.now());
  const { promise: recovered, resolve: onRecovered } = Promise.withResolvers<void>();
  // The listener is added first, because events can arrive before the injection has returned.
  const removeListener = run.onEvent((event, view) => {
    watch.event(event, view, performance.now());
    if (watch.isDone) onRecovered();
  });
  try {
    const injection = await performFault(planned, target).finally(onInjected);
    if (injection.kind !== 'done') return { planned, step, ...NO_RECOVERY_TIMES, result: injection };
    // `over` resolves when the fault's duration has passed, and `what` describes the fault.
    void injection.over.then(() => watch.over());
    const timeout = new AbortController();
    const { what } = injection;
    const result = await Promise.race<FaultOutcome['result']>([
      recovered.then(() => ({ kind: 'recovered', what })),
      run.ended.then(({ code }) =>
        code === 0 ? { kind: 'not reached' } : { kind: 'stuck', what, reason: 'the run has ended' },
      ),
      sleep(patienceMs, undefined, { signal: timeout.signal }).then(() => ({
        kind: 'stuck',
        what,
        reason: `training made no progress within ${patienceMs / 1000} s`,
      })),
    ]);
    timeout.abort();
    await injection.over;
    return { planned, step, ...watch.recovery, result };
  } finally {
    removeListener();
  }
}
