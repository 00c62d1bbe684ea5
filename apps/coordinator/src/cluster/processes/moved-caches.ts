// With `--hosts`, the launcher offers its cache folders to the hosts. Each host decides, because a path may mean
// nothing there, and the host's own cache may already hold TensorFlow.
import { accessSync, constants, existsSync, readdirSync } from 'node:fs';
import { hostname } from 'node:os';
import { dirname, join } from 'node:path';
import { cacheFolder, messageOf } from '@circlet/common';
import { makeFolder } from '@circlet/common/internal/folders';
import { hasRuntime } from '@circlet/tensorflow/internal';

const OFFER = 'CIRCLET_OFFERED_CACHES';
const HUB_FOLDERS = ['HF_HOME', 'HF_HUB_CACHE', 'HUGGINGFACE_HUB_CACHE'];

/** Returns the variable that carries the launcher's cache folders, if the user has moved any. */
export function offerCaches(environment: NodeJS.ProcessEnv, usesHub: boolean): NodeJS.ProcessEnv {
  const names = ['XDG_CACHE_HOME', ...(usesHub ? HUB_FOLDERS : [])].filter((name) => environment[name]);
  return names.length === 0 ? {} : { [OFFER]: JSON.stringify(names.map((name) => [name, environment[name]])) };
}

/** Sets the variables of the offered folders that this host can use, and returns a note for each of the others. */
export function acceptCaches(environment: NodeJS.ProcessEnv): string[] {
  const offered = JSON.parse(environment[OFFER] ?? '[]') as [name: string, folder: string][];
  environment[OFFER] &&= '[]';
  return offered.flatMap(([name, folder]) => {
    try {
      // The Hub's variables may hold `~` or other variables, which are expanded when they are read.
      if (!/^~|\$/.test(folder) && environment[name] !== folder) {
        if (hasDownloads(name, environment) && !hasDownloads(name, { ...environment, [name]: folder }))
          throw new Error('it lacks what that host has already downloaded');
        if (!existsSync(folder) && !environment[name]) makeFolder(folder);
        accessSync(folder, constants.X_OK);
      }
      environment[name] = folder;
      return [];
    } catch (error) {
      return [
        `${name}=${folder} does not apply on ${hostname()} (${messageOf(error)}), so that host uses its own cache.`,
      ];
    }
  });
}

/** Tells whether the cache that a variable moves holds TensorFlow, or else any of the Hub's models. */
function hasDownloads(name: string, environment: NodeJS.ProcessEnv): boolean {
  if (name === 'XDG_CACHE_HOME') return hasRuntime(cacheFolder(environment));
  const home = environment['HF_HOME'] || join(dirname(cacheFolder(environment)), 'huggingface');
  const hub = environment['HF_HUB_CACHE'] || environment['HUGGINGFACE_HUB_CACHE'] || join(home, 'hub');
  return existsSync(hub) && readdirSync(hub).some((entry) => entry.startsWith('models--'));
}
