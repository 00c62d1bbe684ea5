import { type FileHandle, open } from 'node:fs/promises';
import { DataKindError } from '../errors.ts';
import { asDataError } from '../formats/folder.ts';

/** This reads a large file through a sliding buffer, so that nearby reads share one system call. */
export interface FileWindow extends AsyncDisposable {
  readonly bytes: number;
  /** Returns bytes that stay valid until the next call. They are fewer than `length` only at the end of the file. */
  read(offset: number, length: number): Buffer | Promise<Buffer>;
}

const WINDOW_BYTES = 2 ** 18;

/** @throws DataMissingError, DataUnreadableError, or DataKindError if the path is not a regular file */
export async function openWindow(path: string): Promise<FileWindow> {
  const file = await open(path, 'r').catch((error: unknown) => {
    throw asDataError(path, error);
  });
  const stats = await file.stat();
  if (!stats.isFile()) {
    await file.close();
    throw new DataKindError(path, 'not a file');
  }
  const { size } = stats;
  let start = 0;
  let window: Buffer = Buffer.alloc(0);
  return {
    bytes: size,
    read(offset, length) {
      const end = Math.min(size, offset + length);
      if (offset >= start && end <= start + window.length) {
        return window.subarray(offset - start, Math.max(0, end - start));
      }
      const bytesLeft = Math.max(0, size - offset);
      const withReadAhead = Math.max(length, WINDOW_BYTES);
      return readAt(file, offset, Math.min(bytesLeft, withReadAhead)).then(
        (read) => {
          start = offset;
          window = read;
          return read.subarray(0, length);
        },
        (error: unknown) => {
          throw asDataError(path, error);
        },
      );
    },
    [Symbol.asyncDispose]: () => file.close(),
  };
}

/** Reads `length` bytes at an offset, or fewer at the end of the file. */
export async function readAt(file: FileHandle, offset: number, length: number): Promise<Buffer> {
  const buffer = Buffer.allocUnsafe(length);
  let filled = 0;
  while (filled < length) {
    const { bytesRead } = await file.read(buffer, filled, length - filled, offset + filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return buffer.subarray(0, filled);
}
