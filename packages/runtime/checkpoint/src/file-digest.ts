import { createHash } from 'node:crypto';
import { constants, open } from 'node:fs/promises';
import { CheckpointDamagedError } from './errors.ts';
import { isMissing } from './safetensors-read.ts';
import type { FileDigest } from './safetensors-write.ts';

/** Hashing a chunk of this size blocks the event loop for about 3 ms. */
const CHUNK_BYTES = 2 ** 20;
/**
 * O_DIRECT needs a buffer that is aligned to 512 bytes. Large buffers begin 16 bytes after a page boundary, behind the
 * allocator's header, so this offset aligns them.
 */
const ALIGNMENT_OFFSET = 496;

/**
 * Reads a file, and returns its size and SHA-256.
 *
 * @param fromDisk Bypasses the page cache where that is supported, which is on most Linux file systems.
 * @throws CheckpointDamagedError if the file is missing, and errors of the file system
 */
export async function fileDigest(path: string, fromDisk: boolean, signal?: AbortSignal): Promise<FileDigest> {
  const direct = (constants as { O_DIRECT?: number }).O_DIRECT;
  if (!fromDisk || direct === undefined) return await hashFile(path, constants.O_RDONLY, signal);
  try {
    return await hashFile(path, constants.O_RDONLY | direct, signal);
  } catch (error) {
    // The file system does not support O_DIRECT, or needs another alignment.
    if ((error as NodeJS.ErrnoException).code !== 'EINVAL') throw error;
    return await hashFile(path, constants.O_RDONLY, signal);
  }
}

async function hashFile(path: string, flags: number, signal: AbortSignal | undefined): Promise<FileDigest> {
  await using file = await open(path, flags).catch((error: unknown) => {
    if (isMissing(error)) throw new CheckpointDamagedError(path, 'it is missing', { cause: error });
    throw error;
  });
  const hash = createHash('sha256');
  const newChunk = (): Uint8Array => new Uint8Array(new ArrayBuffer(ALIGNMENT_OFFSET + CHUNK_BYTES), ALIGNMENT_OFFSET);
  let [chunk, next] = [newChunk(), newChunk()];
  let reading = file.read(chunk, 0, CHUNK_BYTES);
  let bytes = 0;
  for (;;) {
    const { bytesRead } = await reading;
    if (bytesRead === 0) return { bytes, sha256: hash.digest('hex') };
    signal?.throwIfAborted();
    // The disk reads the next chunk while this one is hashed.
    reading = file.read(next, 0, CHUNK_BYTES);
    hash.update(chunk.subarray(0, bytesRead));
    bytes += bytesRead;
    [chunk, next] = [next, chunk];
  }
}
