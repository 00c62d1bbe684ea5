import type { SaveReason } from '../checkpoint/checkpoints.ts';
import { ReadsFailed } from './failed-reads.ts';
import type { LoopExit, TrainingLoop } from './training-loop.ts';
import { ValidationStopped } from './validation.ts';

/** Runs the validation and saves the checkpoint if they are due at this step. Returns null if training goes on. */
export async function validateAndSave(
  loop: TrainingLoop,
  { stop, save, regroup = false }: { readonly stop: boolean; readonly save: boolean; readonly regroup?: boolean },
): Promise<LoopExit | null> {
  const { trainer, data, progress, phases, validation, checkpoints, replicas } = loop;
  // `step` counts the applied steps, so the phases below belong to the step numbered `step - 1`.
  const { step } = trainer;
  const needsFollowUp = progress.lastFollowedUpStep < step;
  const needsValidation = needsFollowUp && validation.isDue(step) && progress.lastValidatedStep < step;
  // A job is killed soon after its request to stop, and so is a worker that must hand over its shard of the head. That
  // leaves no time for a validation.
  progress.isValidationPostponed = needsValidation && (stop || !(await validate(loop)));
  // A stalled validation score stops training early.
  const isDone = validation.hasStalled || step === data.totalSteps;
  let exit: LoopExit | null = regroup ? 'drained' : null;
  if (stop) exit = 'stopped';
  else if (progress.isValidationPostponed) exit = (await loop.isHandOver?.()) ? 'drained' : 'stopped';
  else if (isDone) exit = 'complete';
  if (exit === 'drained' && loop.hasShardedHead === true) {
    // A checkpoint could not fetch its rows from a group that ends. The next group saves what is due at this step.
    await phases.run('checkpoint', step - 1, () => checkpoints.giveWay(/* isWanted */ save));
    return exit;
  }
  const isBest = validation.isBestAt(step);
  if (exit === 'stopped' || (needsFollowUp && (isDone || isBest || save || checkpoints.isDue(step)))) {
    // The replicas are compared first, so that diverged weights are never saved.
    await phases.run('replica audit', step - 1, () => replicas.settle());
    let reason: SaveReason = 'due';
    if (exit === 'complete' || exit === 'stopped') reason = exit;
    else if (isBest) reason = 'best';
    else if (save) reason = 'asked';
    await phases.run('checkpoint', step - 1, () => checkpoints.save(reason));
  }
  if (!progress.isValidationPostponed) progress.lastFollowedUpStep = step;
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
      await checkpoints.save('asked');
      await checkpoints.finish();
      await barrier();
    });
  } catch (failure) {
    // The disk's fault is the error to report, also if it makes the checkpoint fail.
    if (fault === null) throw failure;
  }
}
