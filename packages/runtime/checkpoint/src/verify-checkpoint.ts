import { stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { allEnded } from './all-ended.ts';
import type { CheckpointState } from './checkpoint-state.ts';
import { CheckpointDamagedError } from './errors.ts';
import { fileDigest } from './file-digest.ts';
import { readState } from './read-checkpoint.ts';
import type { FileDigest } from './safetensors-write.ts';

export interface VerifyOptions {
  /** Bypasses the page cache, which could hide a bad write. The default is false. */
  readonly fromDisk?: boolean;
  /** Leaves the tensors' checksums to the caller, who is about to read the files anyway. The default is false. */
  readonly onlySizes?: boolean;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Verifies the sizes and checksums of a checkpoint's files, without parsing its tensors.
 *
 * @param step The checkpoint must be of this step.
 * @throws CheckpointDamagedError that names the first damaged file, CheckpointMissingError, CheckpointVersionError
 */
export async function verifyCheckpoint(
  path: string,
  step: number,
  options: VerifyOptions = {},
): Promise<CheckpointState> {
  const { state, files } = await readState(path);
  if (state.step !== step) {
    const manifest = join(path, 'state.json');
    throw new CheckpointDamagedError(manifest, `${basename(path)} should be of step ${step}, it says ${state.step}`);
  }
  const names = ['model.safetensors', 'optimizer.safetensors'] as const;
  await allEnded(names.map((name) => verifyFile(join(path, name), files[name], options)));
  return state;
}

async function verifyFile(path: string, { bytes, sha256 }: FileDigest, options: VerifyOptions): Promise<void> {
  const { fromDisk = false, onlySizes = false, signal } = options;
  const damaged = (difference: string): Error => new CheckpointDamagedError(path, difference);
  const size = (await stat(path).catch(() => null))?.size; // `fileDigest` reports a missing file.
  if (size !== undefined && size !== bytes) throw damaged(`it should have ${bytes} bytes, it has ${size}`);
  if (onlySizes && size === bytes) return;
  const actual = await fileDigest(path, fromDisk, signal);
  if (actual.bytes !== bytes) throw damaged(`it should have ${bytes} bytes, it has ${actual.bytes}`);
  if (actual.sha256 !== sha256) throw damaged(`its SHA-256 should be ${sha256}, it is ${actual.sha256}`);
}
