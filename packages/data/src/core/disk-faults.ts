// A disk or network file system that fails says nothing about the file that was being read. So every reader lets such
// a fault pass, instead of calling the file corrupt or missing, and `retryRead` repeats the read.
import { statSync } from 'node:fs';
import { isPassingFault } from '@circlet/common/internal';
import { lacksRoom, systemErrorName } from '@circlet/common/internal/files';
import { isInstance } from '@circlet/common/internal/realms';
import { DataCacheError, DataStorageError, DiskFaultError } from '../errors.ts';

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

/** A plugin that downloads its images meets these errors of the resolver, of Node's streams and of `fetch`. */
const NETWORK_CODE =
  /^(?:ENOTFOUND|ERR_(?:STREAM_PREMATURE_CLOSE|SOCKET_CONNECTION_TIMEOUT)|UND_ERR_(?:SOCKET|\w+_TIMEOUT))$/;

export const NO_ANSWER = 'the disk does not answer';

/** Returns the disk's fault among an error and its causes, or null. `path` stands in if the error names no file. */
export function diskFaultOf(error: unknown, path = ''): DiskFault | null {
  // Object storage has retried by itself, and the cache is not the data's disk.
  if (!isInstance(error, Error) || error instanceof DataStorageError || error instanceof DataCacheError) return null;
  if (error instanceof DiskFaultError) return error;
  if (error instanceof FailedRead) return error.fault;
  const { code = '', path: namedPath = path, cause } = error as NodeJS.ErrnoException;
  const isOfNetwork = NETWORK_CODE.test(code) || error.name === 'TimeoutError';
  if (!isOfNetwork && systemErrorName(error) === undefined) return diskFaultOf(cause, namedPath);
  // Only a write lacks room, so that error is not about the data.
  const isFault = isOfNetwork || (isPassingFault(error) && !lacksRoom(error));
  return isFault ? { path: namedPath, reason: describeSystemError(error) } : null;
}

/** Returns the system's message without the call and the path, or the error's name if Node has no message for it. */
export function describeSystemError(error: NodeJS.ErrnoException): string {
  const { code = '', message } = error;
  const name = systemErrorName(error) ?? code;
  return name === code ? message.replace(/, \w+(?: '.*')?$/s, '') || code : name;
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
