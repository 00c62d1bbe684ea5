import { type FileHandle, open } from 'node:fs/promises';
import { DataKindError } from '../errors.ts';
import { asDataError } from '../formats/folder.ts';
import { retryRead } from './retry-read.ts';

/** This reads a large file through a sliding buffer, so that nearby reads share one system call. */
export interface FileWindow extends AsyncDisposable {
  readonly bytes: number;
  /** Returns bytes that stay valid until the next call. They are fewer than `length` only at the end of the file. */
  read(offset: number, length: number): Buffer | Promise<Buffer>;
}

const WINDOW_BYTES = 2 ** 18;

/** Opens a file whose reads are retried. @throws DataMissingError, DataUnreadableError, DataKindError if it is no regular file */
export async function openWindow(path: string): Promise<FileWindow> {
  let file: FileHandle | undefined;
  const withFile = <T>(read: (handle: FileHandle) => Promise<T>): Promise<T> =>
    retryRead(path, async () => {
      file ??= await open(path, 'r');
      return await read(file).catch((error: unknown) => {
        // A network file system may have forgotten the handle, so the next attempt opens another.
        file?.close().catch(() => undefined);
        file = undefined;
        throw error;
      });
    }).catch((error: unknown) => {
      // Closing this handle would wait for the read that has stalled.
      file = undefined;
      throw asDataError(path, error);
    });
  const close = async (): Promise<void> => await file?.close().catch(() => undefined);
  const stats = await withFile((handle) => handle.stat());
  if (!stats.isFile()) {
    await close();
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
      return withFile((handle) => readAt(handle, offset, Math.min(bytesLeft, withReadAhead))).then((read) => {
        start = offset;
        window = read;
        return read.subarray(0, length);
      });
    },
    [Symbol.asyncDispose]: close,
  };
}

/** Yields a file's contents in order, in buffers that stay valid. @throws as {@link openWindow} */
export async function* fileChunks(path: string, chunkBytes: number = 2 ** 20): AsyncGenerator<Buffer> {
  await using file = await openWindow(path);
  for (let offset = 0; offset < file.bytes; offset += chunkBytes) yield await file.read(offset, chunkBytes);
}

/** Reads `length` bytes at an offset, or fewer at the end of the file. */
async function readAt(file: FileHandle, offset: number, length: number): Promise<Buffer> {
  const buffer = Buffer.allocUnsafe(length);
  let filled = 0;
  while (filled < length) {
    const { bytesRead } = await file.read(buffer, filled, length - filled, offset + filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return buffer.subarray(0, filled);
}
