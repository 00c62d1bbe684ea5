import { closeSync, ftruncateSync, openSync, readFileSync, writeSync } from 'node:fs';
import { constants } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import koffi from 'koffi';
import { InstallError } from '../errors.ts';

// These constants of sys/file.h are the same on Linux and macOS.
const LOCK_EX = 2;
const LOCK_NB = 4;
const POLL_MS = 200;

/**
 * Runs `body` under an exclusive file lock (flock). The kernel releases the lock however its holder ends, so it never
 * goes stale. The file itself stays, and contains the last holder's process id.
 *
 * @param onWait - Called once with the holder's process id if another process has the lock.
 * @param signal - Aborts the wait.
 */
export async function withLock<T>(
  path: string,
  onWait: (holderPid: string) => void,
  body: () => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  const flock = koffi.load(null).func('flock', 'int', ['int', 'int']);
  const file = openSync(path, 'a+');
  try {
    for (let hasReportedWait = false; flock(file, LOCK_EX | LOCK_NB) !== 0;) {
      if (koffi.errno() !== constants.errno.EWOULDBLOCK) {
        throw new InstallError(
          `${path} cannot be locked (errno ${koffi.errno()})`,
          'name a cache folder on a local disk with XDG_CACHE_HOME',
        );
      }
      if (!hasReportedWait) {
        hasReportedWait = true;
        onWait(readFileSync(path, 'utf8'));
      }
      await sleep(POLL_MS, undefined, signal === undefined ? {} : { signal });
    }
    ftruncateSync(file);
    writeSync(file, String(process.pid));
    return await body();
  } finally {
    closeSync(file);
  }
}
