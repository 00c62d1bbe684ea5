// A checkpoint that gives way, or is lost with a worker, is owed, and the ranks take it again at a later step. All ranks
// keep this account in their progress, so it outlives rank 0.
import type { Progress } from '../loop/progress.ts';

/** Records that a checkpoint begins. It pays what is owed, so it is permanent if a lost one was. */
export function noteBegun(progress: Progress, step: number, isPermanent: boolean): void {
  const inherits = progress.owedCheckpoint === 'permanent';
  if (inherits) progress.sparedSteps = [...progress.sparedSteps, step];
  progress.begunCheckpoint = { step, isPermanent: isPermanent || inherits, formerBest: progress.checkpointedBest };
  progress.checkpointedBest = progress.best;
  progress.owedCheckpoint = null;
}

/**
 * Records that the latest checkpoint is lost. If it had the best validation, it is taken again before the next step. If
 * those weights are gone, the previous best counts again and a validation is owed too.
 *
 * @param step - The present step, whose weights can still be saved.
 */
export function noteLost(progress: Progress, step: number, keepsBest: boolean): void {
  const lost = progress.begunCheckpoint;
  if (lost === null) return;
  progress.begunCheckpoint = null;
  progress.checkpointedBest = lost.formerBest;
  progress.owedCheckpoint = lost.isPermanent ? 'permanent' : 'ordinary';
  if (!keepsBest || progress.best?.step !== lost.step) return;
  progress.lastFollowedUpStep = Math.min(progress.lastFollowedUpStep, step - 1);
  if (lost.step === step) return;
  progress.best = lost.formerBest;
  progress.isValidationOwed = true;
  progress.lastValidatedStep = Math.min(progress.lastValidatedStep, step - 1);
}

/** Returns the latest step at which a checkpoint or a validation was put off, or a checkpoint of a sharded head begun. */
export function dueStep(progress: Progress, step: number, hasShard: boolean): number {
  if (progress.owedCheckpoint !== null || progress.isValidationPostponed) return step;
  return hasShard ? (progress.begunCheckpoint?.step ?? 0) : 0;
}
