import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Recipe, WrittenRecipe } from '@circlet/recipe';
import { readStoredRecipe } from './effective-recipe.ts';

/** This is a recipe's default seed too. */
const COMMON_SEED = 1;

/**
 * Decides `validation.sampleSeed` if the recipe leaves it out, so that the runs of a sweep score the same images.
 *
 * @param resumed - The stored recipe of a resumed run, which keeps its sample.
 */
export function withSampleSeed<R extends WrittenRecipe>(recipe: R, resumed: Recipe | null): R {
  if (recipe.validation.sampleSeed !== undefined || !scoresSample(recipe)) return recipe;
  const withSeed = (sampleSeed: number): R => ({ ...recipe, validation: { ...recipe.validation, sampleSeed } });
  if (resumed === null || !scoresSample(resumed)) return withSeed(COMMON_SEED);
  const { sampleSeed } = resumed.validation;
  // A key that changes nothing is not added, because a restart would be refused for it.
  return sampleSeed === undefined && recipe.seed === resumed.seed ? recipe : withSeed(sampleSeed ?? resumed.seed);
}

/** Returns a note if `file` is the saved recipe of a run that scored another sample than a new run of `recipe` will. */
export function otherSampleNote(recipe: WrittenRecipe, file: string): string | null {
  if (recipe.validation.sampleSeed !== undefined || !scoresSample(recipe)) return null;
  if (basename(file) !== 'recipe.yaml' || !existsSync(join(dirname(file), 'run.json'))) return null;
  let saved: Recipe;
  try {
    saved = readStoredRecipe(file);
  } catch {
    // An edited recipe may be valid only with its flags.
    return null;
  }
  if (!scoresSample(saved) || saved.seed === COMMON_SEED) return null;
  return `This run scores another sample of images than the run in ${dirname(file)} did. To score the same images, pass --set=validation.sampleSeed=${saved.seed}.`;
}

function scoresSample({ validation: { maxImages } }: WrittenRecipe): boolean {
  return (maxImages?.test ?? maxImages?.validation) !== undefined;
}
