import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { usePlugins } from '@circlet/plugins';
import {
  applyOverrides,
  formatRecipe,
  type OverrideValue,
  overrideWritten,
  parseWrittenRecipe,
  resolvePlugins,
} from '@circlet/recipe';
import { temporaryFolder } from '@circlet/testing/folders';
import { onTestFinished, vi } from 'vitest';
import { tinyRecipe } from './tiny-recipe.ts';

/** Loads these definitions as a plugin until the test ends, and returns the tiny recipe with keys that name them. */
export async function pluginRecipe(definitions: readonly object[], keys: Record<string, OverrideValue>) {
  await using folder = await temporaryFolder();
  // Node loads a plugin itself, and cannot import the packages' sources.
  const files = [join(folder.path, 'plugin.mjs')];
  writeFileSync(files[0]!, 'export default globalThis.definitions;');
  vi.stubGlobal('definitions', definitions);
  const plugins = await usePlugins(files).finally(() => vi.unstubAllGlobals());
  onTestFinished(async () => void (await usePlugins()));
  const written = overrideWritten(parseWrittenRecipe(formatRecipe(tinyRecipe()), files), keys);
  return applyOverrides(resolvePlugins(written, plugins), {});
}
