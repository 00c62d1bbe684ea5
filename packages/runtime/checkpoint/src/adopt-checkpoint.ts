import { copyFile, link, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { confirmMayWrite, mkdir, rm } from '@circlet/common/internal/files';
import { flushPath, rename } from '@circlet/common/system';
import { checkpointName } from './checkpoint-folder.ts';
import { CheckpointWriteError } from './errors.ts';
import { CHECKPOINT_FILES } from './transfer/messages.ts';

/**
 * Gives a folder of checkpoints its own copy of another run's checkpoint. A checkpoint's files never change, so they
 * are hard links where the file system allows that, and then take no space.
 *
 * @throws CheckpointWriteError
 */
export async function adoptCheckpoint(directory: string, source: string, step: number): Promise<void> {
  const name = checkpointName(step);
  const draft = join(directory, `.${name}.partial-${process.pid}`);
  try {
    await mkdir(draft, { recursive: true });
    for (const file of CHECKPOINT_FILES) await linkOrCopy(join(source, file), join(draft, file));
    await flushPath(draft);
    await rename(draft, join(directory, name));
    await flushPath(directory);
  } catch (error) {
    await rm(draft, { recursive: true, force: true }).catch(() => undefined);
    throw new CheckpointWriteError(join(directory, name), error);
  }
}

/** Gives a file that is never changed in place a second name, or copies it where there are no hard links. */
export async function linkOrCopy(from: string, to: string): Promise<void> {
  await confirmMayWrite(to);
  // A second name of a relative symbolic link, as in the Hub's cache, would lead nowhere.
  await link(await realpath(from), to).catch(() => copyFile(from, to).then(() => flushPath(to)));
}
