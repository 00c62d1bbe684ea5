import { spawn, spawnSync } from 'node:child_process';
import { accessSync, constants, mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../../e2e/support/deadline.ts';
import type { Place } from '../../e2e/support/place.ts';

/** Debian's python3-fusepy is installed for this Python. */
const PYTHON = '/usr/bin/python3';

function mayUseFuse(): boolean {
  try {
    accessSync('/dev/fuse', constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

export const canMount: boolean =
  mayUseFuse() &&
  spawnSync('sh', ['-c', `which rclone bindfs fusermount3 && ${PYTHON} -c 'import fusepy'`]).status === 0;

/** rclone and bindfs are the real programs. The others are classes of `stand-in-mount.py`. */
export type MountKind = 'rclone' | 'bindfs' | 'Slow' | 'Gcsfuse' | 'Mountpoint' | 'WriteOnce';

/** Mounts the place's folder `store` at `disk`. Disposing kills the mount's program, and removes the mount. */
export async function mount(place: Place, kind: MountKind, flags: readonly string[] = []): Promise<Disposable> {
  const [store, disk] = [join(place.path, 'store'), join(place.path, 'disk')];
  for (const folder of [store, disk]) mkdirSync(folder, { recursive: true });
  const commands: Partial<Record<MountKind, string[]>> = {
    rclone: ['rclone', '--config=/dev/null', `--cache-dir=${place.path}/tmp`, 'mount'],
    bindfs: ['bindfs', '-f'],
  };
  const [program = '', ...args] = commands[kind] ?? [PYTHON, join(import.meta.dirname, 'stand-in-mount.py'), kind];
  const daemon = spawn(program, [...args, ...flags, store, disk], { stdio: 'ignore' });
  await until(`the mount of ${kind}`, () => statSync(disk).dev !== statSync(store).dev, Boolean);
  return {
    [Symbol.dispose]() {
      daemon.kill('SIGKILL');
      spawnSync('fusermount3', ['-uz', disk]);
    },
  };
}
