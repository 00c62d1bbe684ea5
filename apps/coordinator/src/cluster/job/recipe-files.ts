// Every command prepares images by recipe.yaml. If the pretrained model has won at another input size or crop than
// training used, that file has the model's input, and the training's recipe is saved beside it.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatRecipe, parseStoredRecipe, parseWrittenRecipe, type Recipe, withPretrainedInput } from '@circlet/recipe';
import { TRAINED_RECIPE_FILE } from '../run-folder/file-names.ts';
import type { RunDirectory } from '../run-folder/run-directory.ts';

/** Stores the recipe that is trained. An earlier attempt's model keeps its input until `dropPretrainedInput`. */
export function writeRecipe(directory: RunDirectory, trainedText: string): void {
  if (hasPretrainedInput(directory)) return void writePretrainedInput(directory, trainedText);
  directory.write('recipe.yaml', trainedText);
  // An earlier attempt's file is rewritten instead of deleted, because a bucket would keep its outdated copy.
  if (existsSync(join(directory.path, TRAINED_RECIPE_FILE))) directory.write(TRAINED_RECIPE_FILE, trainedText);
}

/** Gives recipe.yaml the pretrained model's input, and returns that recipe. */
export function writePretrainedInput(directory: RunDirectory, trainedText: string): Recipe {
  directory.write(TRAINED_RECIPE_FILE, trainedText);
  const trained = parseStoredRecipe(trainedText);
  const recipe = withPretrainedInput(trained) ?? trained;
  directory.write('recipe.yaml', formatRecipe({ ...recipe, head: parseWrittenRecipe(trainedText).head }));
  return recipe;
}

/** Gives recipe.yaml the training's input again, before another model replaces the pretrained one. */
export function dropPretrainedInput(directory: RunDirectory): void {
  if (!hasPretrainedInput(directory)) return;
  directory.write('recipe.yaml', readFileSync(join(directory.path, TRAINED_RECIPE_FILE)));
}

function hasPretrainedInput({ path }: RunDirectory): boolean {
  const [trained, ofModel] = [join(path, TRAINED_RECIPE_FILE), join(path, 'recipe.yaml')];
  return existsSync(trained) && existsSync(ofModel) && !readFileSync(trained).equals(readFileSync(ofModel));
}
