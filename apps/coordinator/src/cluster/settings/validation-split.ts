import type { Recipe, WrittenRecipe } from '@circlet/recipe';
import { needsValidationImages } from '@circlet/recipe/internal';

/**
 * Gives a new run validation images if it must choose, because the reported images may not do that.
 *
 * @param resumed - The stored recipe of a resumed run, which keeps its training images.
 */
export function withValidationSplit<R extends WrittenRecipe>(recipe: R, resumed: Recipe | null): R {
  const isWanted = resumed === null ? needsValidationImages(recipe) : resumed.validation.classEvery === 'auto';
  if (!isWanted || recipe.validation.classEvery !== undefined || recipe.data.unlabeled === true) return recipe;
  return { ...recipe, validation: { ...recipe.validation, classEvery: 'auto' } };
}
