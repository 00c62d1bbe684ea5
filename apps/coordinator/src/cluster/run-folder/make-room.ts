// A full disk costs old checkpoints before it costs new steps. What may go is read from the checkpoints themselves, so
// that the rule also holds for a restart, which needs room before it has a recipe or a worker.
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { checkpointFolder, checkpointName, type CheckpointState } from '@circlet/checkpoint';
import { decodeState } from '@circlet/checkpoint/internal';
import { guardFolder, rmSync } from '@circlet/common/internal/files';
import { parseStoredRecipe } from '@circlet/recipe';
import { isPermanentCheckpoint } from '@circlet/recipe/internal';
import { readIfPresent } from './status-file.ts';

/** The fields of the training loop's progress that decide which checkpoints stay. */
interface SavedProgress {
  readonly position?: number;
  readonly best?: { readonly step: number } | null;
  readonly sparedSteps?: readonly number[];
  readonly clock?: { readonly stepOffset: number };
}

/** Lets each write to the run's folder that lacks room remove the oldest checkpoint that the run can spare. */
export function makeRoomIn(runDirectory: string, warn: (text: string) => void): Disposable {
  const folder = checkpointFolder(runDirectory);
  const makeRoom = (): boolean => {
    try {
      const step = spareStep(folder);
      if (step === undefined) return false;
      const path = join(folder, checkpointName(step));
      rmSync(path, { recursive: true });
      warn(`The disk or its quota is full, so ${path} was removed. Free some space, or lower checkpoints.keep.`);
      return true;
    } catch {
      // The write reports its own error.
      return false;
    }
  };
  return guardFolder(runDirectory, { makeRoom });
}

/** Returns the oldest checkpoint's step that is not the newest complete one, the `latest`, the best or permanent. */
function spareStep(folder: string): number | undefined {
  const steps = readdirSync(folder)
    .flatMap((name) => /^step-(\d+)$/.exec(name)?.slice(1).map(Number) ?? [])
    .sort((a, b) => a - b);
  const stateOf = (step: number): CheckpointState | null => completeState(join(folder, checkpointName(step)));
  const progressOf = (state: CheckpointState | null): SavedProgress =>
    (state?.metadata['progress'] ?? {}) as SavedProgress;
  // A run that has gone back to an earlier checkpoint continues from the one that `latest` names.
  const latest = Number(/\d+/.exec(readIfPresent(join(folder, 'latest')) ?? '')?.[0]);
  const highest = steps.findLast((step) => stateOf(step) !== null) ?? NaN;
  const newest = stateOf(latest) ?? stateOf(highest);
  if (newest === null) return undefined;
  const { checkpoints, validation } = parseStoredRecipe(newest.recipe);
  const { position = newest.step, best, sparedSteps = [], clock } = progressOf(newest);
  // If the checkpoint of the best validation could not be written, that of the previous best one stands in for it.
  const isBest = (step: number): boolean => step <= (best?.step ?? -1) && progressOf(stateOf(step)).best?.step === step;
  const kept = [
    newest.step,
    highest,
    ...sparedSteps,
    ...(validation.bestCheckpoint ? [best?.step, steps.findLast(isBest)] : []),
  ];
  const schedule = { stepsPerEpoch: Math.round(position / newest.epoch), stepOffset: clock?.stepOffset ?? 0 };
  return steps.find((step) => !kept.includes(step) && !isPermanentCheckpoint(checkpoints, step, schedule));
}

/** Returns null unless all files are there in full. Checking their hashes would stall the coordinator. @throws an I/O error */
function completeState(path: string): CheckpointState | null {
  try {
    const { state, files } = decodeState(path, readFileSync(join(path, 'state.json'), 'utf8'));
    return Object.entries(files).every(([name, { bytes }]) => statSync(join(path, name)).size === bytes) ? state : null;
  } catch (error) {
    if (['ENOENT', 'CIRCLET_CHECKPOINT_DAMAGED'].includes((error as NodeJS.ErrnoException).code ?? '')) return null;
    throw error;
  }
}
