// Rank 0 saves a checkpoint while training continues. Its files are first `written` on rank 0's host. They are `onDisk`
// once they are in the run's folder, which may be on another host. A run that is kept in S3 then copies them there.
import { checkpointFolder, type CheckpointReference, type JsonValue, type RunFolder } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { unlessAborted, within } from '@circlet/common/internal/waiting';
import { samplerState } from '@circlet/data';
import { type CheckpointsRecipe, formatRecipe, type Recipe } from '@circlet/recipe';
import { isPermanentCheckpoint } from '@circlet/recipe/internal';
import type { Trainer } from '@circlet/training';
import { startCheckpoint } from '@circlet/training/internal';
import type { TrainingData } from '@circlet/training/loader';
import { broadcastFlag, broadcastScalar } from '../loop/broadcast-scalar.ts';
import { decodeProgress, encodeProgress, type Progress, scheduleStep } from '../loop/progress.ts';
import { isMultiple } from '../loop/validation.ts';
import type { CheckpointEvents } from '../telemetry/checkpoint-events.ts';
import { BackgroundSaves, type BackgroundSavesDependencies, PATIENCE_MS } from './background-saves.ts';
import { noteBegun, noteLost } from './owed-checkpoints.ts';
import type { SavedRun } from './resume.ts';

/** Why a checkpoint is saved. A `precaution` precedes a step that may not fit into memory, and the last two end the run. */
export type SaveReason = 'due' | 'best' | 'asked' | 'precaution' | 'complete' | 'stopped';

/** Every rank must call each of these functions. */
export interface Checkpoints {
  isDue(step: number): boolean;
  /** Tells whether a checkpoint of an earlier generation has given way or was lost, and can be taken again now. */
  isOwed(): Promise<boolean>;
  /**
   * Starts a checkpoint of the current state, which rank 0 writes in the background. A periodic one may be skipped unless
   * the recipe keeps it forever. A precaution and the last checkpoint of a run are awaited.
   *
   * @returns False if it has given way to a leaver or a stop.
   * @throws CheckpointWriteError on rank 0 if the last checkpoint of a stopped run fails, or the abort reason as soon
   * as the process group is dissolved.
   */
  save(saveReason: SaveReason): Promise<boolean>;
  /** Waits until no checkpoint is being written. */
  finish(): Promise<void>;
  /** Waits until a checkpoint has its rows, but only briefly for a leaver or a stop. With `isWanted`, another is owed. */
  giveWay(isWanted: boolean): Promise<void>;
}

export interface CheckpointDependencies {
  readonly trainer: Trainer;
  readonly recipe: Recipe;
  readonly data: Pick<TrainingData, 'split' | 'content' | 'sampler'>;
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
  readonly hasLeaver: () => boolean;
  readonly isStopped: () => boolean;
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
  return new BackgroundSaves({
    ...dependencies,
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
  const { recipe, data, progress, group, ended, saves, hasLeaver, isStopped } = dependencies;
  const { isDue, isKept } = checkpointSchedule(recipe.checkpoints, data.sampler.stepsPerEpoch, progress);
  return {
    isDue,
    async isOwed() {
      await noteIfLost(dependencies);
      return progress.owedCheckpoint !== null && (await broadcastFlag(group, 'owed checkpoint', saves.isReady));
    },
    save: (saveReason) => saveCheckpoint(dependencies, saveReason, isKept),
    async finish() {
      if (group.rank === 0 && !(await saves.waitUntil('idle', () => ended.aborted))) throw ended.reason;
    },
    async giveWay(isWanted) {
      if (isWanted) progress.owedCheckpoint ??= 'ordinary';
      if (group.rank !== 0 || (await saves.waitBriefly('fetched'))) return;
      await saves.waitUntil('fetched', () => ended.aborted || hasLeaver() || isStopped());
    },
  };
}

/** Lets all ranks know if the latest checkpoint is lost, which only rank 0 can tell. */
async function noteIfLost(dependencies: CheckpointDependencies): Promise<void> {
  const { trainer, recipe, progress, group, saves } = dependencies;
  if (progress.begunCheckpoint === null) return;
  const { step } = progress.begunCheckpoint;
  const isLost = group.rank === 0 && saves.mayBeLost(step) && !(await isInFolder(dependencies, step));
  if (await broadcastFlag(group, 'lost checkpoint', isLost))
    noteLost(progress, trainer.step, recipe.validation.bestCheckpoint);
}

/** A writer may die between saving a checkpoint and saying so. An older one of that step may lack the best validation. */
async function isInFolder({ runFolder, progress, saves }: CheckpointDependencies, step: number): Promise<boolean> {
  const reading = runFolder.checkpointState(step, /* verifies */ false).catch(() => null);
  const state = await within(reading, PATIENCE_MS, null);
  if (state === null) return !saves.isLost(step);
  const { best } = decodeProgress(state.metadata['progress'], step);
  return best?.step === progress.checkpointedBest?.step && best?.score === progress.checkpointedBest?.score;
}

/** What rank 0 decides for all ranks, because only it knows whether the previous checkpoint is done. */
const VERDICT = { begin: 0, skip: 1, giveWay: 2 } as const;

async function saveCheckpoint(
  dependencies: CheckpointDependencies,
  saveReason: SaveReason,
  isKept: (step: number) => boolean,
): Promise<boolean> {
  const { trainer, progress, group, ended, runFolder, saves, hasLeaver, isStopped } = dependencies;
  const { step } = trainer;
  const isLast = saveReason === 'complete' || saveReason === 'stopped';
  // No step was applied since the restore, and a resume may have changed the recipe or the layers that the EMA covers.
  // Writing the checkpoint again would give it other contents than were trained and validated.
  if (step === progress.restoredStep) {
    if (saveReason === 'stopped' && group.rank === 0) await runFolder.adoptCheckpoints([step], ended);
    return true;
  }
  // The last checkpoint is the one that a stop wants.
  const mustGiveWay = (): boolean => {
    ended.throwIfAborted();
    return isStopped() ? !isLast : hasLeaver() && saveReason !== 'stopped';
  };
  const decide = async (): Promise<number> => {
    if (mustGiveWay()) return VERDICT.giveWay;
    if (saveReason === 'due' && !isKept(step)) return (await saves.mayBegin(step)) ? VERDICT.begin : VERDICT.skip;
    if (saveReason === 'complete') await saves.waitUntil('fetched', () => isStopped() || mustGiveWay());
    // A stop may have time for only one checkpoint, so it finishes one that has most of its rows.
    const isForStop = saveReason === 'stopped' || (isLast && isStopped());
    if (isForStop && !(await saves.waitBriefly('fetched')) && (saves.gathering?.fraction ?? 1) <= 0.5) saves.drop();
    // The last checkpoint does not wait for the previous one's copy to S3, which could outlast a notice.
    return (await saves.waitUntil(isLast ? 'on disk' : 'idle', mustGiveWay)) ? VERDICT.begin : VERDICT.giveWay;
  };
  const verdict = await broadcastScalar(
    group,
    'checkpoint',
    group.rank === 0 ? await unlessAborted(decide(), ended) : 0,
  );
  if (verdict !== VERDICT.begin) return verdict === VERDICT.skip;

  await noteIfLost(dependencies);
  noteBegun(progress, step, isKept(step));
  await beginWrite(dependencies, saveReason);
  if (!isLast && saveReason !== 'precaution') return true;
  const isWritten = group.rank !== 0 || (await unlessAborted(saves.waitUntil('idle', mustGiveWay), ended));
  if (saveReason !== 'stopped') return await broadcastFlag(group, 'checkpoint written', isWritten);
  // A stopped run needs this checkpoint to resume, whereas a complete one goes on to save its model.
  const failure = group.rank === 0 ? await saves.settled() : null;
  if (failure !== null) throw failure;
  return true;
}

/** Takes the snapshot on all ranks. Rank 0 then writes and delivers the files in the background. */
async function beginWrite(dependencies: CheckpointDependencies, saveReason: SaveReason): Promise<void> {
  const { trainer, progress, group, ended, runFolder, saves } = dependencies;
  const { step } = trainer;
  const isLast = saveReason === 'complete' || saveReason === 'stopped';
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
    outlivesGroup: saveReason !== 'stopped',
    readsBackLater: saveReason === 'stopped',
  });
  const { written, rows } = await snapshot.catch(async (error: unknown) => {
    await upload?.discard();
    throw error;
  });
  if (upload === null) return saves.begin(rows, /* write */ null);
  let resolveOnDisk = (): void => undefined;
  const onDisk = new Promise<void>((resolve) => (resolveOnDisk = resolve));
  const uploaded = upload.finish(written as Promise<CheckpointReference>, resolveOnDisk, writing.signal);
  saves.begin(rows, { step, isLast, onDisk, uploaded, cancel: () => writing.abort() });
}

/** Returns what a checkpoint stores besides its tensors. */
function checkpointInfo(dependencies: CheckpointDependencies): Parameters<typeof startCheckpoint>[3] {
  const { recipe, data, arithmetic, progress } = dependencies;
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
  const { progress } = saved;
  const before = saved.recipe.checkpoints;
  const { keepEverySteps, keepEveryEpochs } = recipe.checkpoints;
  if (keepEverySteps === before.keepEverySteps && keepEveryEpochs === before.keepEveryEpochs)
    return progress.sparedSteps;
  const { isKept } = checkpointSchedule(before, Math.round(progress.position / saved.epoch), progress);
  return [...new Set([...progress.sparedSteps, ...(await runFolder.checkpointSteps()).filter(isKept)])];
}
