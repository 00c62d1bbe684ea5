import { randomInt } from 'node:crypto';
import { readdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { moveOthersAside } from '@circlet/common/internal';
import { mkdir, rm } from '@circlet/common/internal/files';
import { flushPath, rename } from '@circlet/common/system';
import { CheckpointDamagedError, CheckpointIncompleteError, CheckpointMissingError } from './errors.ts';
import { MAX_POINTER_BYTES } from './limits.ts';
import { isMissing } from './safetensors-read.ts';
import { writeFlushed } from './safetensors-write.ts';
import { readSmallFile } from './small-file.ts';
import { CHECKPOINT_FILES } from './transfer/messages.ts';

/** This identifies a finished checkpoint on disk. */
export interface CheckpointReference {
  /** The name is like `step-000120`. */
  readonly name: string;
  readonly step: number;
  readonly path: string;
  /**
   * This is set if the files that were just written have not been read back yet. Call it before older checkpoints are removed.
   * @throws CheckpointWriteError
   */
  readonly readBack?: () => Promise<void>;
}

export const LATEST = 'latest';
/** This empty file says that the latest checkpoint has not been read back, so the one before it must stay. */
export const UNVERIFIED_FILE = '.unverified';
/** The name of the folder in which a checkpoint is being written. Its group is the step. */
const DRAFT_NAME = /^\.step-(\d{6,})\.partial-\d+$/;

/** Returns the folder in which a run keeps its checkpoints. */
export function checkpointFolder(runDirectory: string): string {
  return join(runDirectory, 'checkpoints');
}

export function checkpointName(step: number): string {
  return `step-${String(step).padStart(6, '0')}`;
}

/**
 * Lists the finished checkpoints in a folder, sorted by step. A missing folder has none.
 *
 * Folders that are being written or removed have names that start with a dot, so a folder named `step-N` is complete. A
 * `.step-N.replaced-PID` folder is complete too, and counts if `step-N` is missing, which happens when the writer was
 * killed after it moved the old `step-N` aside and before it put the new one in its place.
 */
export async function listCheckpoints(directory: string): Promise<CheckpointReference[]> {
  const names = await namesIn(directory);
  const folders = new Map<string, string>(); // Maps a checkpoint's name to its folder's name.
  for (const folder of names) {
    const [, name, replacedSuffix] = /^\.?(step-\d{6,})(\.replaced-\d+)?$/.exec(folder) ?? [];
    const isHidden = folder.startsWith('.');
    const isFinal = !isHidden && replacedSuffix === undefined;
    const isMovedAside = isHidden && replacedSuffix !== undefined;
    if (name === undefined) continue;
    if (isFinal || (isMovedAside && !folders.has(name))) folders.set(name, folder);
  }
  return [...folders]
    .map(([name, folder]) => ({ name, step: Number(name.slice('step-'.length)), path: join(directory, folder) }))
    .sort((a, b) => a.step - b.step);
}

/** Returns the checkpoint that the `latest` file names, or else the one with the highest step. @throws CheckpointMissingError */
export async function latestCheckpoint(directory: string): Promise<CheckpointReference> {
  const checkpoints = await listCheckpoints(directory);
  const target = await readSmallFile(join(directory, LATEST), MAX_POINTER_BYTES).then(
    (text) => checkpoints.find(({ name }) => name === text.trim()),
    (error: unknown) => {
      // A missing or damaged `latest` file is ignored.
      if (isMissing(error) || error instanceof CheckpointDamagedError) return undefined;
      throw error;
    },
  );
  const latest = target ?? checkpoints.at(-1);
  if (latest === undefined) throw new CheckpointMissingError(directory);
  return latest;
}

/** Atomically makes the `latest` file name a checkpoint. */
export async function pointLatestAt(directory: string, name: string): Promise<void> {
  const temporary = join(directory, `.${LATEST}-${process.pid}`);
  await rm(temporary, { force: true });
  await writeFlushed(temporary, () => [Buffer.from(`${name}\n`)]);
  await rename(temporary, join(directory, LATEST));
  await flushPath(directory);
}

/** Lists the partial checkpoints of writers that were killed or are still running, sorted by step. */
export async function unfinishedCheckpoints(directory: string): Promise<Omit<CheckpointReference, 'name'>[]> {
  return (await namesIn(directory))
    .flatMap((name) => {
      const [, step] = DRAFT_NAME.exec(name) ?? [];
      return step === undefined ? [] : [{ step: Number(step), path: join(directory, name) }];
    })
    .sort((a, b) => a.step - b.step);
}

export interface RetentionOptions {
  /** This many of the newest checkpoints are kept, and at least 1. */
  readonly keepLast: number;
  /** Selects further checkpoints to keep, such as the best one. By default there are none. */
  readonly isKept?: (step: number) => boolean;
}

/** Removes old checkpoints and returns their names. The one that `latest` names always stays. */
export async function pruneCheckpoints(directory: string, options: RetentionOptions): Promise<string[]> {
  const checkpoints = await listCheckpoints(directory);
  if (checkpoints.length === 0) return [];
  const latest = await latestCheckpoint(directory);
  const isUnverified = (await namesIn(directory)).includes(UNVERIFIED_FILE);
  const keepLast = Math.max(isUnverified ? 2 : 1, options.keepLast);
  const removed = checkpoints
    .slice(0, Math.max(0, checkpoints.length - keepLast))
    .filter(({ name, step }) => name !== latest.name && options.isKept?.(step) !== true);
  for (const { name, path } of removed) await removeCheckpoint(directory, name, path);
  return removed.map(({ name }) => name);
}

/**
 * Removes the folder of a checkpoint or a draft. It is renamed first, because a half-removed checkpoint must never be
 * listed, and the writer of a draft may still be adding files.
 */
export async function removeCheckpoint(directory: string, name: string, path: string): Promise<void> {
  if (!DRAFT_NAME.test(basename(path))) await moveOthersAside(path, (file) => CHECKPOINT_FILES.includes(file));
  const hidden = join(directory, `.${name}.removed-${randomInt(2 ** 40)}`);
  await rename(path, hidden);
  await rm(hidden, { recursive: true, force: true }).catch((error: NodeJS.ErrnoException) => {
    // A network disk keeps a file as long as another program has it open. A later save removes it.
    if (error.code !== 'ENOTEMPTY' && error.code !== 'EBUSY') throw error;
  });
}

/**
 * Removes the temporary files of other processes, and restores a checkpoint that was moved aside for a replacement that
 * never came. Only the one process that now writes checkpoints here may call this. A worker that was dropped from the
 * run but is still writing then loses its temporary folder, and cannot finish its checkpoint.
 */
async function removeLeftovers(directory: string): Promise<void> {
  for (const { name, path } of await listCheckpoints(directory)) {
    if (path !== join(directory, name)) await rename(path, join(directory, name));
  }
  for (const leftover of await namesIn(directory)) {
    if (!/^\.(step-\d{6,}\.(partial|replaced|removed)|latest)-\d+$/.test(leftover)) continue;
    const path = join(directory, leftover);
    const [, name] = /^\.(step-\d+)\.(?!removed)/.exec(leftover) ?? [];
    const removal =
      name === undefined ? rm(path, { recursive: true, force: true }) : removeCheckpoint(directory, name, path);
    // A leftover that stays only takes space, so it fails no save.
    await removal.catch(() => undefined);
  }
}

/** Prepares a folder for the next checkpoint. Its writer has read the latest one back, or has verified it to restore it. */
export async function prepareForDraft(directory: string): Promise<void> {
  await mkdir(directory, { recursive: true });
  await removeLeftovers(directory);
  await rm(join(directory, UNVERIFIED_FILE), { force: true });
}

/** Makes the caller the only writer of a folder. Returns an error for each unfinished checkpoint that it removed. */
export async function becomeWriter(directory: string): Promise<CheckpointIncompleteError[]> {
  const unfinished = await unfinishedCheckpoints(directory);
  await removeLeftovers(directory);
  return unfinished.map(({ path }) => new CheckpointIncompleteError(path));
}

async function namesIn(directory: string): Promise<string[]> {
  return await readdir(directory).catch((error: unknown) => {
    if (isMissing(error)) return [];
    throw error;
  });
}
