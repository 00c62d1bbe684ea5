import { join } from 'node:path';
import { type CheckpointState, decodeState } from './checkpoint-state.ts';
import { CheckpointMissingError } from './errors.ts';
import { MAX_STATE_BYTES } from './limits.ts';
import type { TensorMap } from './safetensors-header.ts';
import { isMissing, readSafetensors, scanSafetensors, type StoredTensor } from './safetensors-read.ts';
import { readSmallFile } from './small-file.ts';
import { type ExpectedTensor, mustMatchTensors } from './tensors-match.ts';

/** This is a checkpoint that was loaded into memory. */
export interface StoredCheckpoint extends CheckpointState {
  readonly model: TensorMap;
  readonly optimizer: TensorMap;
}

/** A checkpoint must have exactly these tensors to fit a model. */
export interface ExpectedTensors {
  readonly model: readonly ExpectedTensor[];
  /** Without this list, the optimizer's file may hold any tensors. */
  readonly optimizer?: readonly ExpectedTensor[];
}

/**
 * Loads a checkpoint into memory, and verifies the checksum of every file.
 * @throws CheckpointMissingError, CheckpointDamagedError, CheckpointVersionError
 */
export async function readCheckpoint(path: string): Promise<StoredCheckpoint> {
  const { state, files: digests } = await readState(path);
  const { tensors: model } = await readSafetensors(join(path, MODEL), digests[MODEL]);
  const { tensors: optimizer } = await readSafetensors(join(path, OPTIMIZER), digests[OPTIMIZER]);
  return { ...state, model, optimizer };
}

/**
 * Streams a checkpoint's tensors in chunks, the model's before the optimizer's, so that little memory is needed.
 * @param onTensor Receives each tensor. Discard the values if this throws, because a file's checksum is verified last.
 * @throws CheckpointArchitectureError before any value of the file is read; CheckpointMissingError,
 * CheckpointDamagedError, CheckpointVersionError
 */
export async function scanCheckpoint(
  path: string,
  tensors: ExpectedTensors,
  onTensor: (tensor: StoredTensor) => Promise<void>,
): Promise<CheckpointState> {
  const { state, files: digests } = await readState(path);
  for (const group of ['model', 'optimizer'] as const) {
    const name = `${group}.safetensors` as const;
    const file = join(path, name);
    const inspect = (found: readonly ExpectedTensor[]): void => mustMatchTensors(file, tensors[group] ?? found, found);
    await scanSafetensors(file, onTensor, { expected: digests[name], inspect });
  }
  return state;
}

/** Reads only state.json, for example to get the recipe before resuming. The tensor files are not verified. */
export async function readCheckpointState(path: string): Promise<CheckpointState> {
  return (await readState(path)).state;
}

const MODEL = 'model.safetensors';
const OPTIMIZER = 'optimizer.safetensors';

/** Reads state.json and verifies its checksum. @throws CheckpointMissingError, CheckpointDamagedError, CheckpointVersionError */
export async function readState(path: string): Promise<ReturnType<typeof decodeState>> {
  const statePath = join(path, 'state.json');
  const text = await readSmallFile(statePath, MAX_STATE_BYTES).catch((error: unknown) => {
    if (isMissing(error)) throw new CheckpointMissingError(path, { cause: error });
    throw error;
  });
  return decodeState(statePath, text);
}
