import { accessSync } from 'node:fs';
import { isStorageOutage } from './errors.ts';

/** Node 20 has no name for EDQUOT, and gives only its number on Linux or macOS. */
const QUOTA_ERRNOS: readonly unknown[] = [-122, -69];

/** Tells whether an error, or one of its causes, says that a disk or a quota is full. */
export function lacksRoom(error: unknown): boolean {
  const { code, errno, cause } = (error ?? {}) as { code?: unknown; errno?: unknown; cause?: unknown };
  if (code === 'ENOSPC' || code === 'EDQUOT' || QUOTA_ERRNOS.includes(errno)) return true;
  return cause !== undefined && lacksRoom(cause);
}

/** Matches the system's and Circlet's codes for a timeout, a broken connection, a busy port or an I/O error. */
const PASSING_FAULTS =
  /^E(IO|REMOTEIO|STALE|NOMEM|[MN]FILE|AGAIN|TIMEDOUT|NOTCONN|CONN[A-Z]+|(HOST|NET)(DOWN|UNREACH)|AI_AGAIN|ADDRINUSE)$|^CIRCLET_((STORAGE|HUB)_UNAVAILABLE|DATA_DECODER_CRASHED|CHECKPOINT_UNREADABLE)$/;

/** Tells whether an error, or one of its causes, may be gone when the same command runs again. Such an error never exits with `USAGE`. */
export function isPassingFault(error: unknown): boolean {
  const { code, cause, isPassing } = (error ?? {}) as { code?: unknown; cause?: unknown; isPassing?: unknown };
  if (isPassing === true || isStorageOutage(error) || lacksRoom(error) || PASSING_FAULTS.test(String(code)))
    return true;
  return cause !== undefined && isPassingFault(cause);
}

/** Works like `existsSync`, but does not take a failing disk for a missing file. @throws the disk's error */
export function pathExists(path: string): boolean {
  try {
    accessSync(path);
    return true;
  } catch (error) {
    if (isPassingFault(error)) throw error;
    return false;
  }
}
