import Module, { createRequire, type ResolveFnOutput, type ResolveHook } from 'node:module';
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
  const settings = [PLUGIN_MARK, import.meta.url, tf.version_core] as const;
  const { registerHooks } = Module as { registerHooks?: (hooks: { resolve: ResolveHook }) => void };
  if (registerHooks !== undefined) return registerHooks({ resolve: resolveHook(...settings) });
  // Before Node 22.15, a hook runs on a thread of its own. It goes there as text, so that bundles need no file for it.
  const hook = `export const resolve = (${resolveHook.toString()})(...${JSON.stringify(settings)});`;
  Module.register(`data:text/javascript,${encodeURIComponent(hook)}`);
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
 * Creates the import hook. It may be sent to another thread as text, so it must not refer to anything outside itself. Only there is it asynchronous.
 * @param mark The query key in a plugin's URL, as in `loss.ts?circlet-plugin=HASH`. Relative imports inherit it.
 * @param home The URL from which Circlet's own packages are resolved.
 */
function resolveHook(mark: string, home: string, version: string): ResolveHook {
  return (specifier, context, next) => {
    const { parentURL = home } = context;
    const pluginHash = new URL(parentURL).searchParams.get(mark);
    if (pluginHash === null) return next(specifier, context);
    const resolveFrom = (parent: string) => next(specifier, { ...context, parentURL: parent });
    if (/^circlet(?:\/|$)/.test(specifier) || specifier === '@tensorflow/tfjs-core') return resolveFrom(home);
    if (/^@tensorflow\/tfjs-node(?:-gpu)?(?:\/|$)/.test(specifier)) {
      throw new Error(
        `it imports ${specifier}, which would load a second TensorFlow library. Import @tensorflow/tfjs instead; Circlet provides the native backend.`,
      );
    }
    if (specifier === '@tensorflow/tfjs' || specifier === '@tensorflow/tfjs-layers') {
      // The plugin's own installation comes before Circlet's, and the first one found must match tfjs-core's version.
      const { createRequire } = process.getBuiltinModule('node:module');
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
    const marked = (module: ResolveFnOutput): ResolveFnOutput => {
      const url = new URL(module.url);
      url.searchParams.set(mark, pluginHash);
      return { ...module, url: url.href };
    };
    return 'then' in resolved ? resolved.then(marked) : marked(resolved);
  };
}
