import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { cacheFolder, commandLine, replaceFileSync } from '@circlet/common';
import { RuntimeMissingError } from '../errors.ts';

/** The TensorFlow release whose libraries are installed. */
export const TENSORFLOW_VERSION = '2.22.1';

export type Flavour = 'cpu' | 'gpu';

/** What the user chose with `circlet install`: a folder of libraries, or the build to download. */
export type Choice = { readonly directory: string } | { readonly flavour: Flavour };

/** Returns the folder in which a build is installed. The wheels' layout is kept below it. */
export function installDirectory(flavour: Flavour, cache: string = cacheFolder()): string {
  return join(cache, 'tensorflow', `${TENSORFLOW_VERSION}-${flavour}-${process.platform}-${process.arch}`);
}

/** The folder with the shared libraries inside an installation. */
export function libraryDirectory(installation: string): string {
  return join(installation, 'tensorflow');
}

/** This file is written last, so an installation without it is incomplete. */
export const COMPLETE_MARK = 'circlet-complete';

export function isInstalled(installation: string): boolean {
  return existsSync(join(installation, COMPLETE_MARK)) && hasLibraries(libraryDirectory(installation));
}

/** The wheel for Windows has all of TensorFlow in this one library. */
export const WINDOWS_LIBRARY = 'python/_pywrap_tensorflow_common.dll';

export function hasLibraries(directory: string): boolean {
  if (existsSync(join(directory, WINDOWS_LIBRARY))) return true;
  const files = existsSync(directory) ? readdirSync(directory) : [];
  return ['libtensorflow_cc.', 'libtensorflow_framework.'].every((stem) => files.some((file) => file.startsWith(stem)));
}

export interface RuntimeLocation {
  /** The folder with `libtensorflow_cc` and `libtensorflow_framework`. */
  readonly directory: string;
  /** `named` by CIRCLET_TENSORFLOW_DIR, `chosen` with `circlet install`, or downloaded and `installed` in the cache. */
  readonly source: 'named' | 'chosen' | 'installed';
}

/**
 * Finds TensorFlow's libraries. It tries CIRCLET_TENSORFLOW_DIR, then the choice of `circlet install`, then the GPU
 * build and the CPU build in the cache.
 *
 * @param options - `forCpu` means that no GPU will be used. The CPU build is preferred then, and either build will do.
 * @throws RuntimeMissingError when there are none, or the named or chosen folder has no libraries
 */
export function locateRuntime(
  cache: string = cacheFolder(),
  { forCpu = false }: { readonly forCpu?: boolean } = {},
): RuntimeLocation {
  const named = process.env['CIRCLET_TENSORFLOW_DIR'];
  if (named !== undefined && named !== '') {
    const remedy = 'correct the variable, or leave it out to use the downloaded ones';
    return { directory: assertHasLibraries(named, 'CIRCLET_TENSORFLOW_DIR', remedy), source: 'named' };
  }
  const choice = readChoice(cache);
  if (choice !== null && 'directory' in choice) {
    const remedy = `choose another with --dir, or go back to the downloaded ones: '${commandLine('install')} --download'`;
    return { directory: assertHasLibraries(choice.directory, 'circlet install --dir', remedy), source: 'chosen' };
  }
  const chosenOrGpuFirst: readonly Flavour[] = choice === null ? ['gpu', 'cpu'] : [choice.flavour];
  const flavours: readonly Flavour[] = forCpu ? ['cpu', 'gpu'] : chosenOrGpuFirst;
  const installation = flavours.map((flavour) => installDirectory(flavour, cache)).find(isInstalled);
  if (installation === undefined) {
    throw new RuntimeMissingError(`TensorFlow ${TENSORFLOW_VERSION} is not installed in ${cache}`);
  }
  return { directory: libraryDirectory(installation), source: 'installed' };
}

/** Whether a cache holds a build of TensorFlow, or the user's choice of one. */
export function hasRuntime(cache: string): boolean {
  const builds = [installDirectory('cpu', cache), installDirectory('gpu', cache)];
  return builds.some(isInstalled) || existsSync(choiceFile(cache));
}

/** Whether a folder of libraries is the CPU build that `circlet install` downloads. */
export function isCpuBuild(directory: string, cache: string = cacheFolder()): boolean {
  return resolve(directory) === resolve(libraryDirectory(installDirectory('cpu', cache)));
}

/** Returns the stored choice, or null if the build that fits the machine is to be downloaded. */
export function readChoice(cache: string = cacheFolder()): Choice | null {
  const file = choiceFile(cache);
  if (!existsSync(file)) return null;
  const text = readFileSync(file, 'utf8').trim();
  return text === 'cpu' || text === 'gpu' ? { flavour: text } : { directory: text };
}

/** Stores a choice, or removes it for null. @throws RuntimeMissingError when the chosen folder has no libraries */
export function writeChoice(choice: Choice | null, cache: string = cacheFolder()): void {
  const file = choiceFile(cache);
  if (choice === null) {
    rmSync(file, { force: true });
    return;
  }
  const text =
    'flavour' in choice
      ? choice.flavour
      : assertHasLibraries(resolve(choice.directory), 'the option', 'name a folder that has it');
  mkdirSync(dirname(file), { recursive: true });
  replaceFileSync(file, (partial) => writeFileSync(partial, `${text}\n`));
}

/** The file holds one line: `cpu`, `gpu`, or the absolute path of a folder. */
function choiceFile(cache: string): string {
  return join(cache, 'tensorflow', `selected-${process.platform}-${process.arch}`);
}

function assertHasLibraries(directory: string, namedBy: string, remedy: string): string {
  if (!hasLibraries(directory)) {
    throw new RuntimeMissingError(`${namedBy} names ${directory}, where there is no libtensorflow_cc`, remedy);
  }
  return directory;
}
