import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { isWindows } from './features.ts';
import { homeFolder } from './files.ts';

export const PYTHON_PROGRAM: string = isWindows ? 'python' : 'python3';
export const PIP_CONFIG_NAME: string = isWindows ? 'pip.ini' : 'pip.conf';

/** Lists the folders in which pip looks for its settings. */
export function pipConfigFolders(env: NodeJS.ProcessEnv): { system: string[]; user: string[] } {
  const below = (...parents: (string | undefined)[]): string[] =>
    parents.flatMap((one) => (one ? join(one, 'pip') : []));
  if (isWindows) return { system: below(env['ProgramData']), user: below(homeFolder(), env['APPDATA']) };
  const home = env['HOME'] || homeFolder();
  const isMac = process.platform === 'darwin';
  const system = isMac
    ? below('/Library/Application Support')
    : [...below(...(env['XDG_CONFIG_DIRS'] || '/etc/xdg').split(delimiter)), '/etc'];
  const macFolder = join(home, 'Library/Application Support/pip');
  const configHome = (!isMac && env['XDG_CONFIG_HOME']) || join(home, '.config');
  return { system, user: [join(home, '.pip'), isMac && existsSync(macFolder) ? macFolder : join(configHome, 'pip')] };
}
