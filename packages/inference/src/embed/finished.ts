import { existsSync, statSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { syncFolder, WorkerUsageError } from '@circlet/common';
import { differenceOf, type EmbeddingFiles, type EmbeddingsAbout, type EmbeddingSettings, readAbout } from './about.ts';

/**
 * `circlet embed` writes these files in the folder `files.unfinished`, and moves them out when all are complete: the
 * embeddings, each row's image (`items`), the corrupt images (`broken`), and last of all the metadata (`about`).
 */
export const PARTS = { embeddings: 'embeddings', items: 'items', broken: 'broken', about: 'about.json' } as const;

/**
 * Returns the metadata of an output that an earlier call finished with the same settings, or null if there is no
 * output. If that call was killed while it moved its files, the move is completed.
 * @throws WorkerUsageError if another file is in the way
 */
export async function finishedBefore(
  files: EmbeddingFiles,
  settings: EmbeddingSettings,
): Promise<EmbeddingsAbout | null> {
  const moving = join(files.unfinished, PARTS.about);
  if (existsSync(moving)) {
    const about = readAbout(moving);
    assertSameSettings(about, settings, files);
    await publish(files, about);
    return about;
  }
  if (!existsSync(files.embeddings)) return null;
  if (!existsSync(files.about)) {
    throw new WorkerUsageError(
      `--output: ${files.embeddings} already exists and was not written by this command; choose another path, or remove that file`,
    );
  }
  const about = readAbout(files.about);
  assertSameSettings(about, settings, files);
  const { size } = statSync(files.embeddings);
  if (size !== about.bytes) {
    throw new WorkerUsageError(
      `--output: ${files.embeddings} has ${size} bytes, but ${files.about} says ${about.bytes}; remove both files and run the command again`,
    );
  }
  await rm(files.unfinished, { recursive: true, force: true }); // A call that was killed at its very end leaves it.
  return about;
}

/** Moves the complete files to their final names, the metadata last. It may be killed at any point and called again. */
export async function publish(files: EmbeddingFiles, about: EmbeddingsAbout): Promise<void> {
  const { unfinished: folder } = files;
  if (about.broken === 0) await rm(files.broken, { force: true }); // A deleted output may have left its list behind.
  if (files.items !== null) await moveIfThere(join(folder, PARTS.items), files.items);
  if (about.broken > 0) await moveIfThere(join(folder, PARTS.broken), files.broken);
  await moveIfThere(join(folder, PARTS.embeddings), files.embeddings);
  syncFolder(dirname(files.embeddings));
  await moveIfThere(join(folder, PARTS.about), files.about);
  syncFolder(dirname(files.embeddings));
  await rm(folder, { recursive: true, force: true });
}

async function moveIfThere(from: string, to: string): Promise<void> {
  if (existsSync(from)) await rename(from, to);
}

function assertSameSettings(about: EmbeddingsAbout, settings: EmbeddingSettings, { embeddings }: EmbeddingFiles): void {
  const difference = differenceOf(about, settings);
  if (difference === null) return;
  throw new WorkerUsageError(
    `--output: ${embeddings} already holds the embeddings of ${difference}; choose another path, or remove that file`,
  );
}
