import type { Progress } from './reporter.ts';

/** The phases of a step. Validation and checkpoints come between steps. */
const STEP_PHASES: ReadonlySet<string> = new Set(['waiting for data', 'gradients', 'apply']);

/** Returns the images per second of one step, or NaN if its phases were not reported. */
export function stepRate({ images, seconds }: Pick<Progress, 'images' | 'seconds'>): number {
  const stepSeconds = seconds.reduce((sum, timing) => sum + (STEP_PHASES.has(timing.phase) ? timing.seconds : 0), 0);
  return stepSeconds > 0 ? images / stepSeconds : NaN;
}
