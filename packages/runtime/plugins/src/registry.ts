import { readable as escapeAndTruncate } from '@circlet/common';
import type { Definition, DefinitionType } from './definition.ts';
import { PluginDefinitionError, PluginDiffersError, PluginMissingError } from './errors.ts';
import { loadPlugins, NO_PLUGINS, type Plugins } from './load.ts';

/** The plugins of this process: the user's files that define backbones, losses, data sets or transforms by name. */
let active = NO_PLUGINS;

/** Loads plugin files and makes them those that {@link findDefinition} searches in this process. @throws PluginError */
export async function usePlugins(files: readonly string[] = []): Promise<Plugins> {
  active = await loadPlugins(files);
  return active;
}

export function activePlugins(): Plugins {
  return active;
}

/** Returns the built-in or plugin definition of that name. @throws PluginError when there is none, or when there are two */
export function findDefinition<D extends Definition>(type: DefinitionType, name: string, builtIn: readonly D[]): D {
  const names = builtIn.map((definition) => definition.name);
  mustNotShadow(active, type, names);
  return builtIn[names.indexOf(name)] ?? (pluginDefinition(active, type, name, names) as D);
}

/**
 * Returns a plugin's definition of that name.
 *
 * @param builtIn The names of the built-in definitions, for the message.
 * @param recorded The plugin files that a stored recipe lists. They are named in the message and never imported.
 * @throws PluginError (`CIRCLET_PLUGIN_MISSING`)
 */
export function pluginDefinition(
  { definitions }: Plugins,
  type: DefinitionType,
  name: string,
  builtIn: readonly string[],
  recorded: readonly string[] = [],
): Definition {
  const ofType = definitions.filter(({ defines }) => defines === type);
  const found = ofType.find((definition) => definition.name === name);
  if (found !== undefined) return found;
  const available = [...ofType.map((definition) => definition.name), ...builtIn].join(', ') || 'none';
  const remedy =
    recorded.length > 0
      ? adviceToPassPlugins(recorded)
      : `Known are: ${available}. Pass its file with --plugin=FILE, or in a program with the option plugins.`;
  throw new PluginMissingError(
    `the ${type} ${escapeAndTruncate(name, 80)} is neither built in nor defined by a loaded plugin. ${remedy}`,
  );
}

/** @throws PluginError (`CIRCLET_PLUGIN_DEFINITION`) when a plugin takes the name of a built-in definition */
export function mustNotShadow({ definitions }: Plugins, type: DefinitionType, builtIn: readonly string[]): void {
  const clash = definitions.find(({ defines, name }) => defines === type && builtIn.includes(name));
  if (clash === undefined) return;
  throw new PluginDefinitionError(
    `${clash.file ?? 'a plugin'} defines the ${type} ${clash.name}, which is the name of a built-in one. Give it another name.`,
  );
}

/**
 * Checks that this process has the same plugins as the run that it takes part in.
 *
 * @param recorded What the run's recipe says of its plugins.
 * @throws PluginError (`CIRCLET_PLUGIN_MISSING`, `CIRCLET_PLUGIN_DIFFERS`)
 */
export function mustMatchPlugins(
  { files, hash }: Plugins,
  recorded: { readonly plugins?: readonly string[] | undefined; readonly pluginsHash?: string | undefined },
): void {
  const { plugins = [], pluginsHash = '' } = recorded;
  if (hash === pluginsHash) return;
  if (files.length === 0) throw new PluginMissingError(`the run needs plugins. ${adviceToPassPlugins(plugins)}`);
  const advice =
    plugins.length === 0
      ? 'it has none. Leave --plugin out.'
      : `it began with ${escapeAndTruncate(plugins.join(', '), 500)} (hash ${escapeAndTruncate(pluginsHash, 64)}). ` +
        'Use the same version of these files, and of the files that they import, on every node.';
  throw new PluginDiffersError(`the plugins here (${files.join(', ')}; hash ${hash}) differ from the run's: ${advice}`);
}

function adviceToPassPlugins(recorded: readonly string[]): string {
  const flags = escapeAndTruncate(recorded.map((file) => `--plugin=${file}`).join(' '), 500);
  const option = escapeAndTruncate(JSON.stringify(recorded), 500);
  return (
    "A stored or received recipe never loads code. If you trust the run's plugins, pass them or your copies, " +
    `in a program as { plugins: ${option} } and to a command as: ${flags}`
  );
}
