// A checkpoint that gives way, or is lost with a worker, is owed, and the ranks take it again at a later step. All ranks
// keep this account in their progress, so it outlives rank 0.
import type { Progress } from '../loop/progress.ts';

/** Returns the progress once a checkpoint has begun. It pays what is owed, so it is permanent if a lost one was. */
export function withBegun(progress: Progress, step: number, isPermanent: boolean): Progress {
  const inherits = progress.owedCheckpoint === 'permanent';
  return {
    ...progress,
    sparedSteps: inherits ? [...progress.sparedSteps, step] : progress.sparedSteps,
    begunCheckpoint: { step, isPermanent: isPermanent || inherits, formerBest: progress.checkpointedBest },
    checkpointedStep: step,
    checkpointedBest: progress.best,
    owedCheckpoint: null,
  };
}

/**
 * Returns the progress once the latest checkpoint is lost. If the weights of the best validation are gone with it, the
 * previous best counts again, and the present `step` is validated in its place.
 */
export function withLost(progress: Progress, step: number, keepsBest: boolean): Progress {
  const lost = progress.begunCheckpoint as NonNullable<Progress['begunCheckpoint']>;
  const owing: Progress = {
    ...progress,
    begunCheckpoint: null,
    checkpointedStep: null,
    checkpointedBest: lost.formerBest,
    owedCheckpoint: lost.isPermanent ? 'permanent' : 'ordinary',
  };
  const isBestGone = keepsBest && progress.best?.step === lost.step && lost.step < step;
  return isBestGone ? { ...owing, best: lost.formerBest, isValidationOwed: true, validatedStep: step - 1 } : owing;
}

/** Tells whether the weights are those of the checkpoint that they were restored from. */
export function isAsRestored({ checkpointedStep, begunCheckpoint }: Progress, step: number): boolean {
  return checkpointedStep === step && begunCheckpoint === null;
}

/** Returns the latest step at which a checkpoint or a validation was put off, or a checkpoint of a sharded head begun. */
export function dueStep(progress: Progress, step: number, hasShard: boolean): number {
  if (progress.owedCheckpoint !== null || progress.validatedStep < step) return step;
  return hasShard ? (progress.begunCheckpoint?.step ?? 0) : 0;
}
