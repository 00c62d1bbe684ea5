import { PRETRAINED_FOLDER } from '@circlet/checkpoint';
import type { S3Object } from '@circlet/storage';
import { CHOSEN_FOLDER, TENSORBOARD_FOLDER } from '../run-folder/file-names.ts';
import { runFileKind } from '../run-folder/own-files.ts';

// A run in a bucket has the layout of a run folder, so any S3 tool can copy it either way.

export const MODEL = 'model.safetensors';
export const LATEST = 'checkpoints/latest';
/** A checkpoint's manifest. It is uploaded last and deleted first, so a checkpoint that has it is complete. */
export const MANIFEST = 'state.json';
export const TENSOR_FILES: readonly string[] = ['model.safetensors', 'optimizer.safetensors'];
/** These folders of a run have files that are kept in the bucket. */
export const MIRRORED_FOLDERS: readonly string[] = [TENSORBOARD_FOLDER, PRETRAINED_FOLDER, CHOSEN_FOLDER];

/**
 * Tells whether a file outside `checkpoints/` and `report/` is kept in the bucket. Keys, tokens and other people's files
 * never leave the host. The status file has uploads of its own, which do not wait behind a checkpoint's.
 */
export function isMirrored(name: string): boolean {
  const kind = runFileKind(name);
  return kind === 'record' || kind === 'hang' || kind === 'result';
}

export interface BucketCheckpoint {
  readonly step: number;
  /** Such as `checkpoints/step-000120`. */
  readonly folder: string;
  /** The names of its files. */
  readonly files: readonly string[];
  readonly isComplete: boolean;
}

/** Groups a run's objects into checkpoints, by ascending step. */
export function checkpointsIn(objects: readonly S3Object[]): BucketCheckpoint[] {
  const filesOf = new Map<string, string[]>();
  for (const { name } of objects) {
    const [, folder, file = ''] = /^(checkpoints\/step-\d{6,})\/([^/]+)$/.exec(name) ?? [];
    if (folder !== undefined) filesOf.set(folder, [...(filesOf.get(folder) ?? []), file]);
  }
  return [...filesOf]
    .map(([folder, files]) => ({
      step: Number(folder.slice('checkpoints/step-'.length)),
      folder,
      files,
      isComplete: [MANIFEST, ...TENSOR_FILES].every((file) => files.includes(file)),
    }))
    .sort((a, b) => a.step - b.step);
}
