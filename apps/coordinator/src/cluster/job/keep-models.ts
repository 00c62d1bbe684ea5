import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { PRETRAINED_FOLDER } from '@circlet/checkpoint';
import { linkOrCopy } from '@circlet/checkpoint/internal';
import { messageOf, replaceFile } from '@circlet/common';
import { mkdir } from '@circlet/common/internal/files';
import { TEACHER_FOLDER } from '../run-folder/file-names.ts';
import { keptTeacher } from '../settings/stored-model.ts';
import type { Job } from './job.ts';

/**
 * Gives a run the models that other runs may delete, as hard links or copies: the pretrained weights and the first model
 * of the run that it resumes, and a teacher that is a checkpoint. Rank 0 checks their hashes. A failure only warns.
 */
export async function keepBorrowedModels({ options: { resumedRun, recipe }, directory, warn }: Job): Promise<void> {
  async function keep(from: string, to: string, names: readonly string[]): Promise<void> {
    try {
      for (const name of names) await keepFile(join(from, name), join(directory.path, to));
    } catch (error) {
      warn(`Keep ${from}, because it could not be copied: ${messageOf(error)}`);
    }
  }
  if (resumedRun !== null)
    await keep(join(resumedRun, PRETRAINED_FOLDER), PRETRAINED_FOLDER, [
      'model.safetensors',
      'first-model.safetensors',
    ]);
  const { model, sha256 } = recipe.teacher ?? {};
  const teacher = keptTeacher(resumedRun, sha256) ?? model;
  if (teacher === undefined || sha256 === undefined || !existsSync(join(teacher, 'optimizer.safetensors'))) return;
  // state.json says that the copy is complete, so it goes last.
  const recipeFile = teacher === model ? '../../recipe.yaml' : 'recipe.yaml';
  const names = [recipeFile, 'model.safetensors', 'optimizer.safetensors', 'state.json'];
  await keep(teacher, join(TEACHER_FOLDER, sha256), names);
}

/** Gives a folder a file, if that exists and the folder lacks it. */
export async function keepFile(
  source: string,
  folder: string,
  transfer: typeof linkOrCopy = linkOrCopy,
): Promise<void> {
  const copy = join(folder, basename(source));
  if (!existsSync(source) || existsSync(copy)) return;
  await mkdir(folder, { recursive: true });
  await replaceFile(copy, (partial) => transfer(source, partial));
}
