import type { Progress } from './reporter.ts';

/** The phases of a step. Validation and checkpoints come between steps. */
const STEP_PHASES: ReadonlySet<string> = new Set(['waiting for data', 'gradients', 'apply']);

/** Returns the duration of one step, or 0 if its phases were not reported. */
export function stepSeconds({ seconds }: Pick<Progress, 'seconds'>): number {
  return seconds.reduce((sum, timing) => sum + (STEP_PHASES.has(timing.phase) ? timing.seconds : 0), 0);
}

/** Returns the images per second of one step, or NaN if it is a warm-up or its phases were not reported. */
export function stepRate(progress: Pick<Progress, 'images' | 'seconds' | 'isWarmUp'>): number {
  const seconds = stepSeconds(progress);
  return seconds > 0 && progress.isWarmUp !== true ? progress.images / seconds : NaN;
}
