import { type Group, memoryGroups } from '@circlet/collective';
import { onTestFinished, vi } from 'vitest';
import * as checkpoints from '../../src/checkpoint/checkpoints.ts';
import type { SaveAction } from '../../src/loop/decide-saving.ts';
import { stepPhases } from '../../src/loop/phases.ts';
import type { Progress } from '../../src/loop/progress.ts';
import { generationSaving, type Saving, type SavingDependencies } from '../../src/loop/validate-and-save.ts';
import { idleSaves } from './idle-saves.ts';

export const NO_FLAGS = { stop: false, save: false, regroup: false };

type Parts = Pick<SavingDependencies, 'trainer' | 'progress'> & Partial<SavingDependencies>;
type OnBegin = (action: SaveAction, progress: Progress) => unknown;

/** Returns the real work between steps, for a rank that hears of nothing and never validates unless `parts` says so. */
export function savingOf(parts: Parts): Saving {
  return generationSaving({
    recipe: { checkpoints: { everySteps: 100 }, validation: { earlyStop: null } },
    data: { sampler: { stepsPerEpoch: 100 } },
    group: memoryGroups(1, { generation: 1 })[0] as Group,
    ended: new AbortController().signal,
    phases: stepPhases(() => undefined),
    validation: { isDue: () => false },
    replicas: { settle: () => Promise.resolve() },
    mayLackMemory: false,
    isStopped: () => false,
    hasLeaver: () => false,
    ...parts,
  } as SavingDependencies);
}

interface Schedule {
  readonly totalSteps: number;
  readonly savesEvery?: number;
  readonly keepEvery?: number;
  readonly keepsBest?: boolean;
}

/** Works like {@link savingOf}, but calls `onBegin` and writes no file. By default, each checkpoint counts as saved at once. */
export function savingWithoutFiles(parts: Parts, schedule: Schedule, onBegin: OnBegin): Saving {
  const { totalSteps, savesEvery = 100, keepEvery = 0, keepsBest = true } = schedule;
  const spy = vi.spyOn(checkpoints, 'beginCheckpoint').mockImplementation(async (dependencies, action) => {
    await (dependencies as unknown as { onBegin: OnBegin }).onBegin(action, dependencies.progress);
  });
  onTestFinished(() => spy.mockRestore());
  return savingOf({
    recipe: {
      checkpoints: { everySteps: savesEvery, keepEverySteps: keepEvery },
      validation: { bestCheckpoint: keepsBest, earlyStop: { patience: 2 } },
    },
    data: { totalSteps, sampler: { stepsPerEpoch: 100 } },
    saves: idleSaves({ folder: () => ({ isBusy: false, savedStep: parts.progress.begunCheckpoint?.step ?? 0 }) }),
    onBegin,
    ...parts,
  } as Parts);
}

export type SaveReason = 'due' | 'asked' | 'complete' | 'stopped';

/** Lets a test save the trainer's present step for any reason. */
export function checkpointsOf(parts: Parts & Pick<SavingDependencies, 'recipe' | 'data'>) {
  const { recipe, data, trainer } = parts;
  const everyStep = { ...recipe, checkpoints: { ...recipe.checkpoints, everySteps: 1 } };
  const saving = (totalSteps: number): Saving =>
    savingOf({ ...parts, recipe: everyStep, data: { ...data, totalSteps } });
  return {
    save: (reason: SaveReason) =>
      saving(reason === 'complete' ? trainer.step : Infinity).run({
        ...NO_FLAGS,
        save: reason === 'asked',
        stop: reason === 'stopped',
      }),
    finish: () => saving(Infinity).finish(),
  };
}
