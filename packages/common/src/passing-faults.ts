import { accessSync, existsSync } from 'node:fs';
import { constants } from 'node:os';
import { isStorageOutage } from './errors.ts';

/**
 * These errors of the system describe the request, such as its path or address, so repeating it cannot help. Every other
 * one may pass, because network file systems give more errors than any list has, and than Node has names for.
 */
const LASTING_ERRORS: ReadonlySet<string> = new Set([
  ...['ENOENT', 'ENOTDIR', 'EISDIR', 'ELOOP', 'ENAMETOOLONG', 'EILSEQ', 'EEXIST', 'ENOTEMPTY', 'EXDEV', 'ESPIPE'],
  ...['EACCES', 'EPERM', 'EROFS', 'EFBIG', 'EINVAL', 'ENOTSUP', 'ENOSYS', 'ENOEXEC', 'E2BIG'],
  ...['ENOTFOUND', 'EADDRNOTAVAIL', 'EAFNOSUPPORT', 'EPROTONOSUPPORT'],
]);

const PASSING_CODES = /^CIRCLET_((STORAGE|HUB)_UNAVAILABLE|DATA_DECODER_CRASHED|CHECKPOINT_UNREADABLE)$/;

/** Returns a name such as `ESTALE`, even if Node gives only the number. An error that is not the system's has none. */
export function systemErrorName(error: unknown): string | undefined {
  const { code, errno, syscall } = (error ?? {}) as NodeJS.ErrnoException;
  if (typeof code !== 'string') return undefined;
  if (/^unknown/i.test(code) && errno !== undefined)
    return Object.entries(constants.errno).find(([, number]) => number === -errno)?.[0] ?? `system error ${-errno}`;
  if (syscall !== undefined) return /^E(AI_)?[A-Z\d]+$/.test(code) ? code : undefined;
  // An error from another process or a library may have only its code. ZeroMQ's ENODEV means an unknown host name.
  const isKnown = Object.hasOwn(constants.errno, code) || ['EAI_AGAIN', 'EHOSTDOWN', 'EREMOTEIO'].includes(code);
  return isKnown && code !== 'ENODEV' ? code : undefined;
}

/** Tells whether an error, or one of its causes, says that a disk or a quota is full. */
export function lacksRoom(error: unknown): boolean {
  const { cause } = (error ?? {}) as { cause?: unknown };
  return ['ENOSPC', 'EDQUOT'].includes(systemErrorName(error) ?? '') || (cause !== undefined && lacksRoom(cause));
}

/** Says what helps against the error of a write. */
export function writeRemedy(error: unknown): string {
  if (lacksRoom(error)) return 'the disk or its quota is full: free some space';
  const { code, syscall = '', path = '' } = (error ?? {}) as NodeJS.ErrnoException;
  if (code === 'EPERM' && ['open', 'unlink'].includes(syscall) && existsSync(path))
    return 'the file system protects that file: check its attributes (Mountpoint for S3 needs --allow-overwrite and --allow-delete)';
  const isForbidden = ['EACCES', 'EPERM', 'EROFS'].includes(systemErrorName(error) ?? '');
  return isForbidden ? 'check the folder and its permissions' : 'check the folder and the file system that holds it';
}

/**
 * Tells whether an error, or one of its causes, may be gone at the next attempt. A read of the data waits for that, a
 * job does not start without its lock, and no command exits with `USAGE`.
 */
export function isPassingFault(error: unknown): boolean {
  const { code, cause, isPassing } = (error ?? {}) as { code?: unknown; cause?: unknown; isPassing?: unknown };
  const name = systemErrorName(error);
  if (name !== undefined && !LASTING_ERRORS.has(name)) return true;
  if (isPassing === true || isStorageOutage(error) || PASSING_CODES.test(String(code))) return true;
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
