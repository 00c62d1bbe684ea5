import { existsSync, statSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { WorkerUsageError } from '@circlet/common';
import { assertUnused, isOtherFile, moveAside, putInPlace, sha256OfFile } from '@circlet/common/internal';
import { syncFolder } from '@circlet/common/system';
import { EmbeddingsDamagedError } from '../errors.ts';
import {
  describeSettingsChange,
  type EmbeddingFiles,
  type EmbeddingsAbout,
  type EmbeddingSettings,
  isUpToDate,
  readAbout,
} from './about.ts';
import { otherOwner, PROGRESS, readProgress } from './saved-progress.ts';

/**
 * `circlet embed` writes these files in the folder `files.unfinished`, and moves them out when all are complete: the
 * embeddings, each row's image, the unreadable images, and last of all the metadata.
 */
export const PARTS = { embeddings: 'embeddings', items: 'items', broken: 'broken', about: 'about.json' } as const;

/** A partial output whose images have changed moves to a subfolder with this prefix, where its rows can be reused. */
export const SET_ASIDE = 'earlier-';

/**
 * Clears the way for writing an output, and returns the metadata of its finished file, or null if there is none. It
 * completes the last moves of a call that was killed, and sets aside a partial output that cannot be resumed.
 *
 * @param formerHash - The hash that older files hold for the same model, which is accepted too.
 * @throws WorkerUsageError if another process, a foreign file, or the embeddings of another model are in the way
 */
export async function settleOutput(
  files: EmbeddingFiles,
  settings: EmbeddingSettings,
  formerHash?: string,
): Promise<EmbeddingsAbout | null> {
  const pid = otherOwner(readProgress(files)?.owner);
  if (pid !== null) {
    throw new WorkerUsageError(
      `--output: process ${pid} is writing ${files.embeddings}; wait for it, or name another file`,
    );
  }
  // The metadata is written last, so a folder that still holds it has complete files that were not all moved out.
  const unpublishedAbout = join(files.unfinished, PARTS.about);
  if (existsSync(unpublishedAbout)) await publish(files, readAbout(unpublishedAbout));
  const about = readFinishedAbout(files);
  // The difference is null if there is no finished file, or if it has the same model and options.
  const difference = about && describeSettingsChange(about, settings, formerHash);
  if (difference !== null) throw alreadyHolds(files, difference);
  await setAsideOutdated(files, settings, formerHash);
  return about;
}

export function alreadyHolds({ embeddings }: EmbeddingFiles, what: string): WorkerUsageError {
  return new WorkerUsageError(
    `--output: ${embeddings} already holds the embeddings of ${what}; choose another path, or remove that file`,
  );
}

/** Reads the metadata of a finished output. @throws WorkerUsageError if one of its paths holds something else */
function readFinishedAbout(files: EmbeddingFiles): EmbeddingsAbout | null {
  const about = ownAbout(files);
  if (about === null) assertUnused('--output', [files.about, files.embeddings], WorkerUsageError);
  if (about === null || !existsSync(files.embeddings)) return null;
  const { size } = statSync(files.embeddings);
  if (size === about.bytes) return about;
  throw new WorkerUsageError(
    `--output: ${files.embeddings} has ${size} bytes, but ${files.about} says ${about.bytes}; remove both files and run the command again`,
  );
}

function ownAbout({ about }: EmbeddingFiles): EmbeddingsAbout | null {
  try {
    return existsSync(about) ? readAbout(about) : null;
  } catch (error) {
    if (error instanceof EmbeddingsDamagedError) return null;
    throw error;
  }
}

/** Moves a list of images aside, unless the metadata beside it or the `next` metadata has its checksum. */
export async function keepForeignLists(files: EmbeddingFiles, next: EmbeddingsAbout): Promise<void> {
  const known = [ownAbout(files), next].flatMap((about) => [...(about?.checksums ?? []), about?.brokenChecksum]);
  for (const list of [files.items, files.broken])
    if (list !== null && (await isOtherFile(list, known))) await moveAside(dirname(list), [basename(list)]);
}

/** Leaves a resumable partial output in place, moves an outdated one aside, and rejects that of another job. */
async function setAsideOutdated(files: EmbeddingFiles, wanted: EmbeddingSettings, formerHash?: string): Promise<void> {
  const begun = readProgress(files)?.settings;
  if (begun === undefined) return;
  const isOtherData = begun.data.path !== wanted.data.path && begun.data.fingerprint !== wanted.data.fingerprint;
  const difference = describeSettingsChange(begun, wanted, formerHash) ?? (isOtherData ? 'other data' : null);
  if (difference !== null) {
    throw new WorkerUsageError(
      `--output: the unfinished embeddings in ${files.unfinished} were started with ${difference}; run the original command to resume, choose another path, or remove that folder`,
    );
  }
  // The job is the same, but it can resume only if its images, decoding and precision are unchanged too.
  if (isUpToDate(begun, wanted)) return;
  const folder = await mkdtemp(join(files.unfinished, SET_ASIDE));
  // The progress file moves first, so that a call after a crash here does not try to resume from the other files.
  for (const name of [PROGRESS, PARTS.items, PARTS.embeddings]) {
    await moveIfThere(join(files.unfinished, name), join(folder, name));
  }
}

/** Returns the SHA-256 of an embeddings file and of its list of images, if it has one. */
export async function checksumsOf({
  embeddings,
  items,
}: Pick<EmbeddingFiles, 'embeddings' | 'items'>): Promise<string[]> {
  const paths = [embeddings, items].filter((path) => path !== null).filter((path) => existsSync(path));
  return await Promise.all(paths.map(sha256OfFile));
}

/** Moves the complete files to their final names, the metadata last. It may be killed at any point and called again. */
export async function publish(files: EmbeddingFiles, about: EmbeddingsAbout): Promise<void> {
  const { unfinished: folder } = files;
  // Nothing opens the output without its metadata, so no reader pairs new names with old rows.
  await rm(files.about, { force: true });
  if (about.broken === 0) await rm(files.broken, { force: true });
  syncFolder(dirname(files.embeddings));
  if (files.items !== null) await moveIfThere(join(folder, PARTS.items), files.items);
  if (about.broken > 0) await moveIfThere(join(folder, PARTS.broken), files.broken);
  await moveIfThere(join(folder, PARTS.embeddings), files.embeddings);
  // The progress file is removed before the last move, because the next call would report its missing parts as damage.
  await rm(join(folder, PROGRESS), { force: true });
  syncFolder(dirname(files.embeddings));
  await moveIfThere(join(folder, PARTS.about), files.about);
  syncFolder(dirname(files.embeddings));
  await rm(folder, { recursive: true, force: true });
}

async function moveIfThere(from: string, to: string): Promise<void> {
  if (existsSync(from)) await putInPlace(from, to);
}
