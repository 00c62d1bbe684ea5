import { spawn, spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { childEnvironment } from '@circlet/common/internal';
import { OWN_DISK } from './fill-disk.ts';

const NAMESPACE = ['--user', '--map-root-user', '--mount'];
const MOUNT = 'mount -t tmpfs tmpfs "$1" && shift && exec "$@"';

/** Returns whether this user may mount a tmpfs in a private mount namespace. */
export function canMount(): boolean {
  const tried = spawnSync('unshare', [...NAMESPACE, 'mount', '-t', 'tmpfs', 'tmpfs', '/tmp'], { stdio: 'ignore' });
  return tried.status === 0;
}

/**
 * Runs this program again with the given arguments, in a private mount namespace with a tmpfs at `folder/disk`, so that
 * a full disk can be simulated. Returns its exit code.
 */
export async function againWithOwnDisk(folder: string, args: readonly string[]): Promise<number> {
  const disk = join(folder, 'disk');
  mkdirSync(disk, { recursive: true });
  const inside = [process.execPath, ...process.execArgv, ...args];
  const child = spawn('unshare', [...NAMESPACE, 'sh', '-c', MOUNT, 'sh', disk, ...inside], {
    stdio: 'inherit',
    env: { ...childEnvironment(), [OWN_DISK]: disk },
  });
  // A terminal sends Ctrl-C to both processes, so only SIGTERM is forwarded.
  const forward = (signal: NodeJS.Signals): void => void child.kill(signal);
  process.on('SIGTERM', forward).on('SIGINT', () => undefined);
  return await new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code) => resolve(code ?? 1));
  });
}
