import { join } from 'node:path';
import { fileDigest } from '@circlet/checkpoint';
import { asPlainFile, checkpointRecipeText, locateModel, type ModelFiles } from '@circlet/checkpoint/internal';
import { readTextFile, UsageError } from '@circlet/common';
import { pathExists } from '@circlet/common/internal';
import { MAX_RECIPE_BYTES, parseStoredRecipe, type Recipe } from '@circlet/recipe';
import { withPathsOfRun } from '@circlet/recipe/internal';
import { TEACHER_FOLDER } from '../run-folder/file-names.ts';

export interface StoredModel extends ModelFiles {
  /** The recipe that the run or the checkpoint has stored. */
  readonly recipe: Recipe;
}

/** Finds the model that `--model` names, as a file or the folder of a run or checkpoint. @throws UsageError, RecipeInvalidError */
export function storedModel(path: string, flag = '--model'): StoredModel {
  return withRecipe(locateModel(path), flag);
}

/**
 * Finds a teacher. A checkpoint is pinned by the hash of its state.json. If the hash is that of its raw weights, an
 * earlier release has pinned it, and the run goes on learning from those.
 *
 * @throws UsageError, RecipeInvalidError
 */
export async function storedTeacher(path: string, sha256: string | undefined): Promise<StoredModel> {
  const files = locateModel(path);
  const isPinned = async (file: string): Promise<boolean> =>
    sha256 !== undefined && pathExists(file) && (await fileDigest(file, /* fromDisk */ false)).sha256 === sha256;
  const { checkpoint } = files;
  const isRaw =
    checkpoint !== null && !(await isPinned(join(checkpoint, 'state.json'))) && (await isPinned(files.path));
  return withRecipe(isRaw ? asPlainFile(files) : files, '--teacher');
}

/** Returns the folder in which a run has kept the teacher of that hash, or null if it has not. */
export function keptTeacher(run: string | null | undefined, sha256: string | undefined): string | null {
  const folder = run == null || sha256 === undefined ? null : join(run, TEACHER_FOLDER, sha256);
  return folder !== null && pathExists(join(folder, 'state.json')) ? folder : null;
}

function withRecipe(files: ModelFiles, flag: string): StoredModel {
  const { path, checkpoint, recipeFile } = files;
  if (!pathExists(path)) {
    throw new UsageError(
      `${flag}: expected a model file, found nothing at ${path}; a finished run has one, for example runs/latest/model.safetensors`,
    );
  }
  const ofRun = recipeFile === null ? null : parseStoredRecipe(readTextFile('a recipe', recipeFile, MAX_RECIPE_BYTES));
  const recipe =
    checkpoint === null ? ofRun : withPathsOfRun(parseStoredRecipe(checkpointRecipeText(checkpoint)), ofRun);
  if (recipe === null) {
    throw new UsageError(`${flag}: expected recipe.yaml beside ${path}. Copy it there from the run's folder.`);
  }
  return { ...files, recipe };
}
