// Rank 0 saves a checkpoint while training continues. Its files are first `written` on rank 0's host. They are `onDisk`
// once they are in the run's folder, which may be on another host. A run that is kept in S3 then copies them there.
import { checkpointFolder, type CheckpointReference, type JsonValue, type RunFolder } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { unlessAborted } from '@circlet/common/internal/waiting';
import { samplerState } from '@circlet/data';
import { type CheckpointsRecipe, formatRecipe, type Recipe } from '@circlet/recipe';
import { isPermanentCheckpoint } from '@circlet/recipe/internal';
import type { Trainer } from '@circlet/training';
import { startCheckpoint } from '@circlet/training/internal';
import type { TrainingData } from '@circlet/training/loader';
import type { SaveAction } from '../loop/decide-saving.ts';
import { encodeProgress, type Progress, scheduleStep } from '../loop/progress.ts';
import { isMultiple } from '../loop/validation.ts';
import type { CheckpointEvents } from '../telemetry/checkpoint-events.ts';
import { BackgroundSaves, type BackgroundSavesDependencies, PATIENCE_MS } from './background-saves.ts';
import type { SavedRun } from './resume.ts';

export interface CheckpointDependencies {
  readonly trainer: Trainer;
  readonly recipe: Recipe;
  readonly data: Pick<TrainingData, 'split' | 'content' | 'sampler' | 'totalSteps'>;
  /** The host's properties that affect floating-point rounding. The list is empty unless the run is deterministic. */
  readonly arithmetic: readonly string[];
  /** The training loop's state: the number of batches drawn and the best validation so far. */
  readonly progress: Progress;
  readonly group: Group;
  /** This signal is aborted when the generation ends, because one joins or leaves. */
  readonly ended: AbortSignal;
  readonly runFolder: RunFolder;
  /** The tracker of rank 0's background writes. It outlives the generation. */
  readonly saves: BackgroundSaves;
  /** Resolves when the ledger lists the first `batches` batches. */
  readonly flushLedger: (batches: number) => Promise<void>;
}

export interface SavesDependencies extends Pick<BackgroundSavesDependencies, 'nowMs' | 'folder' | 'onProgress'> {
  readonly recipe: Recipe;
  readonly stepsPerEpoch: number;
  readonly progress: Progress;
  readonly runFolder: RunFolder;
  /** A periodic checkpoint waits this long for the previous one. The default is a second. */
  readonly patienceMs?: number;
  readonly events: CheckpointEvents;
}

/**
 * Creates the worker's checkpoint writer, which also deletes old checkpoints as the recipe says. It is kept when
 * workers join or leave, so training goes on without waiting for the disk.
 */
export function checkpointSaves(dependencies: SavesDependencies): BackgroundSaves {
  const { recipe, stepsPerEpoch, progress, runFolder, patienceMs = PATIENCE_MS, events } = dependencies;
  const folder = checkpointFolder(runFolder.path);
  const { isPermanent } = checkpointSchedule(recipe.checkpoints, stepsPerEpoch, progress);

  // If the write of a new best checkpoint fails, the previous best one is kept in its place.
  const failedSteps = new Set<number>();
  let savedBestStep: number | undefined;

  const removeOld = async (savedStep: number): Promise<void> => {
    const bestStep = recipe.validation.bestCheckpoint ? progress.best?.step : undefined;
    // The saved checkpoint still names the previous best one, which a resume needs until the new best one is saved.
    if (bestStep !== undefined && bestStep > savedStep) return;
    // The answer shows that the coordinator has heard of the new checkpoint. The next rank 0 counts any other as lost.
    const steps = await runFolder.checkpointSteps();
    // An earlier rank 0 may have died while it wrote the best checkpoint.
    if (bestStep !== undefined && !failedSteps.has(bestStep))
      savedBestStep = steps.includes(bestStep) ? bestStep : undefined;
    // A worker that has not seen the previous best checkpoint keeps all that may be it.
    const mayBeBest = (step: number): boolean =>
      bestStep !== undefined &&
      (savedBestStep === undefined ? step <= bestStep : step === bestStep || step === savedBestStep);
    await runFolder.prune({
      keepLast: recipe.checkpoints.keep,
      isKept: (step) => isPermanent(step) || mayBeBest(step) || progress.sparedSteps.includes(step),
    });
  };
  return new BackgroundSaves({
    ...dependencies,
    patienceMs,
    async onSaved({ step, path, readBack }, seconds) {
      failedSteps.delete(step);
      events.saved(step, path, seconds);
      // A stop's checkpoint counts before it is read back. If it is damaged, the stop fails, and the older ones stay.
      await readBack?.();
      await removeOld(step).catch((error: Error) => {
        events.warn(`cannot remove old checkpoints from ${folder}: ${error.message}`);
      });
    },
    onMissed(step, hasFailed, reason) {
      if (hasFailed) failedSteps.add(step);
      events.missed(step, hasFailed, reason);
    },
  });
}

/** Takes the snapshot on all ranks. Rank 0 then writes and delivers the files in the background. */
export async function beginCheckpoint(dependencies: CheckpointDependencies, action: SaveAction): Promise<void> {
  const { trainer, progress, group, ended, runFolder, saves } = dependencies;
  const isLast = action !== 'save';
  const { step } = trainer;
  // No step follows the last checkpoint, so it needs no copy of a sharded head.
  if (isLast) trainer.head?.freeReserve();
  const upload = group.rank === 0 ? await unlessAborted(runFolder.beginCheckpoint(step), ended) : null;
  const writing = new AbortController();
  const directory = upload?.directory ?? checkpointFolder(runFolder.path);
  const snapshot = startCheckpoint(trainer, group, directory, checkpointInfo(dependencies), {
    // The ledger is flushed first, so that it covers the saved weights even after a kill between the two writes.
    afterDraftCreated: () => dependencies.flushLedger(progress.position),
    signal: writing.signal,
    // The next group would have to save a stop's checkpoint anyway.
    outlivesGroup: action !== 'save for stop',
    readsBackLater: action === 'save for stop',
  });
  const { written, rows } = await snapshot.catch(async (error: unknown) => {
    await upload?.discard();
    throw error;
  });
  if (upload === null) return saves.begin(rows, /* write */ null);
  const { promise: onDisk, resolve: resolveOnDisk } = Promise.withResolvers<void>();
  const uploaded = upload.finish(written as Promise<CheckpointReference>, resolveOnDisk, writing.signal);
  saves.begin(rows, { step, isLast, onDisk, uploaded, cancel: () => writing.abort() });
}

/** Returns what a checkpoint stores besides its tensors. */
function checkpointInfo(dependencies: CheckpointDependencies): Parameters<typeof startCheckpoint>[3] {
  const { trainer, recipe, data, arithmetic, progress } = dependencies;
  const { split, content, sampler } = data;
  return {
    epoch: progress.position / sampler.stepsPerEpoch,
    recipe: formatRecipe(recipe),
    sampler: {
      ...samplerState(split.train, sampler, progress.position),
      ...(content && { content }),
    } as unknown as JsonValue,
    // The seed and the position determine all randomness of augmentation and dropout.
    random: { seed: recipe.seed, position: progress.position },
    metadata: {
      node: process.version,
      progress: encodeProgress(progress, trainer.step),
      ...(arithmetic.length === 0 ? {} : { arithmetic }),
    },
  };
}

/** Returns the recipe's schedule of checkpoints: at which steps they are saved, and which are never deleted. */
export function checkpointSchedule(
  recipe: CheckpointsRecipe,
  stepsPerEpoch: number,
  progress: Progress,
): Record<'isDue' | 'isPermanent', (step: number) => boolean> {
  const { everySteps } = recipe;
  const isPermanent = (step: number): boolean =>
    step > 0 && isPermanentCheckpoint(recipe, step, { stepsPerEpoch, stepOffset: scheduleStep(progress, 0) });
  const isDue = (step: number): boolean =>
    step > 0 &&
    (everySteps > 0 ? isMultiple(step, everySteps) : isMultiple(scheduleStep(progress, step), stepsPerEpoch));
  return { isPermanent, isDue };
}

/** Returns the steps that a resumed run spares. They include permanent checkpoints that its new recipe would delete. */
export async function sparedOnResume(
  { recipe, runFolder }: Pick<SavesDependencies, 'recipe' | 'runFolder'>,
  saved: Pick<SavedRun, 'recipe' | 'epoch' | 'progress'>,
): Promise<readonly number[]> {
  const { progress } = saved;
  const before = saved.recipe.checkpoints;
  const { keepEverySteps, keepEveryEpochs } = recipe.checkpoints;
  if (keepEverySteps === before.keepEverySteps && keepEveryEpochs === before.keepEveryEpochs)
    return progress.sparedSteps;
  const { isPermanent } = checkpointSchedule(before, Math.round(progress.position / saved.epoch), progress);
  return [...new Set([...progress.sparedSteps, ...(await runFolder.checkpointSteps()).filter(isPermanent)])];
}
