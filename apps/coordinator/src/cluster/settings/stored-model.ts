import { existsSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { readTextFile, UsageError } from '@circlet/common';
import { MAX_RECIPE_BYTES, parseStoredRecipe, type Recipe } from '@circlet/recipe';

export interface StoredModel {
  readonly file: string;
  /** The recipe that the run stored beside its model. */
  readonly recipe: Recipe;
}

/** Finds the model that `--model` names, as a file or a run's folder. @throws UsageError, RecipeInvalidError */
export function storedModel(path: string, flag = '--model'): StoredModel {
  const file = existsSync(path) && statSync(path).isDirectory() ? join(path, 'model.safetensors') : path;
  if (!existsSync(file)) {
    throw new UsageError(
      `${flag}: expected a model file, found nothing at ${file}; a finished run has one, for example runs/latest/model.safetensors`,
    );
  }
  return { file, recipe: parseStoredRecipe(readTextFile('a recipe', recipeFileOf(file, flag), MAX_RECIPE_BYTES)) };
}

/** Returns the path of a model file's recipe. @throws UsageError */
export function recipeFileOf(file: string, flag: string): string {
  // A checkpoint's model lies two folders below the run's recipe, in checkpoints/step-N/.
  const recipe = [dirname(file), join(dirname(file), '../..')]
    .map((folder) => join(folder, 'recipe.yaml'))
    .find((candidate) => existsSync(candidate));
  if (recipe === undefined) {
    throw new UsageError(`${flag}: expected recipe.yaml beside ${file}. Copy it there from the run's folder.`);
  }
  return recipe;
}
