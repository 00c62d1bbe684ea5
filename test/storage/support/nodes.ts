import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { type Place, TEMPORARY } from '../../e2e/support/place.ts';
import { entries, type RunningProgram, start } from '../../e2e/support/program.ts';

const UNSHARE = ['--user', '--map-root-user', '--mount'];

/** Whether this machine lets a process mount a private disk. */
export const hasMountNamespaces: boolean =
  spawnSync('unshare', [...UNSHARE, 'mount', '--bind', '/usr', '/usr']).status === 0;

/** A worker whose `runs` folder is a disk of its own. */
export interface Node extends AsyncDisposable {
  readonly program: RunningProgram;
  /** Where the test sees the node's `runs` folder. */
  readonly disk: string;
}

export function startNode(place: Place, flags: readonly string[]): Node {
  const disk = mkdtempSync(join(place.path, 'disk-'));
  const runs = join(place.path, 'runs');
  mkdirSync(runs, { recursive: true });
  const script = 'mount --bind "$1" "$2" && shift 2 && exec "$@"';
  const command = [process.execPath, entries.worker, 'join', '--threads=1', ...flags];
  const program = start('unshare', [...UNSHARE, 'sh', '-c', script, 'sh', disk, runs, ...command], {
    cwd: place.path,
    env: { TMPDIR: join(place.path, TEMPORARY) },
  });
  return { program, disk, [Symbol.asyncDispose]: () => program[Symbol.asyncDispose]() };
}
