import { createHash } from 'node:crypto';
import type { FileHandle } from 'node:fs/promises';
import { numElements } from '@circlet/common';
import { openToWrite, withRoom } from '@circlet/common/internal/files';
import { isInstance } from '@circlet/common/internal/realms';
import { CheckpointContentError } from './errors.ts';
import { encodeHeader, type TensorSource, type TensorSources } from './safetensors-header.ts';

/** A file's size and checksum are stored to verify it later. */
export interface FileDigest {
  readonly bytes: number;
  readonly sha256: string;
  /** A checkpoint's file that is mostly class weights also has the SHA-256 of its other bytes. */
  readonly networkSha256?: string | undefined;
}

/** A chunk of this size is efficient for the disk, and hashing it blocks the event loop for only about 3 ms. */
const CHUNK_BYTES = 1024 * 1024;
/** A file is flushed whenever this much more has been written. */
const FLUSH_BYTES = 64 * CHUNK_BYTES;

/**
 * Writes tensors to a new safetensors file without copying their values, and flushes it to disk.
 * @throws CheckpointContentError if a tensor's number of values does not match its shape. Tensors in memory are checked
 * before the file is created. Errors of the file system and of streamed tensors pass through.
 */
export async function writeSafetensors(
  path: string,
  tensors: TensorSources,
  metadata: Readonly<Record<string, string>> = {},
): Promise<FileDigest> {
  for (const [name, { shape, values }] of tensors) {
    if (isInstance(values, Float32Array)) assertFitsShape(path, name, shape, values.length);
  }
  const { bytes: header, order } = encodeHeader(path, tensors, metadata);
  return await writeFlushed(path, async function* () {
    yield header;
    for (const name of order) {
      const { shape, values } = tensors.get(name) as TensorSource;
      let written = 0;
      for await (const piece of isInstance(values, Float32Array) ? [values] : values) {
        yield new Uint8Array(piece.buffer, piece.byteOffset, piece.byteLength);
        written += piece.length;
      }
      assertFitsShape(path, name, shape, written);
    }
  });
}

function assertFitsShape(path: string, name: string, shape: readonly number[], numValues: number): void {
  if (numValues === numElements(shape)) return;
  throw new CheckpointContentError(path, `tensor ${name} of shape [${shape.join(', ')}] has ${numValues} values`);
}

/** Writes chunks to a new file, flushes it, and returns its size and checksum. It goes on after room was made for it. */
export async function writeFlushed(
  path: string,
  pieces: () => Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): Promise<FileDigest> {
  const hash = createHash('sha256');
  const bytes = await writeChunks(path, pieces, (chunk) => hash.update(chunk));
  return { bytes, sha256: hash.digest('hex') };
}

/** Works like {@link writeFlushed} without a checksum, and returns the file's size. */
export async function writeChunks(
  path: string,
  pieces: () => Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  onChunk?: (chunk: Uint8Array) => void,
): Promise<number> {
  let bytes = 0;
  await using file = await withRoom(path, () => openToWrite(path, 'wx'));
  // NFS reports a full quota late, and has then dropped any chunk since the last flush. So those are kept, by offset.
  const unflushed = new Map<number, Uint8Array>();
  const persist = (action: () => Promise<void>): Promise<void> => {
    let numAttempts = 0;
    return withRoom(path, async () => {
      if (numAttempts++ > 0) for (const [offset, chunk] of unflushed) await writeFully(file, chunk, offset);
      await action();
    });
  };
  const flush = (): Promise<void> => persist(() => file.sync()).then(() => unflushed.clear());
  for await (const piece of pieces()) {
    for (let start = 0; start < piece.length; start += CHUNK_BYTES) {
      const chunk = piece.subarray(start, start + CHUNK_BYTES);
      onChunk?.(chunk);
      await persist(() => writeFully(file, chunk, bytes));
      unflushed.set(bytes, chunk);
      if ((bytes % FLUSH_BYTES) + chunk.length >= FLUSH_BYTES) await flush();
      bytes += chunk.length;
    }
  }
  await flush();
  return bytes;
}

/** Repeats short writes. They happen when the disk fills up, for example, and the next write then reports the error. */
async function writeFully(file: FileHandle, chunk: Uint8Array, offset: number): Promise<void> {
  for (let written = 0; written < chunk.length;) {
    const { bytesWritten } = await file.write(chunk, written, chunk.length - written, offset + written);
    written += bytesWritten;
  }
}
