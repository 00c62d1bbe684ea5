import { join } from 'node:path';
import { mkdir, rm, withRoom } from '@circlet/common/internal/files';
import { flushPath, rename } from '@circlet/common/system';
import {
  checkpointName,
  type CheckpointReference,
  listCheckpoints,
  pointLatestAt,
  removeLeftovers,
} from './checkpoint-folder.ts';
import { type CheckpointState, encodeState } from './checkpoint-state.ts';
import { CheckpointContentError, CheckpointError, CheckpointWriteError } from './errors.ts';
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

/** Starts a checkpoint, after removing the leftovers of killed writers. @throws CheckpointWriteError, CheckpointContentError */
export async function draftCheckpoint(directory: string, step: number): Promise<CheckpointDraft> {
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
    await mkdir(directory, { recursive: true });
    await removeLeftovers(directory);
    await withRoom(draftPath, () => mkdir(draftPath));
  });
  return {
    stage: (name, piece) => discardOnError(() => withRoom(draftPath, () => staged.add(name, piece))),
    staged: staged.pieces,
    discard,
    complete: (content, signal) =>
      discardOnError(async () => {
        await writeFiles(draftPath, content);
        await staged[Symbol.asyncDispose]();
        await publishDraft(directory, draftPath, step, signal);
        return { name, step, path };
      }),
  };
}

/** Verifies a draft whose files are flushed, gives it its final name, and points `latest` at it. */
export async function publishDraft(
  directory: string,
  draftPath: string,
  step: number,
  signal?: AbortSignal,
): Promise<void> {
  const name = checkpointName(step);
  await verifyCheckpoint(draftPath, step, { fromDisk: true, signal });
  await flushPath(draftPath);
  await moveIntoPlace(directory, draftPath, name);
  await pointLatestAt(directory, name);
}

async function writeFiles(draftPath: string, content: CheckpointContent): Promise<void> {
  const metadata = { format: 'circlet', step: String(content.step) };
  const write = async (path: string, tensors: TensorSources): Promise<FileDigest> => {
    const digest = await writeSafetensors(path, tensors, metadata);
    return { ...digest, networkSha256: await networkSha256Of(path) };
  };
  const model = await write(join(draftPath, 'model.safetensors'), content.model);
  const optimizer = await write(join(draftPath, 'optimizer.safetensors'), content.optimizer);
  const files = { 'model.safetensors': model, 'optimizer.safetensors': optimizer };
  await writeFlushed(join(draftPath, 'state.json'), () => [Buffer.from(encodeState(content, files))]);
}

/** Renames a draft to its final name. An older checkpoint of this step is moved away first, because rename cannot replace a full folder. */
async function moveIntoPlace(directory: string, draftPath: string, name: string): Promise<void> {
  const path = join(directory, name);
  const replaced = join(directory, `.${name}.replaced-${process.pid}`);
  const hasOlder = (await listCheckpoints(directory)).some((other) => other.name === name);
  if (hasOlder) await rename(path, replaced);
  try {
    await rename(draftPath, path);
  } catch (error) {
    if (hasOlder) await rename(replaced, path);
    throw error;
  }
  await flushPath(directory);
  await rm(replaced, { recursive: true, force: true });
}
