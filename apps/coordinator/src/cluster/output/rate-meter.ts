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

export const RECENT_SECONDS = 60;

/**
 * Returns a function that estimates throughput and remaining time, and must be given every step. It leaves out the
 * first step, which includes compilation, as soon as there is a second.
 *
 * A validation may take longer than the whole recent window. So the pauses between steps count with their mean over
 * the job, and the recent speed neither drops after a validation nor ignores it.
 *
 * Work is counted in full steps. One of a frozen start counts by its share of their floating-point operations.
 */
export function rateMeter(): (progress: Progress, run: RunShape, nowMs: number) => Rate {
  let first: { readonly step: number; readonly atMs: number } | null = null;
  let numSteps = 0;
  let work = 0;
  let pausedSeconds = 0;
  /** These marks are at least a second apart, on a clock that stops during pauses. */
  const marks: { readonly work: number; readonly seconds: number }[] = [];
  return (progress, { firstStep, startedAtMs, totalSteps }, nowMs) => {
    const { step, images, seconds: phases, frozenStepsLeft = 0, frozenSaving = 0 } = progress;
    const stepWork = 1 - frozenSaving;
    const phaseSeconds = phases.reduce((sum, { seconds }) => sum + seconds, 0);
    if (first !== null) {
      numSteps++;
      work += stepWork;
      pausedSeconds += phaseSeconds - stepSeconds(progress);
    }
    first ??= { step, atMs: nowMs };

    let meanSeconds = (nowMs - first.atMs) / 1000 / (step - first.step);
    if (step <= first.step) {
      const [stepsSoFar, elapsed] = [Math.max(1, step - firstStep + 1), (nowMs - startedAtMs) / 1000];
      // A lone first step is timed by its own phases, because `elapsed` includes one-time work such as a linear probe.
      meanSeconds = stepsSoFar === 1 && phaseSeconds > 0 ? Math.min(phaseSeconds, elapsed) : elapsed / stepsSoFar;
    }

    const now = { work, seconds: nowMs / 1000 - pausedSeconds };
    if (now.seconds >= (marks.at(-1)?.seconds ?? -Infinity) + 1) marks.push(now);
    while ((marks[1]?.seconds ?? Infinity) <= now.seconds - RECENT_SECONDS) marks.shift();
    const [oldest = now] = marks;
    const fullStepSeconds =
      numSteps === 0 ? meanSeconds / stepWork : (now.seconds - oldest.seconds) / (work - oldest.work);
    const meanPause = pausedSeconds / Math.max(1, numSteps);
    const meanWork = numSteps === 0 ? stepWork : work / numSteps;

    const stepsLeft = Math.max(0, totalSteps - step - 1);
    const workLeft = stepsLeft - Math.min(stepsLeft, frozenStepsLeft) * frozenSaving;
    return {
      imagesPerSecond: images / Math.max(MIN_STEP_SECONDS, meanSeconds),
      remainingSeconds: (workLeft / meanWork) * meanSeconds,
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
