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
  [
    /^paper\/table4-.*-(circle|am-softmax)$/,
    ['model.pooling', 'losses', 'data.sampler', 'schedule', 'freezeBackbone', 'epochs'],
  ],
  [/^paper\/table5-.*-(abe|hdc)$/, ['losses', 'optimizer.learningRate', 'optimizer.rateFactors', 'optimizer.clipNorm']],
];

/**
 * Adds stored values to the flags of a command that continues a run of a built-in recipe. The run thus keeps the weights
 * and the settings that it began with, whichever the recipe has today, and is not refused for having another recipe.
 */
export function withStoredValues<F extends RecipeFlags>(flags: F, name: string, stored: Recipe): F {
  if (!isBuiltInRecipe(name)) return flags;
  const [given, shipped] = [flagValues(flags), readRecipe(name)];
  const [, revised = []] = REVISED_KEYS.find(([recipes]) => recipes.test(name)) ?? [];
  const namesWeights = shipped.model.initialWeights !== null && !('model.initialWeights' in given);
  const keys = [
    ...(stored.name === (given['name'] ?? shipped.name) ? revised.filter((key) => !(key in given)) : []),
    ...(namesWeights ? ['model.initialWeights', 'model.pretrainedOn'] : []),
  ];
  const { model, batch, data, freezeBackbone, losses, optimizer, schedule, epochs } = stored;
  const values = valuesByKey({ model, batch, data, freezeBackbone, losses, optimizer, schedule, epochs });
  const kept = keys.map((key) => `${key}=${JSON.stringify(values[key] ?? null)}`);
  return { ...flags, set: [...kept, ...(flags.set ?? [])] };
}
