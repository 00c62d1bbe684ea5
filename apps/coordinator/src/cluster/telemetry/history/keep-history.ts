import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readTextFile, writeWhole } from '@circlet/common';
import { MAX_SCORE_ROWS, SCORE_COLUMNS, thinnedSeries } from '@circlet/dashboard';
import type { ControlBodies, ControlMessage } from '@circlet/protocol';
import { hasCommitted, isInGeneration, type MembershipState } from '../../membership/state.ts';
import { HISTORY_FILE } from '../../run-folder/file-names.ts';
import type { WorkerTotals } from '../worker-totals.ts';
import { HISTORY_COLUMNS, historyRow } from './columns.ts';
import { formatHistory, NO_WORK, parseHistory, type RunHistory } from './history-format.ts';
import { MAX_HISTORY_BYTES, MAX_HISTORY_ROWS } from './limits.ts';
import { withVerificationRow } from './verification-rows.ts';

/** Records a run's training curves in history.json for its report. They are thinned to a bounded size. */
export interface HistoryKeeper {
  /** Takes a worker's message, and records it if it reports a step or an evaluation. */
  message(message: ControlMessage): void;
  /** Takes a change of the set of workers. When a new process group begins to train, its world size is recorded. */
  changed(previousState: MembershipState, nextState: MembershipState): void;
  /** A copy of the current curves. */
  readonly curves: Pick<RunHistory, 'steps' | 'validations' | 'verifications'>;
  /** Saves the history now. It never rejects, because a full disk must not stop training. */
  save(): Promise<void>;
}

export interface HistoryOptions {
  readonly folder: string;
  /** The previous coordinator's record of the workers, if this one took over after its crash, or null. */
  readonly before: MembershipState | null;
  /** Whether the run resumes in its own folder, whose curves are then continued. */
  readonly isReopened?: boolean;
  readonly totals: Pick<WorkerTotals, 'valuesOf'>;
  readonly nowMs: () => number;
  readonly warn: (text: string) => void;
}

/** The history is saved at this interval, so a killed coordinator loses at most this much of the curves. */
const SAVE_MS = 10_000;

export function keepHistory(options: HistoryOptions): HistoryKeeper {
  const { folder, before: stateAtFailover, isReopened = false, totals, nowMs, warn } = options;
  const write = historyWriter(join(folder, HISTORY_FILE), warn);
  const earlier = stateAtFailover === null && !isReopened ? null : earlierHistory(folder, warn);
  const steps = thinnedSeries(HISTORY_COLUMNS, MAX_HISTORY_ROWS, earlier?.steps);
  const validations = thinnedSeries(SCORE_COLUMNS, MAX_SCORE_ROWS, earlier?.validations);
  let verifications = earlier?.verifications;
  // `work` sums the run's images, time and FLOPs. Its `limitPerWorker` is a worker's mean peak FLOP/s.
  let work = earlier?.work ?? NO_WORK;
  // Training time is now minus `clockOriginMs`, which is backdated so that the saved curves continue without a gap.
  let secondsAtLastStep = steps.column('seconds').at(-1) ?? 0;
  // After a failover the workers are still training, so the clock starts here. Otherwise `changed` starts it.
  let clockOriginMs = stateAtFailover === null ? null : nowMs() - 1000 * secondsAtLastStep;
  let worldSize = stateAtFailover === null ? 0 : worldSizeOf(stateAtFailover);
  let savedMs = nowMs();
  let hasValidationClasses = false;

  const onStep = (progress: ControlBodies['progress']): void => {
    const elapsedSeconds = clockOriginMs === null ? 0 : (nowMs() - clockOriginMs) / 1000;
    const phaseSeconds = { ...work.phaseSeconds };
    for (const timing of progress.seconds) {
      phaseSeconds[timing.phase] = (phaseSeconds[timing.phase] ?? 0) + timing.seconds;
    }
    const workerSeconds = work.workerSeconds + Math.max(0, elapsedSeconds - secondsAtLastStep) * worldSize;
    work = { ...work, images: work.images + progress.images, workerSeconds, phaseSeconds };
    secondsAtLastStep = elapsedSeconds;
    steps.push(historyRow(progress, secondsAtLastStep, worldSize));
    if (nowMs() - savedMs >= SAVE_MS) void save();
  };
  const onEvaluation = (evaluation: ControlBodies['evaluation']): void => {
    const { what, step, scores } = evaluation;
    if (what === 'verification') verifications = withVerificationRow(verifications ?? [], evaluation);
    hasValidationClasses ||= what === 'validation';
    // The curve shows one set of images: the validation classes if there are any, else the held-out (`unseen`) ones.
    if (what !== (hasValidationClasses ? 'validation' : 'unseen')) return;
    const metric = (name: string): number => scores.find((score) => score.name === name)?.value ?? NaN;
    validations.push({
      step,
      recallAt1: metric('recallAt1'),
      recallAt8: metric('recallAt8'),
      mapAtR: metric('mapAtR'),
    });
  };
  const curves = (): HistoryKeeper['curves'] => ({
    steps: steps.data(),
    validations: validations.data(),
    verifications,
  });
  const save = (): Promise<void> => {
    if (steps.length === 0) return Promise.resolve();
    savedMs = nowMs();
    work = withWorkerTotals(work, totals);
    return write({ ...curves(), work });
  };
  return {
    message({ kind, body }) {
      if (kind === 'progress') onStep(body);
      if (kind === 'evaluation') onEvaluation(body);
      if (kind === 'checkpointSaved') void save();
    },
    changed(previousState, nextState) {
      if (!hasCommitted(previousState, nextState)) return;
      // The clock starts when the first process group begins to train, unless a failover has started it already.
      clockOriginMs ??= nowMs() - 1000 * secondsAtLastStep;
      worldSize = worldSizeOf(nextState);
    },
    get curves() {
      return curves();
    },
    save,
  };
}

/** Takes the CPU time and FLOPs from the workers' reports. They never fall, even when reporting workers are gone. */
function withWorkerTotals(work: RunHistory['work'], totals: HistoryOptions['totals']): RunHistory['work'] {
  const sum = (metric: string): number => totals.valuesOf(metric).reduce((all, value) => all + value, 0);
  const limits = totals.valuesOf('circlet_workers_hardware_limit_flops').filter((value) => value > 0);
  const maxOf = (saved: number | null, reported: number): number | null =>
    reported > 0 ? Math.max(saved ?? 0, reported) : saved;
  return {
    ...work,
    processorSeconds: maxOf(work.processorSeconds, sum('circlet_workers_cpu_seconds_total')),
    flops: maxOf(work.flops, sum('circlet_workers_flops_total')),
    limitPerWorker:
      limits.length > 0 ? limits.reduce((all, value) => all + value, 0) / limits.length : work.limitPerWorker,
  };
}

/** Returns a function that saves the history. Of several failures in a row, only the first causes a warning. */
function historyWriter(path: string, warn: HistoryOptions['warn']): (history: RunHistory) => Promise<void> {
  let hasFailed = false;
  /** Writes are chained on this promise, so that only one runs at a time. */
  let written = Promise.resolve();
  const write = async (history: RunHistory): Promise<void> => {
    try {
      await writeWhole(path, await formatHistory(history));
      hasFailed = false;
    } catch (error) {
      if (!hasFailed) warn(`cannot write ${path}: ${(error as Error).message}; the report will lack curves`);
      hasFailed = true;
    }
  };
  return (history) => (written = written.then(() => write(history)));
}

function worldSizeOf({ members }: MembershipState): number {
  return members.filter(isInGeneration).length;
}

/** Reads the history in a run folder. Returns null if there is none, and with a warning if it is corrupt. */
export function earlierHistory(folder: string, warn: (text: string) => void): RunHistory | null {
  const path = join(folder, HISTORY_FILE);
  if (!existsSync(path)) return null;
  try {
    return parseHistory(readTextFile('the history of a run', path, MAX_HISTORY_BYTES), path);
  } catch (error) {
    warn(`${(error as Error).message}; the curves begin here`);
    return null;
  }
}
