// A full disk costs old checkpoints before it costs new steps. No write is much larger than a checkpoint, so one is
// removed at a time, and the next only after the run's own files have filled its room. That bounds the loss where a file
// server frees the blocks late, a snapshot keeps them, or somebody else takes them. `statfs` would not show a quota.
import { existsSync, readdirSync, readFileSync, type Stats, statfsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { checkpointFolder, checkpointName, type CheckpointState } from '@circlet/checkpoint';
import { decodeState, UNVERIFIED_FILE } from '@circlet/checkpoint/internal';
import { guardFolder, rmSync, type Writer } from '@circlet/common/internal/files';
import { parseStoredRecipe, type Recipe } from '@circlet/recipe';
import { isPermanentCheckpoint } from '@circlet/recipe/internal';
import { runFileKind } from './own-files.ts';
import { readIfPresent } from './status-file.ts';

/** The fields of the training loop's progress that decide which checkpoints stay. */
interface SavedProgress {
  readonly position?: number;
  readonly best?: { readonly step: number } | null;
  readonly sparedSteps?: readonly number[];
  readonly clock?: { readonly stepOffset: number };
}

/** A file server that frees blocks in the background gets this long. */
const ROOM_WAIT_MS = 30_000;

/** The last removal of a checkpoint. It restrains the next one until the run has saved again. */
interface Removal {
  readonly path: string;
  readonly atMs: number;
  readonly newestStep: number;
  /** When the run's files have this size, they have filled most of the room. */
  readonly refilledBytes: number;
  /** Room that has come for a small write may be gone long before the next save, which may then remove another. */
  readonly allowsSave: boolean;
  isReported?: true;
}

/**
 * Lets the writes to the run's folder that lack room remove old checkpoints.
 * @param recipe - The job's recipe, which may make more checkpoints permanent than the one that they were saved with.
 */
export function makeRoomIn(runDirectory: string, warn: (text: string) => void, recipe?: Recipe): Disposable {
  let last: Removal | undefined;

  function awaitRoom(removal: Removal, writer: Writer): boolean {
    if (performance.now() - removal.atMs < ROOM_WAIT_MS) return writer === 'waits';
    if (removal.isReported === true) return false;
    removal.isReported = true;
    warn(
      `The removal of ${removal.path} has given the run no room, so this job removes no more checkpoints until it has saved one. A snapshot may hold the blocks, or others may have taken them. Free some space.`,
    );
    return false;
  }

  function makeRoom(writer: Writer): boolean {
    const { newestStep, paths } = spareCheckpoints(checkpointFolder(runDirectory), recipe);
    const runBytes = bytesIn(runDirectory);
    if (last?.newestStep === newestStep && runBytes < last.refilledBytes && !(last.allowsSave && writer === 'waits'))
      return awaitRoom(last, writer);
    // A checkpoint that shares its files with a resumed run frees nothing.
    const path = paths.find((one) => filesIn(one).every(({ nlink }) => nlink === 1)) ?? paths[0];
    if (path === undefined) return false;
    const [halfBytes, freeBefore] = [bytesIn(path) / 2, freeBytes(runDirectory)];
    rmSync(path, { recursive: true });
    const allowsSave = writer === 'catches up' && freeBytes(runDirectory) > freeBefore + halfBytes;
    last = { path, atMs: performance.now(), newestStep, refilledBytes: runBytes - halfBytes, allowsSave };
    warn(`The disk or its quota is full, so ${path} was removed. Free some space, or lower checkpoints.keep.`);
    return true;
  }

  return guardFolder(runDirectory, {
    makeRoom(writer) {
      try {
        return makeRoom(writer);
      } catch {
        // The write reports its own error.
        return false;
      }
    },
  });
}

function filesIn(folder: string): Stats[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .flatMap(({ parentPath, name }) => statSync(join(parentPath, name), { throwIfNoEntry: false }) ?? []);
}

function bytesIn(folder: string): number {
  return filesIn(folder).reduce((sum, { size }) => sum + size, 0);
}

function freeBytes(folder: string): number {
  const { bavail, bsize } = statfsSync(folder);
  return bavail * bsize;
}

/** Lists the checkpoints that are not the newest complete one, the `latest`, the best or permanent, the oldest first. */
function spareCheckpoints(folder: string, recipe: Recipe | undefined): { newestStep: number; paths: string[] } {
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
  if (newest === null) return { newestStep: -1, paths: [] };
  const { checkpoints, validation } = parseStoredRecipe(newest.recipe);
  const { position = newest.step, best, sparedSteps = [], clock } = progressOf(newest);
  // If the checkpoint of the best validation could not be written, that of the previous best one stands in for it.
  const isBest = (step: number): boolean => step <= (best?.step ?? -1) && progressOf(stateOf(step)).best?.step === step;
  const kept = [
    newest.step,
    highest,
    // A stop's checkpoint that has not been read back may be damaged.
    ...(existsSync(join(folder, UNVERIFIED_FILE)) ? [steps.findLast((step) => step < newest.step)] : []),
    ...sparedSteps,
    ...(validation.bestCheckpoint ? [best?.step, steps.findLast(isBest)] : []),
  ];
  const schedule = { stepsPerEpoch: Math.round(position / newest.epoch), stepOffset: clock?.stepOffset ?? 0 };
  const isPermanent = (step: number): boolean =>
    [checkpoints, recipe?.checkpoints ?? checkpoints].some((rules) => isPermanentCheckpoint(rules, step, schedule));
  const holdsOtherFile = (name: string): boolean =>
    readdirSync(join(folder, name)).some((file) => runFileKind(`checkpoints/${name}/${file}`) === undefined);
  const spare = steps.filter(
    (step) => !kept.includes(step) && !isPermanent(step) && !holdsOtherFile(checkpointName(step)),
  );
  return { newestStep: newest.step, paths: spare.map((step) => join(folder, checkpointName(step))) };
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
