import { join } from 'node:path';
import { cacheFolder } from '@circlet/common';

/** Returns the default cache folder: `$XDG_CACHE_HOME/circlet/data`, or `~/.cache/circlet/data`. */
export function defaultCacheDir(): string {
  return join(cacheFolder(), 'data');
}
