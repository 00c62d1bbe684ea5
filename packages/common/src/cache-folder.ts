import { join, resolve } from 'node:path';
import { homeFolder } from './system/index.ts';

/** Returns the cache that all checkouts of Circlet share: `$XDG_CACHE_HOME/circlet`, or else `~/.cache/circlet`. */
export function cacheFolder(environment: NodeJS.ProcessEnv = process.env): string {
  return resolve(environment['XDG_CACHE_HOME'] || join(homeFolder(), '.cache'), 'circlet');
}
