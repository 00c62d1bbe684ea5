import { join } from 'node:path';
import { writeWhole } from '@circlet/common';
import { backgroundWriter } from '@circlet/common/internal';
import { MAX_SCORE_ROWS, SCORE_COLUMNS, thinnedSeries } from '@circlet/dashboard';
import type { ControlBodies, ControlMessage } from '@circlet/protocol';
import { hasCommitted, isInGeneration, type MembershipState } from '../../membership/state.ts';
import type { StepTime } from '../../run-folder/step-time.ts';
import { HISTORY_FILE } from '../../run-folder/file-names.ts';
import type { WorkerTotals } from '../worker-totals.ts';
import { HISTORY_COLUMNS, historyRow } from './columns.ts';
import { formatHistory, type HistoryWork, NO_WORK, type RunHistory } from './history-format.ts';
import { MAX_HISTORY_ROWS } from './limits.ts';
import { readHistory } from './read-history.ts';
import { withVerificationRow } from './verification-rows.ts';
import { WorkCounter } from './work-counter.ts';

/** Records the curves and totals of all of a run's jobs in history.json, for its report. The curves have a bounded size. */
export interface HistoryKeeper {
  /** Takes a worker's message, and records it if it reports a step or an evaluation. */
  message(message: ControlMessage): void;
  stepTime(time: StepTime): void;
  /** Takes a change of the set of workers. When a new process group begins to train, its world size is recorded. */
  changed(previousState: MembershipState, nextState: MembershipState): void;
  /** Records the job's whole training time, which includes what followed its last step. */
  ended(jobSeconds: number): void;
  /** A copy of the current curves. */
  readonly curves: Pick<RunHistory, 'steps' | 'validations' | 'verifications' | 'hasValidationClasses'>;
  readonly work: HistoryWork;
  /** Saves the history now. It never rejects, because a full disk must not stop training. */
  save(): Promise<void>;
}

export interface HistoryOptions {
  readonly folder: string;
  /** The previous coordinator's record of the workers, if this one took over after its crash, or null. */
  readonly before: MembershipState | null;
  /** The folder of the run that this job resumes, whose history it continues. It may be `folder` itself. */
  readonly resumedRun?: string | null;
  readonly totals: Pick<WorkerTotals, 'valuesOf'>;
  readonly nowMs: () => number;
  readonly warn: (text: string) => void;
}

/** The history is saved at this interval, so a killed coordinator loses at most this much of the curves. */
const SAVE_MS = 10_000;

export function keepHistory(options: HistoryOptions): HistoryKeeper {
  const { folder, before: stateAtFailover, resumedRun = null, totals, nowMs, warn } = options;
  const path = join(folder, HISTORY_FILE);
  const write = backgroundWriter(
    path,
    async () => await writeWhole(path, await formatHistory({ ...curves(), work: counter.work(totals) })),
    (error) => warn(`cannot write ${path}: ${error.message}; the report will lack curves`),
  );
  const ofThisJob = stateAtFailover === null ? null : earlierHistory(folder, warn);
  const earlier = ofThisJob ?? (resumedRun === null ? null : earlierHistory(resumedRun, warn));
  const steps = thinnedSeries(HISTORY_COLUMNS, MAX_HISTORY_ROWS, earlier?.steps);
  const validations = thinnedSeries(SCORE_COLUMNS, MAX_SCORE_ROWS, earlier?.validations);
  let { verifications, hasValidationClasses = false } = earlier ?? {};
  const counter = new WorkCounter(
    earlier?.work ?? NO_WORK,
    /* isSameJob */ ofThisJob !== null && stateAtFailover?.hasTrained === true,
  );
  // After a failover the workers are still training, so the clock starts here. Otherwise `changed` starts it.
  let lastMs = stateAtFailover?.hasTrained === true ? nowMs() : null;
  let worldSize = stateAtFailover === null ? 0 : worldSizeOf(stateAtFailover);
  let savedMs = nowMs();
  let savedStep: number | undefined;
  const lastStep = (): number | undefined => steps.column('step').at(-1);

  const onStep = (progress: ControlBodies['progress']): void => {
    const { step } = progress;
    const stepsAhead = step - (lastStep() ?? step);
    counter.step(progress, { stepsAhead, seconds: lastMs === null ? 0 : (nowMs() - lastMs) / 1000, worldSize });
    lastMs = nowMs();
    if (stepsAhead < 0) {
      // The run has returned to a checkpoint, so the later scores are those of lost weights.
      validations.backTo(step);
      verifications = verifications?.filter((row) => row.step <= step);
    }
    steps.push(historyRow(progress, counter.trainSeconds, worldSize));
    if (nowMs() - savedMs >= SAVE_MS) void save();
  };
  const onEvaluation = (evaluation: ControlBodies['evaluation']): void => {
    const { what, step, scores } = evaluation;
    if (what === 'verification') verifications = withVerificationRow(verifications ?? [], evaluation);
    hasValidationClasses ||= what === 'validation';
    // The curve shows one set of images: the validation classes if there are any, else the held-out (`unseen`) ones.
    if (what !== (hasValidationClasses ? 'validation' : 'unseen')) return;
    // The final scores are those of the best step, and must not take the later ones off the curve.
    if (step < (validations.column('step').at(-1) ?? 0)) return;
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
    hasValidationClasses,
  });
  const save = (): Promise<void> => {
    if (steps.length === 0) return Promise.resolve();
    [savedMs, savedStep] = [nowMs(), lastStep()];
    return write();
  };
  return {
    message({ kind, body }) {
      if (kind === 'progress') onStep(body);
      if (kind === 'evaluation') onEvaluation(body);
      // A worker sends `settled` before it writes a checkpoint, so the history is there when a job resumes from it.
      if (kind === 'settled' && savedStep !== lastStep()) void save();
    },
    stepTime: (time) => counter.stepTime(time),
    changed(previousState, nextState) {
      if (!hasCommitted(previousState, nextState)) return;
      worldSize = worldSizeOf(nextState);
      if (lastMs !== null) return;
      lastMs = nowMs();
      // From now on, a successor of this coordinator can tell this job's totals from the earlier jobs'.
      void save();
    },
    ended: (jobSeconds) => counter.ended(jobSeconds, worldSize),
    get curves() {
      return curves();
    },
    get work() {
      return counter.work(totals);
    },
    save,
  };
}

function worldSizeOf({ members }: MembershipState): number {
  return members.filter(isInGeneration).length;
}

/** Reads the history in a run folder. Returns null if there is none, and with a warning if it is corrupt. */
function earlierHistory(folder: string, warn: (text: string) => void): RunHistory | null {
  try {
    return readHistory(folder);
  } catch (error) {
    warn(`${(error as Error).message}; the curves begin here`);
    return null;
  }
}
