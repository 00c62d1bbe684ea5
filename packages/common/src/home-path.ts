import { homedir } from 'node:os';

/** Replaces a leading `~` or `~/` with the home folder. Any other text is returned as it is. */
export function expandHome(path: string): string {
  return path.replace(/^~(?=\/|$)/, () => homedir());
}

/** Expands `~` in a command-line argument, also after `--flag=` and in a list with commas, where shells leave it. */
export function expandHomeInArgument(argument: string): string {
  const [, flag = '', value = ''] = /^(--[\w-]+=)?(.*)$/s.exec(argument) ?? [];
  const paths = value.split(/(?<=,)(?=~\/)/);
  return flag + paths.map(expandHome).join('');
}
