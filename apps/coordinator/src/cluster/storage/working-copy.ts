// A run in a mounted bucket works in a local copy, which must not stay behind in the user's cache.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { workingPathOf } from '@circlet/common/internal';
import { tryRemove } from '@circlet/common/internal/folders';
import { STATUS_FILE } from '../run-folder/file-names.ts';
import { removeRun } from '../run-folder/own-files.ts';
import { MODEL } from './bucket-layout.ts';
import type { RunMirror } from './run-mirror.ts';

/**
 * A run is copied before it is known whether a job will begin there, which a job shows by writing its status. Disposing
 * removes an unused copy. One from an earlier job always stays, because it may have steps that the bucket lacks.
 */
export async function provisionalCopy(runDir: string): Promise<Disposable> {
  const path = await workingPathOf(runDir);
  const isEarlier = existsSync(path);
  const isUsed = (): boolean => isEarlier || existsSync(join(path, STATUS_FILE));
  return { [Symbol.dispose]: () => void (isUsed() || tryRemove(path, /* recursive */ true)) };
}

/** Removes the copy once the bucket has the model and the last lines of the log. */
export async function removeWorkingCopy(path: string, mirror: RunMirror): Promise<void> {
  try {
    await mirror.saveAll();
    await mirror.saveFile(MODEL);
    await removeRun(path);
  } catch {
    // The folder stays. The run has no model, or has warned of the bucket.
  }
}
