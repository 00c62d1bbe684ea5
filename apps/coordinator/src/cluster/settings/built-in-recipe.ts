// Chooses among the built-in recipes, so that a change to them reaches only new runs.
import { type Recipe, valuesByKey } from '@circlet/recipe';
import { isBuiltInRecipe, readRecipe } from './effective-recipe.ts';
import { flagValues, type RecipeFlags } from './recipe-overrides.ts';

export const EMOJI_RECIPE = 'emoji-quickstart';
const PHOTOS_RECIPE = 'photos-quickstart';

/**
 * Returns the recipe of a command without --recipe.
 * @param stored - The recipe of the run that the command continues.
 */
export function defaultRecipe(flags: RecipeFlags, stored: Recipe | null = null): string {
  const { 'data.source': source, 'data.more': more = [] } = flagValues(flags);
  const hasOnlyEmoji = source === 'emoji' && Array.isArray(more) && more.length === 0;
  // A flag may have renamed the stored recipe.
  const beganWithEmoji =
    stored !== null && (stored.name === EMOJI_RECIPE || stored.description === readRecipe(EMOJI_RECIPE).description);
  return source === undefined || hasOnlyEmoji || beganWithEmoji ? EMOJI_RECIPE : PHOTOS_RECIPE;
}

/** These keys of built-in recipes have other values in an earlier release. */
const REVISED_KEYS: readonly (readonly [recipes: RegExp, keys: readonly string[]])[] = [
  [/^market-r18$/, ['batch.shardSize']],
  [/^paper\/table4-.*-circle$/, ['data.sampler', 'freezeBackbone.steps']],
  [/^paper\/table5-.*-(abe|hdc)$/, ['losses', 'optimizer.learningRate', 'optimizer.rateFactors', 'optimizer.clipNorm']],
];

/**
 * Adds the stored values of a built-in recipe's revised keys to the flags of a restarted command, which would otherwise
 * be refused for having another recipe than its run.
 */
export function withStoredValues<F extends RecipeFlags>(flags: F, name: string, stored: Recipe): F {
  const [, keys] = REVISED_KEYS.find(([recipes]) => recipes.test(name)) ?? [];
  const given = flagValues(flags);
  if (keys === undefined || stored.name !== (given['name'] ?? readRecipe(name).name)) return flags;
  const { batch, data, freezeBackbone, losses, optimizer } = stored;
  const values = valuesByKey({ batch, data, freezeBackbone, losses, optimizer });
  const kept = keys.filter((key) => !(key in given)).map((key) => `${key}=${JSON.stringify(values[key])}`);
  return { ...flags, set: [...kept, ...(flags.set ?? [])] };
}

/** A run of a built-in recipe keeps the weights that it began with, whichever the recipe names today. */
export function withStoredWeights<F extends RecipeFlags>(flags: F, name: string, { model }: Recipe): F {
  if (!isBuiltInRecipe(name) || 'model.initialWeights' in flagValues(flags)) return flags;
  if (readRecipe(name).model.initialWeights === null) return flags;
  const kept = (['initialWeights', 'pretrainedOn'] as const).map((key) => `model.${key}=${JSON.stringify(model[key])}`);
  return { ...flags, set: [...kept, ...(flags.set ?? [])] };
}
