// Wine's own workarounds are here and in .ci/wine.
import { execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { kill, type ProgramOptions, type RunningProgram, start } from '../../e2e/support/program.ts';

/** `.ci/tools` names a prefix that has Wine's programs, and Node and Python for Windows. */
export const PREFIX: string = process.env['CIRCLET_WINE'] ?? '';

const ENVIRONMENT = {
  PATH: `${join(PREFIX, 'debian/usr/lib/wine')}:${process.env['PATH']}`,
  WINEPREFIX: PREFIX,
  WINEDEBUG: '-all',
  // Debian's Wine corrupts its heap if this is set.
  TMPDIR: undefined,
  WINEPATH: 'C:\\Python;C:\\Program Files\\nodejs',
  // Wine decodes file names by the locale.
  LC_ALL: 'C.UTF-8',
};

/** Starts Wine's services, so that they do not count as processes of the first program. Disposing ends all of the prefix. */
export function startWine(): Disposable {
  const run = (program: string, ...args: string[]): void =>
    void execFileSync(program, args, { env: { ...process.env, ...ENVIRONMENT }, stdio: 'ignore' });
  run('wineserver', '--wait');
  run('wineserver', '--persistent=600');
  run('wine', 'cmd', '/c', 'exit');
  return { [Symbol.dispose]: () => run('wineserver', '--kill') };
}

/** Node cannot use a Unix pipe under Wine, so it writes to files, which `tail` follows. */
const THROUGH_FILES = `touch "$0/out" "$0/err"
wine node.exe "$@" </dev/null >>"$0/out" 2>>"$0/err" & node=$!
tail -s 0.1 -c +1 -f --pid=$node "$0/out" &
tail -s 0.1 -c +1 -f --pid=$node "$0/err" >&2 &
wait $node`;

export function windowsNode(args: readonly string[], { cwd, env }: ProgramOptions): RunningProgram {
  const output = mkdtempSync(join(cwd, '../output-'));
  return start('bash', ['-c', THROUGH_FILES, output, ...args], { cwd, env: { ...ENVIRONMENT, ...env } });
}

/** Lists the Windows processes of a program whose command line matches. */
export function windowsProcesses(program: RunningProgram, pattern: RegExp = /^/): number[] {
  const all = program.processes().filter(({ command }) => !/^(?:bash|tail) /.test(command) && /node/.test(command));
  return all.filter(({ command }) => pattern.test(command)).map(({ pid }) => pid);
}

/** A console sends Ctrl-C to all of its processes. Wine turns SIGINT into that event. */
export function pressCtrlC(program: RunningProgram): void {
  for (const pid of windowsProcesses(program)) kill(pid, 'SIGINT');
}

export function windowsPath(path: string): string {
  return `Z:${path.replaceAll('/', '\\')}`;
}
