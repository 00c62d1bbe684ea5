import { spawn, spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { OWN_DISK } from './fill-disk.ts';

const NAMESPACE = ['--user', '--map-root-user', '--mount'];
const MOUNT = 'mount -t tmpfs tmpfs "$1" && shift && exec "$@"';

/** Whether a program may have a file system of its own here. */
export function canMount(): boolean {
  const tried = spawnSync('unshare', [...NAMESPACE, 'mount', '-t', 'tmpfs', 'tmpfs', '/tmp'], { stdio: 'ignore' });
  return tried.status === 0;
}

/**
 * Runs this program again with the same words, in a mount namespace of its own in which `folder/disk` is a file system, and
 * tells it so. Returns its exit code.
 */
export async function againWithOwnDisk(folder: string, words: readonly string[]): Promise<number> {
  const disk = join(folder, 'disk');
  mkdirSync(disk, { recursive: true });
  const inside = [process.execPath, ...process.execArgv, ...words];
  const child = spawn('unshare', [...NAMESPACE, 'sh', '-c', MOUNT, 'sh', disk, ...inside], {
    stdio: 'inherit',
    env: { ...process.env, [OWN_DISK]: disk },
  });
  // In a terminal both get Ctrl-C; from elsewhere only this one.
  const pass = (signal: NodeJS.Signals): void => void child.kill(signal);
  process.on('SIGTERM', pass).on('SIGINT', () => undefined);
  return await new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code) => resolve(code ?? 1));
  });
}
