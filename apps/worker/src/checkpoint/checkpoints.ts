// Rank 0 saves a checkpoint while training continues. Its files are first `written` on rank 0's host. They are `onDisk`
// once they are in the run's folder, which may be on another host. A run that is kept in S3 then copies them there.
import { checkpointFolder, type CheckpointReference, type JsonValue, type RunFolder } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { unlessAborted } from '@circlet/common/internal/waiting';
import { type ImageDataset, type PlannedSampler, samplerState } from '@circlet/data';
import { type CheckpointsRecipe, formatRecipe, type Recipe } from '@circlet/recipe';
import { isPermanentCheckpoint } from '@circlet/recipe/internal';
import type { Trainer } from '@circlet/training';
import { startCheckpoint } from '@circlet/training/internal';
import type { ControlLink } from '../control/control-link.ts';
import { broadcastFlag } from '../loop/broadcast-scalar.ts';
import { encodeProgress, type Progress, scheduleStep } from '../loop/progress.ts';
import { isMultiple } from '../loop/validation.ts';
import type { WorkerMetrics } from '../telemetry/metrics.ts';
import { type BackgroundSaves, backgroundSaves, PATIENCE_MS } from './background-saves.ts';
import type { SavedRun } from './resume.ts';

/** Why a checkpoint is saved: the recipe's interval, a new best validation, a request, or the run's end. */
export type SaveReason = 'due' | 'best' | 'asked' | 'complete' | 'stopped';

export interface Checkpoints {
  isDue(step: number): boolean;
  /**
   * Starts a checkpoint of the current state. Every rank must call it, and rank 0 writes in the background. A periodic
   * checkpoint may be skipped unless the recipe keeps it forever, and the last one of a run is awaited.
   *
   * @throws CheckpointWriteError on rank 0 if the last checkpoint of a stopped run fails, or the abort reason as soon
   * as the process group is dissolved.
   */
  save(saveReason: SaveReason): Promise<void>;
  /** Waits until no checkpoint is being written. */
  finish(): Promise<void>;
  /** Lets the process group end, although a checkpoint may be fetching rows from it. With `isWanted`, the next group saves one. */
  giveWay(isWanted: boolean): Promise<void>;
}

export interface CheckpointDependencies {
  readonly trainer: Trainer;
  readonly recipe: Recipe;
  readonly train: ImageDataset;
  /** The hash of the images' bytes and crops. */
  readonly content?: string | undefined;
  readonly sampler: PlannedSampler;
  /** The host's properties that affect floating-point rounding. The list is empty unless the run is deterministic. */
  readonly arithmetic: readonly string[];
  /** The training loop's state: the number of batches drawn and the best validation so far. */
  readonly progress: Progress;
  readonly group: Group;
  /** This signal is aborted when the generation ends, because one joins or leaves. */
  readonly ended: AbortSignal;
  readonly runFolder: RunFolder;
  /** The tracker of rank 0's background writes. Unlike `Checkpoints`, it outlives the generation. */
  readonly saves: BackgroundSaves;
  /** Resolves when the ledger lists the first `batches` batches. */
  readonly flushLedger: (batches: number) => Promise<void>;
  /** Is called while training waits for a write that advances, which is no hang. */
  readonly onProgress?: () => void;
}

export interface SavesDependencies {
  readonly recipe: Recipe;
  readonly stepsPerEpoch: number;
  readonly progress: Progress;
  readonly runFolder: RunFolder;
  readonly nowMs: () => number;
  /** A periodic checkpoint waits this long for the previous one. The default is a second. */
  readonly patienceMs?: number;
  readonly events: CheckpointEvents;
}

/** The events of the rank that writes checkpoints. */
export interface CheckpointEvents {
  saved(step: number, path: string, seconds: number): void;
  missed(step: number, hasFailed: boolean, reason: string): void;
  warn(text: string): void;
}

/** Reports the outcome of each checkpoint to the coordinator and to Prometheus. */
export function checkpointEvents(link: ControlLink, metrics: WorkerMetrics): CheckpointEvents {
  return {
    saved(step, path, seconds) {
      metrics.checkpoint('saved', seconds);
      link.send('checkpointSaved', { step, path });
    },
    missed(step, hasFailed, reason) {
      metrics.checkpoint(hasFailed ? 'failed' : 'left out');
      link.send('checkpointMissed', { step, hasFailed, reason });
    },
    warn: (text) => link.send('note', { level: 'warn', text }),
  };
}

/**
 * Creates the worker's checkpoint writer, which also deletes old checkpoints as the recipe says. It is kept when
 * workers join or leave, so training goes on without waiting for the disk.
 */
export function checkpointSaves(dependencies: SavesDependencies): BackgroundSaves {
  const { recipe, stepsPerEpoch, progress, runFolder, nowMs, patienceMs = PATIENCE_MS, events } = dependencies;
  const folder = checkpointFolder(runFolder.path);
  const { isKept } = checkpointSchedule(recipe.checkpoints, stepsPerEpoch, progress);

  // If the write of a new best checkpoint fails, the previous best one is kept in its place.
  const failedSteps = new Set<number>();
  let savedBestStep: number | undefined;

  const removeOld = async (savedStep: number): Promise<void> => {
    const bestStep = recipe.validation.bestCheckpoint ? progress.best?.step : undefined;
    // The saved checkpoint still names the previous best one, which a resume needs until the new best one is saved.
    if (bestStep !== undefined && bestStep > savedStep) return;
    if (bestStep !== undefined && bestStep !== savedBestStep && !failedSteps.has(bestStep)) {
      // An earlier rank 0 may have died while it wrote the best checkpoint.
      const isSaved = bestStep === savedStep || (await runFolder.checkpointSteps()).includes(bestStep);
      savedBestStep = isSaved ? bestStep : undefined;
    }
    // A worker that has not seen the previous best checkpoint keeps all that may be it.
    const mayBeBest = (step: number): boolean =>
      bestStep !== undefined &&
      (savedBestStep === undefined ? step <= bestStep : step === bestStep || step === savedBestStep);
    await runFolder.prune({
      keepLast: recipe.checkpoints.keep,
      isKept: (step) => isKept(step) || mayBeBest(step) || progress.sparedSteps.includes(step),
    });
  };
  return backgroundSaves({
    nowMs,
    patienceMs,
    async onSaved({ step, path, readBack }, seconds) {
      failedSteps.delete(step);
      events.saved(step, path, seconds);
      // A stop's checkpoint counts before it is read back. If it is damaged, the stop fails, and the older ones stay.
      await readBack?.();
      await removeOld(step).catch((error: Error) => {
        events.warn(`cannot remove old checkpoints from ${folder}: ${error.message}; check its permissions`);
      });
    },
    onMissed(step, hasFailed, reason) {
      if (hasFailed) failedSteps.add(step);
      events.missed(step, hasFailed, reason);
    },
  });
}

/** Creates the training loop's `Checkpoints` for one generation, which lasts until a worker joins or leaves. */
export function generationCheckpoints(dependencies: CheckpointDependencies): Checkpoints {
  const { recipe, sampler, progress, group, ended, saves } = dependencies;
  const { isDue, isKept } = checkpointSchedule(recipe.checkpoints, sampler.stepsPerEpoch, progress);
  const waitFor = async (work: Promise<unknown>): Promise<void> => {
    saves.isAwaited = true;
    await work.finally(() => (saves.isAwaited = false));
  };
  const onProgress = (): void => (saves.isAwaited ? dependencies.onProgress?.() : undefined);
  return {
    isDue,
    save: (saveReason) => waitFor(saveCheckpoint({ ...dependencies, onProgress }, saveReason, isKept)),
    finish: () => waitFor(unlessAborted(saves.settled(), ended)),
    giveWay(isWanted) {
      if (isWanted && group.rank === 0) saves.owe();
      return waitFor(
        unlessAborted(
          saves.drop('group').then(() => saves.untilFetched()),
          ended,
        ),
      );
    },
  };
}

async function saveCheckpoint(
  dependencies: CheckpointDependencies,
  saveReason: SaveReason,
  isKept: (step: number) => boolean,
): Promise<void> {
  const { trainer, progress, group, ended, runFolder, saves, onProgress } = dependencies;
  const folder = checkpointFolder(runFolder.path);
  const { step } = trainer;
  const isLast = saveReason === 'complete' || saveReason === 'stopped';
  const isRequired = saveReason !== 'due' || isKept(step);
  // No step was applied since the restore, and a resume may have changed the recipe or the layers that the EMA covers.
  // Writing the checkpoint again would give it other contents than were trained and validated.
  if (step === progress.restoredStep) {
    if (saveReason === 'stopped' && group.rank === 0) await runFolder.adoptCheckpoints([step], ended);
    return;
  }

  // Rank 0 decides for all whether to save, because only it knows whether the previous checkpoint is done. The last checkpoint
  // of a run does not wait for the previous one's copy to S3, which could outlast a preemption's grace period.
  let mayBegin = false;
  if (group.rank === 0) {
    // A checkpoint that is mostly done is finished, in case the job is killed before a new one could be.
    if (saveReason === 'stopped') await unlessAborted(saves.drop('group', /* maxFraction */ 0.5), ended);
    const decision = isLast ? saves.untilOnDisk().then(() => true) : saves.mayBegin(step, isRequired);
    mayBegin = await unlessAborted(decision, ended);
  }
  if (!(await broadcastFlag(group, 'checkpoint', mayBegin))) return;

  // No step follows the last checkpoint, so it needs no copy of a sharded head.
  if (isLast) trainer.head?.freeReserve();
  const upload = group.rank === 0 ? await unlessAborted(runFolder.beginCheckpoint(step), ended) : null;
  // The ledger is flushed first, so that it covers the saved weights even after a kill between the two writes.
  const flushLedger = (): Promise<void> => dependencies.flushLedger(progress.position);
  const writing = new AbortController();
  const snapshot = startCheckpoint(trainer, group, upload?.directory ?? folder, checkpointInfo(dependencies), {
    afterDraftCreated: flushLedger,
    signal: writing.signal,
    onProgress,
    // The next group would have to save the last checkpoint anyway.
    outlivesGroup: !isLast,
    readsBackLater: saveReason === 'stopped',
  });
  const { written, rows } = await snapshot.catch(async (error: unknown) => {
    await upload?.discard();
    throw error;
  });
  if (upload === null) return;

  // Rank 0 delivers the files in the background, and `saves` tracks that.
  let resolveOnDisk = (): void => undefined;
  const onDisk = new Promise<void>((resolve) => (resolveOnDisk = resolve));
  const storedAndMirrored = upload.finish(written as Promise<CheckpointReference>, resolveOnDisk, writing.signal);
  const isIrreplaceable = saveReason === 'best' || isKept(step);
  const sharded = trainer.head && { rows, isIrreplaceable, cancel: () => writing.abort() };
  saves.begin(step, storedAndMirrored, isLast, onDisk, sharded);
  if (!isLast) return;
  const failure = await unlessAborted(saves.settled(), ended);
  // A stopped run needs this checkpoint to resume, whereas a complete one goes on to save its model.
  if (failure !== null && saveReason === 'stopped') throw rows.failure ?? failure;
}

/** Returns what a checkpoint stores besides its tensors. */
function checkpointInfo(dependencies: CheckpointDependencies): Parameters<typeof startCheckpoint>[3] {
  const { recipe, train, content, sampler, arithmetic, progress } = dependencies;
  return {
    epoch: progress.position / sampler.stepsPerEpoch,
    recipe: formatRecipe(recipe),
    sampler: {
      ...samplerState(train, sampler, progress.position),
      ...(content && { content }),
    } as unknown as JsonValue,
    // The seed and the position determine all randomness of augmentation and dropout.
    random: { seed: recipe.seed, position: progress.position },
    metadata: {
      node: process.version,
      progress: encodeProgress(progress),
      ...(arithmetic.length === 0 ? {} : { arithmetic }),
    },
  };
}

/** Returns the recipe's schedule of checkpoints: at which steps they are saved, and which are never deleted. */
function checkpointSchedule(recipe: CheckpointsRecipe, stepsPerEpoch: number, progress: Progress) {
  const { everySteps } = recipe;
  const isKept = (step: number): boolean =>
    isPermanentCheckpoint(recipe, step, { stepsPerEpoch, stepOffset: scheduleStep(progress, 0) });
  const isDue = (step: number): boolean =>
    everySteps > 0 ? isMultiple(step, everySteps) : isMultiple(scheduleStep(progress, step), stepsPerEpoch);
  return { isKept, isDue: (step: number) => isDue(step) || isKept(step) };
}

/** Returns the steps that a resumed run spares. They include permanent checkpoints that its new recipe would delete. */
export async function sparedOnResume(
  { recipe, runFolder }: Pick<SavesDependencies, 'recipe' | 'runFolder'>,
  saved: Pick<SavedRun, 'recipe' | 'epoch' | 'progress'>,
): Promise<readonly number[]> {
  const [before, { progress }] = [saved.recipe.checkpoints, saved];
  const { keepEverySteps, keepEveryEpochs } = recipe.checkpoints;
  if (keepEverySteps === before.keepEverySteps && keepEveryEpochs === before.keepEveryEpochs)
    return progress.sparedSteps;
  const { isKept } = checkpointSchedule(before, Math.round(progress.position / saved.epoch), progress);
  return [...new Set([...progress.sparedSteps, ...(await runFolder.checkpointSteps()).filter(isKept)])];
}
