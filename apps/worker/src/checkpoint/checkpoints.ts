import { join } from 'node:path';
import {
  checkpointFolder,
  checkpointName,
  type CheckpointReference,
  type JsonValue,
  type RunFolder,
} from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { type ImageDataset, type PlannedSampler, samplerState } from '@circlet/data';
import { type CheckpointsRecipe, formatRecipe, type Recipe } from '@circlet/recipe';
import { beginCheckpoint, type Trainer } from '@circlet/training';
import { ofRankZero } from '../loop/from-rank-zero.ts';
import { encodeProgress, type Progress } from '../loop/progress.ts';
import { unlessEnded } from '../loop/unless-ended.ts';
import { isMultiple } from '../loop/validation.ts';
import { type BackgroundSaves, backgroundSaves, PATIENCE_MS } from './background-saves.ts';

/** due: by the recipe; best: of the best validation; asked: by the user; complete, stopped: the last one of a run. */
export type Occasion = 'due' | 'best' | 'asked' | 'complete' | 'stopped';

export interface Checkpoints {
  isDue(step: number): boolean;
  /**
   * Begins to save the state as it is now; every rank takes part, rank 0 writes while training goes on. One that is only due may be
   * left out; the last one of a run is waited for.
   * @throws CheckpointWriteError on rank 0, when a run that is stopped could not be gone on with; why the generation has ended, at
   *   once, whatever is being written
   */
  save(occasion: Occasion): Promise<void>;
  /** Waits until nothing is being written. */
  finish(): Promise<void>;
}

export interface CheckpointDependencies {
  readonly trainer: Trainer;
  readonly recipe: Recipe;
  readonly train: ImageDataset;
  readonly sampler: PlannedSampler;
  /** How this host computes; empty where that does not matter. */
  readonly arithmetic: readonly string[];
  readonly progress: Progress;
  readonly group: Group;
  /** Aborted when the group's generation has ended. */
  readonly ended: AbortSignal;
  readonly runFolder: RunFolder;
  readonly saves: BackgroundSaves;
  /** Resolves when the ledger has the batches before this one on the disk. */
  readonly recorded: (batches: number) => Promise<void>;
}

export interface SavesDependencies {
  readonly recipe: Recipe;
  readonly stepsPerEpoch: number;
  readonly progress: Progress;
  readonly runFolder: RunFolder;
  readonly nowMs: () => number;
  /** How long one that is only due waits for the one before. Default: a second. */
  readonly patienceMs?: number;
  readonly tell: CheckpointEvents;
}

/** What is told of checkpoints, on the rank that writes. */
export interface CheckpointEvents {
  saved(step: number, path: string, seconds: number): void;
  missed(step: number, hasFailed: boolean, reason: string): void;
  warn(text: string): void;
}

/**
 * What a worker writes in all of its generations: the next one does not wait for the disk, only its first checkpoint does. Which old
 * ones stay follows the recipe.
 */
export function checkpointSaves(dependencies: SavesDependencies): BackgroundSaves {
  const { recipe, stepsPerEpoch, progress, runFolder, nowMs, patienceMs = PATIENCE_MS, tell } = dependencies;
  const folder = checkpointFolder(runFolder.path);
  const { isKept } = dueCheckpoints(recipe.checkpoints, stepsPerEpoch);

  const removeOld = async (): Promise<void> => {
    const isBest = (step: number): boolean => recipe.validation.bestCheckpoint && step === progress.best?.step;
    const retention = { keepLast: recipe.checkpoints.keep, isKept: (step: number) => isKept(step) || isBest(step) };
    await runFolder.prune(retention).catch((error: Error) => {
      tell.warn(`cannot remove old checkpoints from ${folder}: ${error.message}; check its permissions`);
    });
  };
  return backgroundSaves({
    nowMs,
    patienceMs,
    async onSaved({ step, path }, seconds) {
      tell.saved(step, path, seconds);
      await removeOld();
    },
    onMissed: tell.missed,
  });
}

/** Those of one generation. */
export function checkpointsOf(dependencies: CheckpointDependencies): Checkpoints {
  const { trainer, recipe, train, sampler, arithmetic, progress, group, ended, runFolder, saves, recorded } =
    dependencies;
  const folder = checkpointFolder(runFolder.path);
  const { isDue } = dueCheckpoints(recipe.checkpoints, sampler.stepsPerEpoch);
  const about = () => ({
    epoch: progress.position / sampler.stepsPerEpoch,
    recipe: formatRecipe(recipe),
    sampler: samplerState(train, sampler, progress.position) as unknown as JsonValue,
    // Augmentation and dropout draw from streams that seed and position alone decide.
    random: { seed: recipe.seed, position: progress.position },
    metadata: {
      node: process.version,
      progress: encodeProgress(progress),
      ...(arithmetic.length === 0 ? {} : { arithmetic }),
    },
  });

  return {
    isDue,
    async save(occasion) {
      const { step } = trainer;
      const isLast = occasion === 'complete' || occasion === 'stopped';
      const mayBegin = (): Promise<boolean> =>
        isLast ? saves.untilOnDisk().then(() => true) : saves.mayBegin(step, occasion !== 'due');
      const own = group.rank === 0 && (await unlessEnded(mayBegin(), ended));
      // Rank 0 alone knows how writing goes; the others do as it does.
      if ((await ofRankZero(group, 'checkpoint', own ? 1 : 0)) === 0) return;
      // On every rank: all of them go back to the best one together.
      if (progress.best?.step === step) progress.best.path = join(folder, checkpointName(step));
      const upload = group.rank === 0 ? await unlessEnded(runFolder.beginCheckpoint(step), ended) : null;
      // The ledger comes first: what weights on the disk were trained on is known, whoever is killed between the two.
      const untilRecorded = (): Promise<void> => recorded(progress.position);
      const { written } = await beginCheckpoint(
        trainer,
        group,
        upload?.directory ?? folder,
        about(),
        untilRecorded,
      ).catch(async (error: unknown) => {
        await upload?.discard();
        throw error;
      });
      if (upload === null) return;
      let reachedDisk = (): void => undefined;
      const onDisk = new Promise<void>((resolve) => (reachedDisk = resolve));
      saves.begin(step, upload.finish(written as Promise<CheckpointReference>, reachedDisk), isLast, onDisk);
      if (!isLast) return;
      const failure = await unlessEnded(saves.settled(), ended);
      if (failure !== null && occasion === 'stopped') throw failure;
    },
    finish: async () => void (await unlessEnded(saves.settled(), ended)),
  };
}

/** Which steps' checkpoints are saved and which are kept for good, as a recipe says. */
export interface DueCheckpoints {
  isDue(step: number): boolean;
  isKept(step: number): boolean;
}

function dueCheckpoints(recipe: CheckpointsRecipe, stepsPerEpoch: number): DueCheckpoints {
  const { everySteps, keepEverySteps, keepEveryEpochs } = recipe;
  const interval = everySteps > 0 ? everySteps : stepsPerEpoch;
  const isKept = (step: number): boolean =>
    isMultiple(step, keepEverySteps) || isMultiple(step, keepEveryEpochs * stepsPerEpoch);
  return { isKept, isDue: (step) => isMultiple(step, interval) || isKept(step) };
}
