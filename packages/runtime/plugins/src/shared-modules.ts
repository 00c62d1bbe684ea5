import Module, { createRequire, type ResolveHookSync } from 'node:module';
import { PLUGIN_MARK } from './definition.ts';
import { loadModelsFromDisk, type TfjsIo } from './saved-models.ts';

const CORE = '@tensorflow/tfjs-core';
/** This backend holds the tensors that a plugin makes outside a training step, such as the weights of a layers model. */
const CPU_BACKEND = '@tensorflow/tfjs-backend-cpu';

const circletRequire = createRequire(import.meta.url);
let isHookRegistered = false;

/**
 * Prepares this process for importing a plugin. Wherever the file lies, it gets this installation's `circlet` and tfjs-core, because a
 * process can have only one tfjs engine. Other modules of the process resolve their imports as before.
 */
export function shareModulesWith(file: string): void {
  const tf = circletRequire(CORE) as {
    version_core: string;
    io: TfjsIo;
    findBackend(name: string): { firstUse: boolean };
  };
  for (const name of [CORE, CPU_BACKEND]) shareRequireCache(file, name, tf.version_core);
  if (isHookRegistered) return;
  isHookRegistered = true;
  circletRequire(CPU_BACKEND);
  // On its first use, that backend would advise installing tfjs-node.
  tf.findBackend('cpu').firstUse = false;
  loadModelsFromDisk(tf.io); // This registers a handler with which `tf.loadLayersModel` can read local files.
  // Bun has no such hooks.
  Module.registerHooks?.({ resolve: resolveHook(tf.version_core) });
}

/**
 * Makes `require(name)` return one module to both Circlet and a plugin that has installed the same version. The
 * plugin's own tfjs-layers would otherwise load a second copy.
 */
function shareRequireCache(pluginFile: string, name: string, version: string): void {
  const pluginRequire = createRequire(pluginFile);
  try {
    if ((pluginRequire(`${name}/package.json`) as { version: string }).version !== version) return;
  } catch {
    return;
  }
  const [circletPath, pluginPath] = [circletRequire.resolve(name), pluginRequire.resolve(name)];
  // Circlet adopts the plugin's copy if only that one is loaded. Otherwise it loads its own, for the plugin to adopt.
  circletRequire.cache[circletPath] ??= circletRequire.cache[pluginPath];
  circletRequire(name);
  circletRequire.cache[pluginPath] ??= circletRequire.cache[circletPath];
}

/**
 * Creates the import hook for tfjs-core's version. It knows a plugin by the mark in its URL, as in
 * `loss.ts?circlet-plugin=HASH`, which relative imports inherit.
 */
function resolveHook(version: string): ResolveHookSync {
  const home = import.meta.url;
  return (specifier, context, next) => {
    const { parentURL = home } = context;
    const pluginHash = new URL(parentURL).searchParams.get(PLUGIN_MARK);
    if (pluginHash === null) return next(specifier, context);
    const resolveFrom = (parent: string) => next(specifier, { ...context, parentURL: parent });
    if (/^circlet(?:\/|$)/.test(specifier) || specifier === CORE) return resolveFrom(home);
    if (/^@tensorflow\/tfjs-node(?:-gpu)?(?:\/|$)/.test(specifier)) {
      throw new Error(
        `it imports ${specifier}, which would load a second TensorFlow library. Import @tensorflow/tfjs instead; Circlet provides the native backend.`,
      );
    }
    if (specifier === '@tensorflow/tfjs' || specifier === '@tensorflow/tfjs-layers') {
      // The plugin's own installation comes before Circlet's, and the first one found must match tfjs-core's version.
      let found = 'none is installed';
      for (const parent of [parentURL, home]) {
        let installed: string;
        try {
          installed = (createRequire(parent)(`${specifier}/package.json`) as { version: string }).version;
        } catch {
          continue;
        }
        if (installed === version) return resolveFrom(parent);
        found = `version ${installed} is installed`;
        break;
      }
      throw new Error(
        `it needs ${specifier} in version ${version}, to share Circlet's tfjs-core, but ${found}. Run: npm install ${specifier}@${version}`,
      );
    }
    const resolved = resolveFrom(parentURL);
    const isLocalFile = /^(?:\.{0,2}\/|file:)/.test(specifier);
    if (!isLocalFile) return resolved;
    const url = new URL(resolved.url);
    url.searchParams.set(PLUGIN_MARK, pluginHash);
    return { ...resolved, url: url.href };
  };
}
