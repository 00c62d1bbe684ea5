// A disk or network file system that fails says nothing about the file that was being read. So every reader lets such
// a fault pass, instead of calling the file corrupt or missing, and `retryRead` repeats the read.
import { statSync } from 'node:fs';
import { constants } from 'node:os';
import { DataCacheError, DataStorageError, DiskFaultError } from '../errors.ts';

/** These errors describe a path, or a disk that cannot be written. Every other system error is a fault of the disk. */
const PATH_CODES: ReadonlySet<string> = new Set([
  ...['ENOENT', 'ENOTDIR', 'EISDIR', 'ELOOP', 'ENAMETOOLONG', 'EACCES', 'EPERM', 'EINVAL', 'EILSEQ', 'ESPIPE'],
  ...['EEXIST', 'ENOSPC', 'EDQUOT', 'EROFS'],
]);

/** A read that has failed or stalled. */
export interface DiskFault {
  readonly path: string;
  /** This is the system's error, such as `EIO: i/o error`, or {@link NO_ANSWER}. */
  readonly reason: string;
  /** Whether the file has vanished since it was listed, because it was deleted or its disk was unmounted. */
  readonly isMissing?: boolean | undefined;
}

/** Marks an error as the disk's fault, where the system's error alone does not show that. */
export class FailedRead extends Error {
  readonly fault: DiskFault;

  constructor(fault: DiskFault) {
    super(fault.reason);
    this.fault = fault;
  }
}

/** These are the codes of Node's errors of the network that name no system call, and of the errors of `fetch`. */
const NETWORK_CODE =
  /^(?:EAI_AGAIN|ERR_(?:STREAM_PREMATURE_CLOSE|SOCKET_CONNECTION_TIMEOUT)|UND_ERR_(?:SOCKET|\w+_TIMEOUT))$/;

export const NO_ANSWER = 'the disk does not answer';

/** Returns the disk's fault among an error and its causes, or null. `path` stands in if the error names no file. */
export function diskFaultOf(error: unknown, path = ''): DiskFault | null {
  // Object storage has retried by itself, and the cache is not the data's disk.
  if (!(error instanceof Error) || error instanceof DataStorageError || error instanceof DataCacheError) return null;
  if (error instanceof DiskFaultError) return error;
  if (error instanceof FailedRead) return error.fault;
  const { code = '', syscall, path: namedPath = path, cause } = error as NodeJS.ErrnoException;
  const isSystemError = syscall !== undefined || code in constants.errno || NETWORK_CODE.test(code);
  if (!isSystemError && error.name !== 'TimeoutError') return diskFaultOf(cause, namedPath);
  return PATH_CODES.has(code) ? null : { path: namedPath, reason: describeSystemError(error) };
}

/** Node has no name for some errors of network file systems, such as ESTALE, and gives only their number. */
export function describeSystemError({ code = '', errno = 0, message }: NodeJS.ErrnoException): string {
  const name = /^E[A-Z]+$/.test(code) ? undefined : Object.entries(constants.errno).find(([, n]) => n === -errno)?.[0];
  return name ?? (message.replace(/, \w+(?: '.*')?$/s, '') || code);
}

/** Rethrows a fault of the disk or of object storage. Call it wherever an error would be blamed on a file, or ignored. */
export function throwIfStorageFault(error: unknown): void {
  if (error instanceof DataStorageError || diskFaultOf(error) !== null) throw error;
}

/** Returns what `read` does, or `fallback` if that throws for another reason than a fault of the disk. */
export function readOr<T, Fallback>(read: () => T, fallback: Fallback): T | Fallback {
  try {
    return read();
  } catch (error) {
    throwIfStorageFault(error);
    return fallback;
  }
}

/** Works like `existsSync`, but throws a fault of the disk. */
export function pathExists(path: string | Buffer): boolean {
  return readOr(() => statSync(path, { throwIfNoEntry: false }), undefined) !== undefined;
}
