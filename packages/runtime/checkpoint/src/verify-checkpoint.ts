import { stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { CheckpointState } from './checkpoint-state.ts';
import { CheckpointDamagedError } from './errors.ts';
import { fileDigest } from './file-digest.ts';
import { readState } from './read-checkpoint.ts';
import type { FileDigest } from './safetensors-write.ts';

/**
 * Verifies the sizes and checksums of a checkpoint's files, without parsing its tensors.
 *
 * @param step The checkpoint must be of this step.
 * @param options.fromDisk Bypasses the page cache, which could hide a bad write. The default is false.
 * @throws CheckpointDamagedError that names the first damaged file, CheckpointMissingError, CheckpointVersionError
 */
export async function verifyCheckpoint(
  path: string,
  step: number,
  { fromDisk = false }: { readonly fromDisk?: boolean } = {},
): Promise<CheckpointState> {
  const { state, files } = await readState(path);
  if (state.step !== step) {
    const manifest = join(path, 'state.json');
    throw new CheckpointDamagedError(manifest, `${basename(path)} should be of step ${step}, it says ${state.step}`);
  }
  for (const name of ['model.safetensors', 'optimizer.safetensors'] as const) {
    await verifyFile(join(path, name), files[name], fromDisk);
  }
  return state;
}

async function verifyFile(path: string, { bytes, sha256 }: FileDigest, fromDisk: boolean): Promise<void> {
  const damaged = (difference: string): Error => new CheckpointDamagedError(path, difference);
  const { size } = await stat(path).catch(() => ({ size: bytes })); // `fileDigest` reports a missing file.
  if (size !== bytes) throw damaged(`it should have ${bytes} bytes, it has ${size}`);
  const actual = await fileDigest(path, fromDisk);
  if (actual.bytes !== bytes) throw damaged(`it should have ${bytes} bytes, it has ${actual.bytes}`);
  if (actual.sha256 !== sha256) throw damaged(`its SHA-256 should be ${sha256}, it is ${actual.sha256}`);
}
