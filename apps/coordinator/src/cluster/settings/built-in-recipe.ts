// Chooses among the built-in recipes, so that a change to them reaches only new runs.
import type { Recipe } from '@circlet/recipe';
import { flagValues, type RecipeFlags } from './recipe-overrides.ts';

export const EMOJI_RECIPE = 'emoji-quickstart';
const PHOTOS_RECIPE = 'photos-quickstart';

/**
 * Returns the recipe of a command without --recipe.
 * @param stored - The recipe of the run that the command continues.
 */
export function defaultRecipe(flags: RecipeFlags, stored: Recipe | null = null): string {
  const { 'data.source': source = 'emoji', 'data.more': more = [] } = flagValues(flags);
  const hasOnlyEmoji = source === 'emoji' && Array.isArray(more) && more.length === 0;
  return hasOnlyEmoji || stored?.name === EMOJI_RECIPE ? EMOJI_RECIPE : PHOTOS_RECIPE;
}
