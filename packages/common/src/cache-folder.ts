import { homedir } from 'node:os';
import { join, resolve } from 'node:path';

/** Returns the cache that all checkouts of Circlet share: `$XDG_CACHE_HOME/circlet`, or else `~/.cache/circlet`. */
export function cacheFolder(environment: NodeJS.ProcessEnv = process.env): string {
  return resolve(environment['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'circlet');
}
