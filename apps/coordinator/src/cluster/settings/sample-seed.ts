import type { Recipe, WrittenRecipe } from '@circlet/recipe';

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

function scoresSample({ validation: { maxImages } }: WrittenRecipe): boolean {
  return (maxImages?.test ?? maxImages?.validation) !== undefined;
}
