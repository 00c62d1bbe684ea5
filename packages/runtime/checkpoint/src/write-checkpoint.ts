import { join } from 'node:path';
import { mkdir, openToWrite, rm, withRoom } from '@circlet/common/internal/files';
import { flushPath, rename } from '@circlet/common/system';
import { allEnded } from './all-ended.ts';
import {
  checkpointName,
  type CheckpointReference,
  LATEST,
  listCheckpoints,
  pointLatestAt,
  prepareForDraft,
  removeCheckpoint,
  UNVERIFIED_FILE,
} from './checkpoint-folder.ts';
import { type CheckpointState, encodeState } from './checkpoint-state.ts';
import { CheckpointContentError, CheckpointDamagedError, CheckpointError, CheckpointWriteError } from './errors.ts';
import type { TensorSources } from './safetensors-header.ts';
import { networkSha256Of } from './safetensors-read.ts';
import { type FileDigest, writeFlushed, writeSafetensors } from './safetensors-write.ts';
import { stageTensors } from './staged-tensors.ts';
import { verifyCheckpoint } from './verify-checkpoint.ts';

export interface CheckpointContent extends CheckpointState {
  /** These are the weights and running statistics, in the file that other programs load. */
  readonly model: TensorSources;
  /** These are all other tensors, such as momentum buffers and EMA weights. */
  readonly optimizer: TensorSources;
}

/** A draft is a checkpoint that is being written in a hidden folder. End it with `complete` or `discard`. */
export interface CheckpointDraft {
  /** Keeps a chunk of a tensor on disk until `complete` writes that tensor. @throws CheckpointWriteError */
  stage(name: string, piece: Float32Array): Promise<void>;
  /** Returns a tensor's staged chunks, if any. The caller passes them to `complete` as that tensor's values. */
  staged(name: string): AsyncIterable<Float32Array> | undefined;
  /**
   * Writes and flushes the files, verifies their checksums, and then gives the folder its final name.
   * @param signal - Cancels the verification.
   * @throws CheckpointWriteError or CheckpointContentError, after removing the draft
   */
  complete(content: CheckpointContent, signal?: AbortSignal): Promise<CheckpointReference>;
  discard(): Promise<void>;
}

/**
 * Writes `<directory>/step-000120/` (model.safetensors, optimizer.safetensors, state.json) and points `latest` to it.
 *
 * The files are written, flushed and verified in a hidden folder, which is then renamed atomically. If the process is
 * killed, the earlier checkpoints and `latest` stay usable, and the next write removes the leftovers. A checkpoint of
 * the same step is replaced. A folder may have only one writer at a time.
 *
 * @throws CheckpointWriteError (`CIRCLET_CHECKPOINT_WRITE`), for example if the disk is full; CheckpointContentError
 */
export async function writeCheckpoint(directory: string, content: CheckpointContent): Promise<CheckpointReference> {
  const draft = await draftCheckpoint(directory, content.step);
  return await draft.complete(content);
}

export interface DraftOptions {
  /**
   * Gives the checkpoint its name as soon as it is flushed, for a process that may be killed at any moment. The caller must
   * call the `readBack` of the result. A checkpoint that replaces one of the same step is still verified first.
   */
  readonly readsBackLater?: boolean | undefined;
}

/** Starts a checkpoint, after removing the leftovers of killed writers. @throws CheckpointWriteError, CheckpointContentError */
export async function draftCheckpoint(
  directory: string,
  step: number,
  options: DraftOptions = {},
): Promise<CheckpointDraft> {
  const name = checkpointName(step);
  const path = join(directory, name);
  if (!Number.isSafeInteger(step) || step < 0) {
    throw new CheckpointContentError(path, `its step must be an integer of at least 0, got ${step}`);
  }
  const draftPath = join(directory, `.${name}.partial-${process.pid}`);
  const staged = stageTensors(join(draftPath, 'staged'));
  const discard = async (): Promise<void> => {
    try {
      await staged[Symbol.asyncDispose]();
      await rm(draftPath, { recursive: true, force: true });
    } catch {
      // The caller reports the original error, and the next checkpoint's writer removes any leftovers.
    }
  };
  const discardOnError = async <T>(body: () => Promise<T>): Promise<T> => {
    try {
      return await body();
    } catch (error) {
      await discard();
      // Damage to what was just written is a failure to write it.
      const shouldRethrowAsIs = error instanceof CheckpointError && error.code !== 'CIRCLET_CHECKPOINT_DAMAGED';
      throw shouldRethrowAsIs ? error : new CheckpointWriteError(path, error);
    }
  };
  await discardOnError(async () => {
    await prepareForDraft(directory);
    await withRoom(draftPath, () => mkdir(draftPath));
  });
  const mark = join(directory, UNVERIFIED_FILE);
  const readBack = async (): Promise<void> => {
    await verifyCheckpoint(path, step, { fromDisk: true }).catch(async (error: unknown) => {
      if (error instanceof CheckpointDamagedError) await withdraw(directory, draftPath, step);
      throw error;
    });
    await rm(mark, { force: true });
  };
  return {
    stage: (name, piece) => discardOnError(() => withRoom(draftPath, () => staged.add(name, piece))),
    staged: staged.pieces,
    discard,
    complete: (content, signal) =>
      discardOnError(async () => {
        await writeFiles(draftPath, content);
        await staged[Symbol.asyncDispose]();
        if (options.readsBackLater !== true || (await hasCheckpoint(directory, name))) {
          await publishDraft(directory, draftPath, step, signal);
          return { name, step, path };
        }
        await withRoom(mark, async () => (await openToWrite(mark, 'w')).close());
        await moveIntoPlace(directory, draftPath, name);
        return { name, step, path, readBack: () => discardOnError(readBack) };
      }),
  };
}

/** Makes the newest checkpoint a draft again, so that nothing uses or uploads it, and points `latest` at the one before. */
async function withdraw(directory: string, draftPath: string, step: number): Promise<void> {
  const previous = (await listCheckpoints(directory)).findLast((other) => other.step < step);
  if (previous === undefined) await rm(join(directory, LATEST), { force: true });
  else await pointLatestAt(directory, previous.name);
  await rename(join(directory, checkpointName(step)), draftPath);
}

/** Verifies a draft whose files are flushed, gives it its final name, and points `latest` at it. */
export async function publishDraft(
  directory: string,
  draftPath: string,
  step: number,
  signal?: AbortSignal,
): Promise<void> {
  await verifyCheckpoint(draftPath, step, { fromDisk: true, signal });
  await moveIntoPlace(directory, draftPath, checkpointName(step));
}

/** The two files are written at the same time, so that two threads hash. If one fails, the other gives up. */
async function writeFiles(draftPath: string, content: CheckpointContent): Promise<void> {
  const metadata = { format: 'circlet', step: String(content.step) };
  const failed = new AbortController();
  const write = async (path: string, tensors: TensorSources): Promise<FileDigest> => {
    const digest = await writeSafetensors(path, tensors, metadata, failed.signal).catch((error: unknown) => {
      failed.abort(error);
      throw error;
    });
    return { ...digest, networkSha256: await networkSha256Of(path) };
  };
  const [model, optimizer] = await allEnded([
    write(join(draftPath, 'model.safetensors'), content.model),
    write(join(draftPath, 'optimizer.safetensors'), content.optimizer),
  ]);
  const files = { 'model.safetensors': model, 'optimizer.safetensors': optimizer };
  await writeFlushed(join(draftPath, 'state.json'), () => [Buffer.from(encodeState(content, files))]);
}

async function hasCheckpoint(directory: string, name: string): Promise<boolean> {
  return (await listCheckpoints(directory)).some((other) => other.name === name);
}

/**
 * Renames a draft to its final name, and points `latest` at it. An older checkpoint of this step is moved away first,
 * because rename cannot replace a full folder.
 */
async function moveIntoPlace(directory: string, draftPath: string, name: string): Promise<void> {
  const path = join(directory, name);
  const replaced = join(directory, `.${name}.replaced-${process.pid}`);
  await flushPath(draftPath);
  const hasOlder = await hasCheckpoint(directory, name);
  if (hasOlder) await rename(path, replaced);
  try {
    await rename(draftPath, path);
  } catch (error) {
    if (hasOlder) await rename(replaced, path);
    throw error;
  }
  await flushPath(directory);
  if (hasOlder) await removeCheckpoint(directory, name, replaced).catch(() => undefined);
  await pointLatestAt(directory, name);
}
