import { DETECTOR_FILE, PRETRAINED_FOLDER } from '@circlet/checkpoint';
import { isPartial } from '@circlet/common/internal';
import type { S3Object } from '@circlet/storage';
import { CHOSEN_FOLDER, LOG_FILE, STATUS_FILE, TENSORBOARD_FOLDER } from '../run-folder/file-names.ts';

// A run in a bucket has the layout of a run folder, so any S3 tool can copy it either way.

export const MODEL = 'model.safetensors';
export const LATEST = 'checkpoints/latest';
/** A checkpoint's manifest. It is uploaded last and deleted first, so a checkpoint that has it is complete. */
export const MANIFEST = 'state.json';
export const TENSOR_FILES: readonly string[] = ['model.safetensors', 'optimizer.safetensors'];
/** These folders of a run are kept in the bucket with all their files. */
export const MIRRORED_FOLDERS: readonly string[] = ['report', TENSORBOARD_FOLDER, PRETRAINED_FOLDER, CHOSEN_FOLDER];

/**
 * Tells whether a file outside `checkpoints/` is kept in the bucket. It is an allow-list, so keys, tokens and
 * unfinished files never leave the host. Nor does the state for restarting the coordinator, which describes this host's
 * processes. The status file has uploads of its own, which do not wait behind a checkpoint's.
 */
export function isMirrored(name: string): boolean {
  if (name.split('/').some((part) => part.startsWith('.')) || isPartial(name)) return false;
  if (name === STATUS_FILE) return false;
  return (
    name === DETECTOR_FILE ||
    name === LOG_FILE ||
    MIRRORED_FOLDERS.some((folder) => name.startsWith(`${folder}/`)) ||
    /^[^/]+\.(?:jsonl?|yaml|safetensors)$/.test(name)
  );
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
