// The loader prefers LD_PRELOAD and LD_LIBRARY_PATH to the CUDA libraries that are installed beside TensorFlow. An environment
// module or a Python environment often sets those variables.
import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { basename, isAbsolute, join } from 'node:path';
import { compareVersions } from './install/platform.ts';
import { tryOr } from './try-or.ts';

/** A file that takes the place of an installed library, and the entry of a variable that has brought it. */
interface Replacement {
  readonly name: string;
  readonly variable: string;
  readonly entry: string;
}

/** @param directory - The folder of TensorFlow's libraries. */
function replacements(directory: string, { LD_PRELOAD = '', LD_LIBRARY_PATH = '' }: NodeJS.ProcessEnv): Replacement[] {
  const pathsIn = (folder: string): string[] => tryOr(() => readdirSync(folder).map((name) => join(folder, name)), []);
  const installed = pathsIn(join(directory, '../nvidia')).flatMap((folder) => pathsIn(join(folder, 'lib')));
  return installed
    .filter((path) => /\.so\.\d+$/.test(path))
    .flatMap((path) => {
      const name = basename(path);
      const preloaded = LD_PRELOAD.split(/[: ]/).find((file) => basename(file).split('.')[0] === name.split('.')[0]);
      if (preloaded !== undefined) return { name, variable: 'LD_PRELOAD', entry: preloaded };
      const folder = LD_LIBRARY_PATH.split(':').find((entry) => entry !== '' && existsSync(join(entry, name)));
      const isOther = folder !== undefined && realpathSync(join(folder, name)) !== realpathSync(path);
      return isOther ? { name, variable: 'LD_LIBRARY_PATH', entry: folder } : [];
    });
}

/** Returns the file that TensorFlow would load for an installed library, such as `nccl/lib/libnccl.so.2`. */
export function libraryPath(directory: string, library: string, { LD_LIBRARY_PATH = '' }: NodeJS.ProcessEnv): string {
  const replacing = LD_LIBRARY_PATH.split(':').map((folder) => join(folder, basename(library)));
  return replacing.find((path) => isAbsolute(path) && existsSync(path)) ?? join(directory, '../nvidia', library);
}

/** Returns why TensorFlow would refuse the cuDNN of this version that a variable has brought, or null. */
export function cudnnProblem(
  version: string,
  tensorflow: { readonly version: string; readonly directory: string },
  environment: NodeJS.ProcessEnv,
): string | null {
  // TensorFlow's wheels are compiled with this minor version of cuDNN 9, and refuse any earlier one.
  const minMinor = compareVersions(tensorflow.version, '2.22') < 0 ? 3 : 10;
  if (Number(version.split('.')[1]) >= minMinor) return null;
  const cudnn = replacements(tensorflow.directory, environment).find(({ name }) => name === 'libcudnn.so.9');
  if (cudnn === undefined) return null;
  return (
    `${cudnn.variable} replaces the installed cuDNN with cuDNN ${version}, but TensorFlow needs 9.${minMinor} or later. ` +
    `Remove ${cudnn.entry} from ${cudnn.variable}, or unload the module that has added it.`
  );
}

/** Names the installed libraries that the environment replaces, or returns null if there are none. */
export function replacedLibrariesNote(directory: string, environment: NodeJS.ProcessEnv): string | null {
  const all = replacements(directory, environment);
  if (all.length === 0) return null;
  const entries = new Set(all.map(({ entry, variable }) => `${entry} from ${variable}`));
  return `the environment replaces the installed ${all.map(({ name }) => name).join(', ')}; if a step fails, remove ${[...entries].join(' and ')}`;
}
