import type { SaveReason } from '../checkpoint/checkpoints.ts';
import { ReadsFailed } from './failed-reads.ts';
import type { LoopExit, TrainingLoop } from './training-loop.ts';
import { ValidationStopped } from './validation.ts';

interface Requests {
  readonly stop: boolean;
  readonly regroup?: boolean;
  /** The reason to save a checkpoint although none may be due. */
  readonly save: Extract<SaveReason, 'asked' | 'precaution'> | null;
}

/**
 * Runs the validation and saves the checkpoint if they are due at this step. Both give way to a leaver or a stop, and
 * the next generation or the resumed run then begins with them. Returns null if training goes on.
 */
export async function validateAndSave(loop: TrainingLoop, { stop, save, regroup }: Requests): Promise<LoopExit | null> {
  const { trainer, data, progress, phases, validation, checkpoints, replicas } = loop;
  // `step` counts the applied steps, so the phases below belong to the step numbered `step - 1`.
  const { step } = trainer;
  const needsFollowUp = progress.lastFollowedUpStep < step;
  const needsValidation = needsFollowUp && validation.isDue(step) && progress.lastValidatedStep < step;
  progress.isValidationPostponed = needsValidation && (stop || !(await validate(loop)));
  // A stalled validation score stops training early.
  const isDone = validation.hasStalled || step === data.totalSteps;
  let exit: LoopExit | null = regroup === true ? 'drained' : null;
  if (stop) exit = 'stopped';
  else if (progress.isValidationPostponed) exit = await loop.interruption();
  else if (isDone) exit = 'complete';

  let reason: SaveReason | null = save;
  if (exit === 'stopped' || (exit === 'complete' && (needsFollowUp || save !== null))) reason = exit;
  else if (needsFollowUp && validation.isBestAt(step)) reason ??= 'best';
  else if (needsFollowUp && checkpoints.isDue(step)) reason ??= 'due';
  const trySave = (why: SaveReason): Promise<boolean> =>
    phases.run('checkpoint', step - 1, () => checkpoints.save(why));
  if (reason !== null && exit !== 'drained') {
    // The replicas are compared first, so that diverged weights are never saved.
    await phases.run('replica audit', step - 1, () => replicas.settle());
    if (!(await trySave(reason))) {
      exit = await loop.interruption();
      if (exit === 'stopped') await trySave(exit);
    }
  }
  if (exit === 'drained') await phases.run('checkpoint', step - 1, () => checkpoints.giveWay(reason !== null));
  else if (!progress.isValidationPostponed) progress.lastFollowedUpStep = step;
  return exit;
}

/** Validates the present step. Returns false if a request to stop or to regroup has interrupted that. */
async function validate({ trainer: { step }, progress, phases, validation }: TrainingLoop): Promise<boolean> {
  try {
    await phases.run('validation', step - 1, () => validation.run());
  } catch (error) {
    if (error instanceof ReadsFailed) progress.isValidationPostponed = true;
    if (error instanceof ValidationStopped) return false;
    throw error;
  }
  progress.lastValidatedStep = step;
  // A restored checkpoint lacks this validation, so it is written again if that has made it the best or the last one.
  if (validation.isBestAt(step) || validation.hasStalled) progress.restoredStep = null;
  return true;
}

/** Saves a checkpoint before the ranks leave because one of them cannot read its images. */
export async function saveAfterFailedReads(loop: TrainingLoop, { fault }: ReadsFailed): Promise<void> {
  const { trainer, phases, replicas, checkpoints, barrier } = loop;
  if (trainer.step === 0) return;
  try {
    await phases.run('replica audit', trainer.step - 1, () => replicas.settle());
    await phases.run('checkpoint', trainer.step - 1, async () => {
      // A rank is about to fail with its weights, so no later generation could make up for this checkpoint.
      if (!(await checkpoints.save('asked'))) await checkpoints.save('stopped');
      await checkpoints.finish();
      await barrier();
    });
  } catch (failure) {
    // The disk's fault is the error to report, also if it makes the checkpoint fail.
    if (fault === null) throw failure;
  }
}
