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
    /** This machine does not permit the fault (`impossible`), or the worker could not take it (`failed`). */
    | { readonly kind: 'impossible'; readonly reason: string }
    | { readonly kind: 'failed'; readonly reason: string }
    /** The run finished before the fault began or ended. */
    | { readonly kind: 'not reached' };
}

export interface InjectionOptions {
  readonly run: LaunchedRun;
  /** Gives access to the run's processes and disk, which the faults act on. */
  readonly scene: FaultTarget;
  readonly plan: readonly PlannedFault[];
  readonly workers: number;
  /** A run that has not recovered after this time counts as stuck. */
  readonly patienceMs: number;
  /** Is called for each fault, once its outcome is known. */
  readonly report: (outcome: FaultOutcome) => Promise<void>;
}

/** The times until the fault was noticed, the remaining workers trained again, and all did (`wholeMs`). */
const NO_RECOVERY: Recovery = { noticedMs: null, resumedMs: null, wholeMs: null };

/** Injects each planned fault into a training run at its step. Returns the outcomes, at the latest when it ends. */
export async function injectFaults(options: InjectionOptions): Promise<FaultOutcome[]> {
  const { run, plan, scene, workers, report } = options;
  const outcomes: Promise<FaultOutcome>[] = [];
  const groupFaults: Promise<FaultOutcome>[] = [];
  const coordinatorFaults: Promise<FaultOutcome>[] = [];
  const finish = async (outcome: FaultOutcome): Promise<FaultOutcome> => {
    await report(outcome);
    return outcome;
  };
  for (const planned of plan) {
    const { step, fault, waitsForAll } = planned;
    if (waitsForAll) await Promise.all(outcomes);
    // Corrupting a message or dropping a link needs connected ranks, so a broken group (generation) must form again.
    const needsLinks = fault.kind === 'corrupt' || fault.kind === 'drop';
    if (needsLinks) await Promise.all(groupFaults);
    if (fault.kind === 'coordinator') await Promise.all(coordinatorFaults);
    const victim = 'victim' in fault ? (fault.victim as number) : null;
    const isDue = await run.until(
      (view) =>
        view.steps >= step &&
        (!waitsForAll || view.workers === workers) &&
        (!needsLinks || view.workers >= Math.min(2, workers)) &&
        (victim === null || scene.processOf(victim) !== null),
    );
    if (!isDue) {
      outcomes.push(finish({ planned, step: run.view.steps, ...NO_RECOVERY, result: { kind: 'not reached' } }));
      continue;
    }
    let performed: () => void = () => undefined;
    const isPerformed = new Promise<void>((resolve) => (performed = resolve));
    const outcome = injectAndWatch(options, planned, performed);
    if (breaksGeneration(fault)) groupFaults.push(outcome);
    if (fault.kind === 'coordinator') coordinatorFaults.push(outcome);
    outcomes.push(outcome.then(finish));
    // The next fault waits for this one. For example, a corrupt message must be sent before its worker is killed.
    await isPerformed;
  }
  return Promise.all(outcomes);
}

async function injectAndWatch(
  { run, scene, workers, patienceMs }: InjectionOptions,
  planned: PlannedFault,
  performed: () => void,
): Promise<FaultOutcome> {
  const step = run.view.steps;
  const watch = watchRecovery(planned.fault, workers, run.view.generation, performance.now());
  let onRecovered: () => void = () => undefined;
  const recovered = new Promise<void>((resolve) => (onRecovered = resolve));
  // The listener is added first, because events can arrive before the injection has returned.
  const stop = run.onEvent((event, view) => {
    watch.event(event, view, performance.now());
    if (watch.isDone) onRecovered();
  });
  try {
    const done = await performFault(planned, scene).finally(performed);
    if (done.kind !== 'done') return { planned, step, ...NO_RECOVERY, result: done };
    // `over` resolves when the fault's duration has passed, and `what` describes the fault.
    void done.over.then(() => watch.over());
    const patience = new AbortController();
    const inTime = await Promise.race([
      recovered.then(() => 'back' as const),
      run.ended.then(({ code }) => (code === 0 ? 'complete' : 'the run has ended')),
      sleep(patienceMs, `training made no progress within ${patienceMs / 1000} s`, { signal: patience.signal }),
    ]);
    patience.abort();
    await done.over;
    if (inTime === 'complete') return { planned, step, ...watch.recovery, result: { kind: 'not reached' } };
    const { what } = done;
    const result =
      inTime === 'back' ? ({ kind: 'recovered', what } as const) : ({ kind: 'stuck', what, reason: inTime } as const);
    return { planned, step, ...watch.recovery, result };
  } finally {
    stop();
  }
}
