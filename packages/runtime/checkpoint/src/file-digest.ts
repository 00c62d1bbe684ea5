import { constants, open } from 'node:fs/promises';
import { CheckpointDamagedError } from './errors.ts';
import { isMissing } from './safetensors-read.ts';
import type { FileDigest } from './safetensors-write.ts';
import { type Block, startSha256 } from './sha256.ts';

/** Hashing a chunk of this size blocks the event loop for about 3 ms. */
const CHUNK_BYTES = 2 ** 20;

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
  using hash = await startSha256((await file.stat()).size);
  let chunk = alignedChunk();
  let hashing = Promise.resolve(alignedChunk());
  let bytes = 0;
  for (;;) {
    // The disk reads this chunk while the previous one is hashed.
    const [{ bytesRead }, hashed] = await Promise.all([file.read(chunk, 0, CHUNK_BYTES), hashing]);
    if (bytesRead === 0) return { bytes, sha256: await hash.digest() };
    signal?.throwIfAborted();
    hashing = hash.update(chunk.subarray(0, bytesRead));
    bytes += bytesRead;
    chunk = new Uint8Array(hashed.buffer);
  }
}

/** O_DIRECT needs aligned memory. V8 gives a resizable buffer whole pages, whereas `malloc` may return any address. */
function alignedChunk(): Block {
  return new Uint8Array(new ArrayBuffer(CHUNK_BYTES, { maxByteLength: CHUNK_BYTES }));
}
