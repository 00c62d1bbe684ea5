import type { FileHandle } from 'node:fs/promises';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { numElements } from '@circlet/common';
import { openToWrite, withRoom } from '@circlet/common/internal/files';
import { isInstance } from '@circlet/common/internal/realms';
import { allEnded } from './all-ended.ts';
import { bytePieces } from './byte-pieces.ts';
import { CheckpointContentError } from './errors.ts';
import { encodeHeader, type TensorSource, type TensorSources } from './safetensors-header.ts';
import { type Block, type Sha256, startSha256 } from './sha256.ts';

/** A file's size and checksum are stored to verify it later. */
export interface FileDigest {
  readonly bytes: number;
  readonly sha256: string;
  /** A checkpoint's file that is mostly class weights also has the SHA-256 of its other bytes. */
  readonly networkSha256?: string | undefined;
}

/** A chunk of this size is worth a message to another thread, and it blocks the event loop only briefly. */
const CHUNK_BYTES = 4 * 2 ** 20;
/** While a batch of this size is flushed, the next one is written, and a third one is hashed. */
const BATCH_BYTES = 4 * CHUNK_BYTES;

/**
 * Writes tensors to a new safetensors file with little memory, and flushes it to disk.
 * @throws CheckpointContentError if a tensor's number of values does not match its shape. Tensors in memory are checked
 * before the file is created. Errors of the file system and of streamed tensors pass through.
 */
export async function writeSafetensors(
  path: string,
  tensors: TensorSources,
  metadata: Readonly<Record<string, string>> = {},
  signal?: AbortSignal,
): Promise<FileDigest> {
  for (const [name, { shape, values }] of tensors) {
    if (isInstance(values, Float32Array)) assertFitsShape(path, name, shape, values.length);
  }
  const { bytes: header, order } = encodeHeader(path, tensors, metadata);
  async function* pieces(): AsyncGenerator<Uint8Array> {
    yield header;
    for (const name of order) {
      const { shape, values } = tensors.get(name) as TensorSource;
      let written = 0;
      for await (const piece of isInstance(values, Float32Array) ? [values] : values) {
        signal?.throwIfAborted();
        yield* bytePieces(piece);
        written += piece.length;
      }
      assertFitsShape(path, name, shape, written);
    }
  }
  const numValues = [...tensors.values()].reduce((sum, { shape }) => sum + numElements(shape), 0);
  return await writeFlushed(path, pieces, Float32Array.BYTES_PER_ELEMENT * numValues);
}

function assertFitsShape(path: string, name: string, shape: readonly number[], numValues: number): void {
  if (numValues === numElements(shape)) return;
  throw new CheckpointContentError(path, `tensor ${name} of shape [${shape.join(', ')}] has ${numValues} values`);
}

/** Writes chunks to a new file, flushes it, and returns its size and checksum. It goes on after room was made for it. */
export async function writeFlushed(
  path: string,
  pieces: () => Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  expectedBytes = 0,
): Promise<FileDigest> {
  using hash = await startSha256(expectedBytes);
  const bytes = await writeChunks(path, pieces, hash);
  return { bytes, sha256: await hash.digest() };
}

/** Consecutive blocks of a file from the offset `begin` on, each of which arrives once it is hashed. */
interface Batch {
  readonly begin: number;
  readonly blocks: readonly Promise<Block>[];
}

/** Works like {@link writeFlushed}, and returns the file's size. The checksum is optional. */
export async function writeChunks(
  path: string,
  pieces: () => Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  hash?: Sha256,
): Promise<number> {
  let bytes = 0;
  await using file = await withRoom(path, () => openToWrite(path, 'wx'));
  // The pieces are copied into blocks of CHUNK_BYTES, so their producer may reuse or free them at once.
  const spare: Block[] = [];
  const write = async ({ begin, blocks }: Batch): Promise<void> => {
    for (const [index, block] of blocks.entries()) await writeFully(file, await block, begin + index * CHUNK_BYTES);
  };
  let unflushed: Batch = { begin: 0, blocks: [] };
  /** Writes a batch while the previous one is flushed. */
  const persist = async (next: Batch): Promise<void> => {
    let numAttempts = 0;
    await withRoom(path, async () => {
      // NFS reports a full quota late, and has then dropped any block since the last flush. So a retry writes them all again.
      if (numAttempts++ > 0) await write(unflushed);
      await allEnded([write(next), unflushed.blocks.length > 0 && file.sync()]);
    });
    spare.push(...(await Promise.all(unflushed.blocks)));
    unflushed = next;
  };
  let batch: Promise<Block>[] = [];
  const addToBatch = (filled: Block): void => {
    const hashed = hash?.update(filled) ?? Promise.resolve(filled);
    // `persist` throws its failure.
    hashed.catch(() => undefined);
    batch.push(hashed);
  };
  let block = new Uint8Array(CHUNK_BYTES);
  let persisting = Promise.resolve();
  try {
    for await (const piece of pieces()) {
      for (let start = 0; start < piece.length;) {
        const inBlock = bytes % CHUNK_BYTES;
        const chunk = piece.subarray(start, start + CHUNK_BYTES - inBlock);
        block.set(chunk, inBlock);
        start += chunk.length;
        bytes += chunk.length;
        if (bytes % CHUNK_BYTES > 0) continue;
        addToBatch(block);
        block = spare.pop() ?? new Uint8Array(CHUNK_BYTES);
        await nextTurn();
        if (bytes % BATCH_BYTES > 0) continue;
        await persisting;
        persisting = persist({ begin: bytes - BATCH_BYTES, blocks: batch });
        // Its failure is thrown before the next batch.
        persisting.catch(() => undefined);
        batch = [];
      }
    }
  } finally {
    await persisting;
  }
  addToBatch(block.subarray(0, bytes % CHUNK_BYTES));
  await persist({ begin: bytes - (bytes % BATCH_BYTES), blocks: batch });
  // This flushes the last batch.
  await persist({ begin: bytes, blocks: [] });
  return bytes;
}

/** Repeats short writes. They happen when the disk fills up, for example, and the next write then reports the error. */
async function writeFully(file: FileHandle, chunk: Uint8Array, offset: number): Promise<void> {
  for (let written = 0; written < chunk.length;) {
    const { bytesWritten } = await file.write(chunk, written, chunk.length - written, offset + written);
    written += bytesWritten;
  }
}
