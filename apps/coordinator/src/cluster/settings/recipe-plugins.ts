import { existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { UsageError } from '@circlet/common';
import { usePlugins } from '@circlet/plugins';
import { parseWrittenRecipe, readYaml, resolvePlugins, type WrittenRecipe } from '@circlet/recipe';
import { recipeText } from './effective-recipe.ts';
import type { RecipeFlags } from './recipe-overrides.ts';

interface PluginFlags extends Pick<RecipeFlags, 'plugin' | 'set'> {
  /** The recipe that the user passed. That of a resumed run or of a stored model does not belong here. */
  readonly recipe?: string;
}

/** Returns the plugin files that the user named: in the recipe file that they passed, and with `--plugin`. @throws UsageError */
export function namedPlugins({ recipe, plugin = [], set = [] }: PluginFlags): string[] {
  if (set.some((setting) => /^plugins(?:Hash)?[.=]/.test(setting))) {
    throw new UsageError('--set cannot change the plugins. Pass each file with --plugin=FILE.');
  }
  const flagged = plugin.map((file) => resolve(file));
  if (recipe === undefined || !existsSync(recipe)) return flagged;
  const listed = listedPlugins(recipeText(recipe));
  return [...new Set([...listed.map((file) => resolve(dirname(recipe), file)), ...flagged])];
}

/** Reads only this key, because the recipe may leave required keys to its pretrained weights. The schema reports a malformed list. */
function listedPlugins(text: string): readonly string[] {
  const { plugins = [] } = (readYaml(text) ?? {}) as { plugins?: unknown };
  const isList = Array.isArray(plugins) && plugins.every((file) => typeof file === 'string');
  return isList ? plugins : (parseWrittenRecipe(text).plugins ?? []);
}

/**
 * Loads the plugins that the user named, and checks the recipe against them. The result lists these plugins and no others.
 * @throws PluginError, RecipeInvalidError, UsageError
 */
export async function withPlugins(written: WrittenRecipe, flags: PluginFlags): Promise<WrittenRecipe> {
  return resolvePlugins(written, await usePlugins(namedPlugins(flags)));
}
