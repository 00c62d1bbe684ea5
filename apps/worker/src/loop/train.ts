import type { Recipe } from '@circlet/recipe';
import type { StepCommitFlags, Trainer, StepDecisions, TrainingBatch } from '@circlet/training';
import type { TrainingData } from '@circlet/training/loader';
import type { Checkpoints, SaveReason } from '../checkpoint/checkpoints.ts';
import type { ReplicaCheck } from '../elastic/replica-check.ts';
import { NotFiniteError, ReplicasUnsteadyError } from '../errors.ts';
import { asInterruption, ReadsFailed } from './failed-reads.ts';
import type { Phases } from './phases.ts';
import type { Progress } from './progress.ts';
import type { SkippedBatch, StepResult } from './step-result.ts';
import { unlessAborted } from './unless-aborted.ts';
import { unlessStopped, type Validation } from './validation.ts';

/** The collaborators of the training loop. Tests and the cluster simulation pass their own. */
export interface TrainingLoop {
  readonly trainer: Trainer;
  readonly data: TrainingData;
  /** `progress` counts the batches drawn and skipped. `phases` times each part of a step. */
  readonly progress: Progress;
  readonly phases: Phases;
  /** Returns this rank's flags (stop, save, regroup, its weights' hash), which are all-reduced with the gradients. */
  readonly nextCommitFlags: (mustStop: boolean) => Promise<StepCommitFlags>;
  /** Tells all ranks whether any has failed to load its batch, as `shareInterruption` does. */
  readonly shareInterruption: (own: Error | null) => Promise<boolean>;
  /** Returns micro-batches of the right shape without reading any, or undefined if their shape is not known yet. */
  readonly blankBatches: () => TrainingBatch[] | undefined;
  /** Resolves when all ranks have called it. */
  readonly barrier: () => Promise<void>;
  readonly validation: Validation;
  readonly checkpoints: Checkpoints;
  /** Whether the head is sharded. Its ranks can only be regrouped through a checkpoint, so they save before they leave. */
  readonly hasShardedHead?: boolean;
  /** Its `settle` compares the ranks' copies of the weights, and repairs those that differ. */
  readonly replicas: ReplicaCheck;
  /** Compiles graphs for neighboring world sizes while the step runs. */
  readonly precompileForResize: () => void;
  readonly signal: AbortSignal;
  /** Is called when the ranks have agreed on a checkpoint that the user requested. */
  readonly onCheckpointAgreed: () => void;
  /** Is called when this rank's batch is loaded. From then on the step may be applied, even if this rank is lost. */
  readonly onLoaded: () => void;
  /** Is called after each applied step. */
  readonly onStep: (step: StepResult) => void;
  readonly onSkipped: (skipped: SkippedBatch) => void;
  /** The run fails after this many batches in a row whose loss or gradient is not finite. */
  readonly maxSkipped: number;
  readonly precision: Recipe['precision'];
  /** Waits until the skipped batches are recorded on disk, and returns the file that lists them. */
  readonly flushSkippedBatches: () => Promise<string>;
}

/** The run fails if the weights' hashes differ this many times in a row while a full comparison finds them equal. */
const MAX_HASH_MISMATCHES = 5;

/** The reason why the loop returned. */
export type LoopExit =
  /** All steps were trained. */
  | 'complete'
  /** The user or the scheduler stopped the run. */
  | 'stopped'
  /** A worker joins or leaves, and the next process group continues from this step. */
  | 'drained';

/**
 * Runs the training loop: load a batch, compute and all-reduce the gradients, and apply them. All ranks take the same
 * branches, because their flags are summed and validation scores are broadcast. The loop starts with any validation or
 * checkpoint that a change of workers interrupted.
 *
 * @throws ReadsFailed on all ranks, after a checkpoint, if one of them has given up on its disk
 */
export async function train(loop: TrainingLoop): Promise<LoopExit> {
  try {
    return await trainSteps(loop);
  } catch (error) {
    if (!(error instanceof ReadsFailed) || loop.trainer.step === 0) throw error;
    // The disk's fault is the error to report, also if it makes the checkpoint fail.
    await saveBeforeLeaving(loop).catch((failure: unknown) => {
      if (error.fault === null) throw failure;
    });
    throw error;
  }
}

async function saveBeforeLeaving({ trainer, phases, replicas, checkpoints, barrier }: TrainingLoop): Promise<void> {
  await phases.run('replica audit', trainer.step - 1, () => replicas.settle());
  await phases.run('checkpoint', trainer.step - 1, async () => {
    await checkpoints.save('asked');
    await checkpoints.finish();
    await barrier();
  });
}

async function trainSteps(loop: TrainingLoop): Promise<LoopExit> {
  const { trainer, data, progress, phases, nextCommitFlags, checkpoints, replicas, signal } = loop;
  let mismatchesInRow = 0;
  let lastFlags: Pick<StepDecisions, 'stop' | 'regroup'> = { stop: false, regroup: false };
  // This is apart from `lastFlags`, because a skipped batch can stop or regroup the run but has nothing new to save.
  let wantsSave = false;
  let microBatches: TrainingBatch[] | undefined;
  for (;;) {
    const exit = await validateAndSave(loop, { stop: lastFlags.stop, save: wantsSave });
    if (exit !== null) return exit;
    if (lastFlags.regroup) {
      // Leaving closes the process group. Without a barrier, a peer that still receives gradients would lose this step.
      await loop.barrier();
      return 'drained';
    }
    const { step } = trainer;
    const batchIndex = progress.position;
    const loaded = await phases.run('waiting for data', step, () =>
      unlessAborted(data.batches(batchIndex), signal).catch(asInterruption),
    );
    // The other ranks wait in this step's collective ops. A rank whose disk has failed meets them there with its
    // previous batch and sets the flag to stop, after which they all learn to discard the gradients.
    const diskFault = loaded instanceof Error ? loaded : null;
    const batches = loaded instanceof Error ? (microBatches ?? loop.blankBatches()) : loaded;
    if (batches === undefined) throw diskFault as Error;
    microBatches = batches;
    if (diskFault === null) loop.onLoaded();
    // `pending` holds the gradients until they are applied or discarded, and `agreed` the combined flags of all ranks.
    const { pending, agreed } = await phases.run('gradients', step, async () => {
      const commitFlags = await nextCommitFlags(/* mustStop */ diskFault !== null);
      const computing = trainer.gradients(batches, signal, commitFlags, data.peek?.(batchIndex + 1));
      loop.precompileForResize();
      return { pending: await computing, agreed: commitFlags.outcome() };
    });
    if (agreed.stop && (await discardIfIncomplete(loop, pending, diskFault))) {
      lastFlags = agreed;
      continue;
    }
    // The ranks' hashes of their weights differ.
    if (agreed.differ) {
      trainer.discard(pending);
      if (++mismatchesInRow >= MAX_HASH_MISMATCHES) throw new ReplicasUnsteadyError(step, mismatchesInRow);
      await phases.run('replica audit', step, () => replicas.settle());
      // The discarded gradients came from unequal weights, so the same batch is repeated.
      continue;
    }
    mismatchesInRow = 0;
    const savesToRegroup = agreed.regroup && loop.hasShardedHead === true;
    // A skipped batch saves nothing, so a sharded head regroups after the next step.
    lastFlags = savesToRegroup ? { ...agreed, regroup: pending.finite } : agreed;
    progress.position++;
    if (!pending.finite) {
      trainer.discard(pending);
      loop.onSkipped({ step, batch: batchIndex, pending, microBatches });
      if (++progress.skippedInRow >= loop.maxSkipped) {
        await checkpoints.finish();
        throw new NotFiniteError(step, progress.skippedInRow, await loop.flushSkippedBatches(), loop.precision);
      }
      // The same batch would fail again, so it is skipped.
      continue;
    }
    progress.skippedInRow = 0;
    await phases.run('apply', step, () => trainer.apply(pending));
    wantsSave = agreed.save || savesToRegroup;
    if (agreed.save) loop.onCheckpointAgreed();
    loop.onStep({ step, batch: batchIndex, pending, seconds: phases.take() });
  }
}

/** Discards the gradients if a rank lacked its batch. It returns true if that was for a request to stop. @throws ReadsFailed */
async function discardIfIncomplete(
  { trainer, shareInterruption }: TrainingLoop,
  pending: StepResult['pending'],
  diskFault: Error | null,
): Promise<boolean> {
  let isIncomplete = true;
  try {
    isIncomplete = await shareInterruption(diskFault);
    return isIncomplete;
  } finally {
    if (isIncomplete) trainer.discard(pending);
  }
}

/** Runs the validation and saves the checkpoint if they are due at this step. Returns null if training goes on. */
async function validateAndSave(
  loop: TrainingLoop,
  { stop, save }: { readonly stop: boolean; readonly save: boolean },
): Promise<'complete' | 'stopped' | null> {
  const { trainer, data, progress, phases, validation, checkpoints, replicas } = loop;
  // `step` counts the applied steps, so the phases below belong to the step numbered `step - 1`.
  const { step } = trainer;
  const needsFollowUp = progress.lastFollowedUpStep < step;
  const needsValidation = needsFollowUp && validation.isDue(step) && progress.lastValidatedStep < step;
  // A scheduler kills a job soon after its request to stop, which leaves time only for the checkpoint.
  progress.isValidationPostponed = needsValidation && (stop || !(await validate(loop)));
  // A stalled validation score stops training early.
  const isDone = validation.hasStalled || step === data.totalSteps;
  let exit: 'complete' | 'stopped' | null = isDone ? 'complete' : null;
  if (stop || progress.isValidationPostponed) exit = 'stopped';
  const isBest = validation.isBestAt(step);
  if (exit === 'stopped' || (needsFollowUp && (isDone || isBest || save || checkpoints.isDue(step)))) {
    // The replicas are compared first, so that diverged weights are never saved.
    await phases.run('replica audit', step - 1, () => replicas.settle());
    let reason: SaveReason = 'due';
    if (exit !== null) reason = exit;
    else if (isBest) reason = 'best';
    else if (save) reason = 'asked';
    await phases.run('checkpoint', step - 1, () => checkpoints.save(reason));
  }
  if (!progress.isValidationPostponed) progress.lastFollowedUpStep = step;
  return exit;
}

/** Validates the present step. Returns false if a request to stop has interrupted that. */
async function validate({ trainer: { step }, progress, phases, validation }: TrainingLoop): Promise<boolean> {
  const { best, validationsSinceBest } = progress;
  try {
    if (!(await unlessStopped(phases.run('validation', step - 1, () => validation.run())))) return false;
  } catch (error) {
    // The validation will be repeated, so the part of it that is done must not count.
    if (error instanceof ReadsFailed)
      Object.assign(progress, { best, validationsSinceBest, isValidationPostponed: true });
    throw error;
  }
  progress.lastValidatedStep = step;
  // A restored checkpoint lacks this validation, so it is written again if that has made it the best or the last one.
  if (validation.isBestAt(step) || validation.hasStalled) progress.restoredStep = null;
  return true;
}
