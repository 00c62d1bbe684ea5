import { realpathSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { isFile, messageOf } from '@circlet/common';
import { runNode } from '@circlet/common/internal';
import { isInstance } from '@circlet/common/internal/realms';
import { type Definition, isDefinition, locationInPlugin, PLUGIN_MARK } from './definition.ts';
import { isPluginError, PluginDefinitionError, PluginLoadError } from './errors.ts';
import { seedMathRandom } from './seeded-random.ts';
import { shareModulesWith } from './shared-modules.ts';
import { fullSourceHash, hashOf, sourceHash } from './source-hash.ts';

/** Some plugin files and what they define. */
export interface Plugins {
  /** The absolute paths. */
  readonly files: readonly string[];
  /** The hash of their source, whatever their order and place. It is empty when there are no files. */
  readonly hash: string;
  readonly definitions: readonly Definition[];
}

export const NO_PLUGINS: Plugins = { files: [], hash: '', definitions: [] };

/** Imports run one at a time, because each seeds the global `Math.random` so that all workers get equal weights. */
let lastImport: Promise<unknown> = Promise.resolve();

/**
 * Imports plugin files and collects the definitions that they export. This runs their code: pass only files that the user of this
 * process has named, never those of a stored or received recipe.
 *
 * @throws PluginError (`CIRCLET_PLUGIN_LOAD`, `CIRCLET_PLUGIN_DEFINITION`)
 */
export async function loadPlugins(userPaths: readonly string[]): Promise<Plugins> {
  if (userPaths.length === 0) return NO_PLUGINS;
  const files = [...new Set(userPaths.map(resolvePluginFile))];
  const hashes: string[] = [];
  const definitions: Definition[] = [];
  for (const file of files) {
    const importing = lastImport.then(() => importPlugin(file));
    lastImport = importing.catch(() => undefined);
    const { hash, exported } = await importing;
    hashes.push(hash);
    for (const definition of exported) {
      const { defines, name } = definition;
      const other = definitions.find((earlier) => earlier.defines === defines && earlier.name === name);
      if (other !== undefined) {
        throw new PluginDefinitionError(
          `the ${defines} ${name} is defined twice, in ${other.file ?? ''} and in ${file}. Rename one, or pass only one of them.`,
        );
      }
      // Runs compare `hash`, which covers relative imports. A definition's hash covers all imports of local files.
      definitions.push({ ...definition, file, sourceHash: fullSourceHash(file) });
    }
  }
  return { files, hash: hashOf(hashes.sort()), definitions };
}

function resolvePluginFile(userPath: string): string {
  const path = resolve(userPath);
  if (!isFile(path)) {
    throw new PluginLoadError(
      `there is no plugin file at ${path}. --plugin is relative to the working directory, and a recipe's plugins to the recipe file.`,
    );
  }
  const file = realpathSync(path);
  // eslint-disable-next-line no-restricted-properties -- Importing the running script would start its training again, without end.
  const [, script = ''] = process.argv;
  if (isFile(script) && realpathSync(script) === file) {
    throw new PluginLoadError(
      `the plugin ${file} is the running script, and every worker would run it again. Move the definitions into a file of their own.`,
    );
  }
  return file;
}

async function importPlugin(file: string): Promise<{ readonly hash: string; readonly exported: Definition[] }> {
  // The plugin must import this process's copies of `circlet` and tfjs-core.
  shareModulesWith(file);
  let hash: string;
  let exports: object;
  try {
    hash = sourceHash(file);
    using _seeded = seedMathRandom(0);
    // The hash in the URL also makes a long-lived process import the file again after an edit.
    exports = (await import(`${pathToFileURL(file).href}?${PLUGIN_MARK}=${hash}`)) as object;
  } catch (cause) {
    const location =
      locationInPlugin(cause) ?? (isInstance(cause, SyntaxError) ? locateSyntaxError(file) : undefined) ?? file;
    // A PluginError comes from a `define…` call that the file made while it was imported.
    const ErrorClass = isPluginError(cause) ? PluginDefinitionError : PluginLoadError;
    throw new ErrorClass(`the plugin ${location} cannot be loaded: ${reasonOf(cause)}`, { cause });
  }
  const exported = [...new Set(Object.values(exports).flat().filter(isDefinition))];
  if (exported.length > 0) return { hash, exported };
  throw new PluginDefinitionError(
    `the plugin ${file} exports no definition. Export what defineBackbone, defineLoss, defineDataset or defineTransform returns, for example: export default defineLoss({ … }).`,
  );
}

/** The error of a failed `import()` has no position, but Node's syntax check prints one. */
function locateSyntaxError(file: string): string | undefined {
  const stderr = runNode(['--check', file])?.stderr ?? '';
  return stderr.split('\n').find((line) => line.startsWith(`${file}:`));
}

function reasonOf(error: unknown): string {
  const message = messageOf(error).replaceAll(new RegExp(`\\?${PLUGIN_MARK}=\\w+`, 'g'), '');
  const { code } = (error ?? {}) as { code?: string };
  if (code === 'ERR_UNKNOWN_FILE_EXTENSION') return `${message}. Compile it to JavaScript, or name it .mjs.`;
  if (code === 'MODULE_NOT_FOUND') return `${message.split('\n')[0] ?? ''}. Write the plugin as an ES module (.mjs).`;
  return isInstance(error, SyntaxError) ? `SyntaxError: ${message}` : message;
}
