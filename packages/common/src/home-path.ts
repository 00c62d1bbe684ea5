import { homedir } from 'node:os';
import { followLatest, withSlashes } from './system/index.ts';

/** Replaces a leading `~` or `~/` with the home folder. Any other text is returned as it is. */
export function expandHome(path: string): string {
  return /^~(?:\/|$)/.test(withSlashes(path)) ? homedir() + path.slice(1) : path;
}

/**
 * Expands `~` in a command-line argument, also after `--flag=` and in a list with commas, where shells leave it. It also
 * follows a `runs/latest` that the file system could not store as a link.
 */
export function expandArgument(argument: string): string {
  const [, flag = '', value = ''] = /^(--[\w-]+=)?(.*)$/s.exec(argument) ?? [];
  const paths = value.split(/(?<=,)(?=~\/)/);
  return flag + paths.map(expandHome).map(followLatest).join('');
}
