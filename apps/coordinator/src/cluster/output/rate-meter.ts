import type { Progress, RunShape } from './reporter.ts';
import { stepSeconds } from './step-rate.ts';

export interface Rate {
  /** The job's mean speed, and the time that the remaining steps take at that speed. */
  readonly imagesPerSecond: number;
  readonly remainingSeconds: number;
  /** The same figures at the speed of the last minute. People are shown these. */
  readonly recentImagesPerSecond: number;
  readonly recentSecondsLeft: number;
}

export interface Estimate extends Rate {
  /** This is false while there has been nothing but warm-up steps, whose figures people are not shown. */
  readonly isMeasured: boolean;
}

export const RECENT_SECONDS = 60;

/** Sums over the steps that were timed. Work is counted in full steps. */
interface Totals {
  readonly steps: number;
  readonly work: number;
  readonly pausedSeconds: number;
  /** The time without pauses, by the reports' arrival and by their own account. */
  readonly arrivalSeconds: number;
  readonly ownSeconds: number;
}

const NOTHING: Totals = { steps: 0, work: 0, pausedSeconds: 0, arrivalSeconds: 0, ownSeconds: 0 };

/** Reports that arrive in a burst, as after a take-over, took at least as long as they say. */
function secondsBetween(from: Totals, to: Totals): number {
  return Math.max(to.arrivalSeconds - from.arrivalSeconds, to.ownSeconds - from.ownSeconds);
}

/**
 * Returns a function that estimates throughput and remaining time, and must be given every step. It leaves out
 * warm-up steps, which compile or follow a change of the workers, as soon as there is another.
 *
 * A validation may take longer than the whole recent window. So the pauses between steps count with their mean over
 * the job, and the recent speed neither drops after a validation nor ignores it.
 *
 * A step of a frozen start counts by its share of a full step's floating-point operations.
 */
export function rateMeter(): (progress: Progress, run: RunShape, nowMs: number) => Estimate {
  let last: { readonly step: number; readonly atMs: number } | null = null;
  let totals = NOTHING;
  /** These earlier totals are at least a second apart. */
  const marks = [NOTHING];
  return (progress, { firstStep, startedAtMs, totalSteps }, nowMs) => {
    const { step, images, seconds: phases, frozenStepsLeft = 0, frozenSaving = 0, isWarmUp = false } = progress;
    const stepWork = 1 - frozenSaving;
    const ownSeconds = stepSeconds(progress);
    const pause = phases.reduce((sum, { seconds }) => sum + seconds, 0) - ownSeconds;
    const sinceLast = (nowMs - (last?.atMs ?? nowMs)) / 1000;
    const steps = step - (last?.step ?? step);
    last = { step, atMs: nowMs };
    // A pause that began before the last report arrived has waited for a take-over.
    if (steps > 0 && !isWarmUp && pause <= sinceLast + 1) {
      totals = {
        steps: totals.steps + steps,
        work: totals.work + steps * stepWork,
        pausedSeconds: totals.pausedSeconds + pause,
        arrivalSeconds: totals.arrivalSeconds + sinceLast - pause,
        ownSeconds: totals.ownSeconds + steps * ownSeconds,
      };
      while (marks[1] !== undefined && secondsBetween(marks[1], totals) >= RECENT_SECONDS) marks.shift();
      if (secondsBetween(marks.at(-1) as Totals, totals) >= 1) marks.push(totals);
    }

    // Until a step has been timed, this one's own account stands for all.
    const elapsedPerStep = (nowMs - startedAtMs) / 1000 / Math.max(1, step - firstStep + 1);
    const all =
      totals.steps > 0 ? totals : { ...NOTHING, steps: 1, work: stepWork, ownSeconds: ownSeconds || elapsedPerStep };
    const [oldest = NOTHING] = marks;
    const fullStepSeconds = secondsBetween(oldest, all) / (all.work - oldest.work);
    const meanPause = all.pausedSeconds / all.steps;
    const meanSeconds = secondsBetween(NOTHING, all) / all.steps + meanPause;

    const stepsLeft = Math.max(0, totalSteps - step - 1);
    const workLeft = stepsLeft - Math.min(stepsLeft, frozenStepsLeft) * frozenSaving;
    return {
      isMeasured: totals.steps > 0 || (!isWarmUp && step !== firstStep),
      imagesPerSecond: images / Math.max(MIN_STEP_SECONDS, meanSeconds),
      remainingSeconds: (workLeft / (all.work / all.steps)) * meanSeconds,
      recentImagesPerSecond: images / Math.max(MIN_STEP_SECONDS, stepWork * fullStepSeconds + meanPause),
      recentSecondsLeft: Math.max(0, workLeft * fullStepSeconds + stepsLeft * meanPause),
    };
  };
}

/**
 * Lowers the recent speed while a step is overdue, because `rateMeter` hears nothing during a stall. The speed never
 * falls below that of a step which would end now, so the time left stays finite.
 *
 * @param images - The images of one step.
 * @param openSeconds - How long the step that is under way has taken so far.
 */
export function rateNow(rate: Rate, images: number, openSeconds: number): Rate {
  const usualSeconds = images / rate.recentImagesPerSecond;
  if (!(openSeconds > usualSeconds)) return rate;
  const factor = Math.max(1 - (openSeconds - usualSeconds) / RECENT_SECONDS, usualSeconds / openSeconds);
  return {
    ...rate,
    recentImagesPerSecond: rate.recentImagesPerSecond * factor,
    recentSecondsLeft: rate.recentSecondsLeft / factor,
  };
}

/** Two reports that arrive together must not give an infinite speed. */
const MIN_STEP_SECONDS = 1e-4;
