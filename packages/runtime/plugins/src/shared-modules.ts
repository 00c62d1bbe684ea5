import { createRequire, register, type ResolveHook } from 'node:module';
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
  // The hook runs on a thread of its own. It goes there as text, so that bundles need no file for it.
  const settings = JSON.stringify([PLUGIN_MARK, import.meta.url, tf.version_core]);
  const hook = `export const resolve = (${resolveHook.toString()})(...${settings});`;
  register(`data:text/javascript,${encodeURIComponent(hook)}`);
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
 * Creates the import hook. It is sent to another thread as text, so it must not refer to anything outside itself.
 * @param mark The query key in a plugin's URL, as in `loss.ts?circlet-plugin=HASH`. Relative imports inherit it.
 * @param home The URL from which Circlet's own packages are resolved.
 */
function resolveHook(mark: string, home: string, version: string): ResolveHook {
  return async (specifier, context, next) => {
    const { parentURL = home } = context;
    const pluginHash = new URL(parentURL).searchParams.get(mark);
    if (pluginHash === null) return next(specifier, context);
    const resolveFrom = async (parent: string, name = specifier) => next(name, { ...context, parentURL: parent });
    if (/^circlet(?:\/|$)/.test(specifier) || specifier === '@tensorflow/tfjs-core') return resolveFrom(home);
    if (/^@tensorflow\/tfjs-node(?:-gpu)?(?:\/|$)/.test(specifier)) {
      throw new Error(
        `it imports ${specifier}, which would load a second TensorFlow library. Import @tensorflow/tfjs instead; Circlet provides the native backend.`,
      );
    }
    if (specifier === '@tensorflow/tfjs' || specifier === '@tensorflow/tfjs-layers') {
      // The plugin's own installation comes before Circlet's, and the first one found must match tfjs-core's version.
      const fs = process.getBuiltinModule('node:fs');
      let found = 'none is installed';
      for (const parent of [parentURL, home]) {
        const manifest = await resolveFrom(parent, `${specifier}/package.json`).catch(() => null);
        if (manifest === null) continue;
        const installed = (JSON.parse(fs.readFileSync(new URL(manifest.url), 'utf8')) as { version: string }).version;
        if (installed === version) return resolveFrom(parent);
        found = `version ${installed} is installed`;
        break;
      }
      throw new Error(
        `it needs ${specifier} in version ${version}, to share Circlet's tfjs-core, but ${found}. Run: npm install ${specifier}@${version}`,
      );
    }
    const resolved = await resolveFrom(parentURL);
    const isLocalFile = /^(?:\.{0,2}\/|file:)/.test(specifier);
    if (!isLocalFile) return resolved;
    const url = new URL(resolved.url);
    url.searchParams.set(mark, pluginHash);
    return { ...resolved, url: url.href };
  };
}
