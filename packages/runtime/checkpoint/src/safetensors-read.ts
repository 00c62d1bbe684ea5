import { createHash, type Hash } from 'node:crypto';
import { type FileHandle, open } from 'node:fs/promises';
import { numElements } from '@circlet/common';
import { CheckpointDamagedError, CheckpointMissingError } from './errors.ts';
import { MAX_HEADER_BYTES } from './limits.ts';
import { decodeHeader, type NamedTensor, type TensorEntry } from './safetensors-header.ts';
import type { FileDigest } from './safetensors-write.ts';
import { decodeValues } from './tensor-values.ts';

export interface SafetensorsFile {
  /** The tensors are in file order, and every dtype is converted to float32. */
  readonly tensors: ReadonlyMap<string, NamedTensor>;
  readonly metadata: Readonly<Record<string, string>>;
}

/** This is a tensor that is being streamed from a file. */
export interface StoredTensor {
  readonly name: string;
  readonly shape: readonly number[];
  /** Yields the values in new arrays of up to `PIECE_VALUES`. The caller must iterate it once, to the end. */
  readonly pieces: AsyncIterable<Float32Array>;
}

/** Tensors are read in pieces of this many values. 4 MiB suits the disk, and blocks the event loop only briefly. */
export const PIECE_VALUES: number = 2 ** 20;

export interface ScanOptions {
  /** The file counts as damaged unless it has this size and checksum. */
  readonly expected?: FileDigest;
  /** Receives the names and shapes, in file order, before any value is read. It may throw. */
  readonly inspect?: (entries: readonly Pick<StoredTensor, 'name' | 'shape'>[]) => void;
}

/**
 * Loads a safetensors file into memory in one pass.
 * @param expected The file counts as damaged unless it has this size and checksum.
 * @param isWanted Selects the tensors to keep, by name.
 * @throws CheckpointMissingError, CheckpointDamagedError
 */
export async function readSafetensors(
  path: string,
  expected?: FileDigest,
  isWanted: (name: string) => boolean = () => true,
): Promise<SafetensorsFile> {
  const tensors = new Map<string, NamedTensor>();
  const onTensor = async ({ name, shape, pieces }: StoredTensor): Promise<void> => {
    const values = new Float32Array(isWanted(name) ? numElements(shape) : 0);
    let offset = 0;
    for await (const piece of pieces) {
      // An unwanted tensor is read too, because the file is read and hashed in sequence.
      if (values.length === 0) continue;
      values.set(piece, offset);
      offset += piece.length;
    }
    if (isWanted(name)) tensors.set(name, { shape, values });
  };
  const metadata = await scanSafetensors(path, onTensor, expected === undefined ? {} : { expected });
  return { tensors, metadata };
}

/**
 * Streams the tensors of a safetensors file in pieces, so that little memory is needed.
 * @param onTensor Receives each tensor. Discard the values if this throws, because the checksum is verified last.
 * @returns The file's metadata.
 * @throws CheckpointMissingError, CheckpointDamagedError, and the errors of `onTensor` and `inspect`
 */
export async function scanSafetensors(
  path: string,
  onTensor: (tensor: StoredTensor) => Promise<void>,
  { expected, inspect }: ScanOptions = {},
): Promise<Readonly<Record<string, string>>> {
  await using file = await open(path, 'r').catch((cause: unknown) => {
    if (!isMissing(cause)) throw cause;
    if (expected === undefined) throw new CheckpointMissingError(path, { cause });
    throw new CheckpointDamagedError(path, 'it is missing', { cause });
  });
  const stats = await file.stat();
  if (!stats.isFile()) throw new CheckpointDamagedError(path, 'it is not a file');
  const { size } = stats;
  if (expected !== undefined && size !== expected.bytes) {
    throw new CheckpointDamagedError(path, `it should have ${expected.bytes} bytes, it has ${size}`);
  }
  const hash = createHash('sha256');
  const read: Read = (into) => readAndHash(file, path, into, hash);
  const [json, dataBytes] = await readHeader(path, size, read);
  const header = decodeHeader(path, json, dataBytes);
  inspect?.(header.entries);
  for (const entry of header.entries) await onTensor({ ...entry, pieces: readPieces(entry, read) });
  const sha256 = hash.digest('hex');
  if (expected !== undefined && sha256 !== expected.sha256) {
    throw new CheckpointDamagedError(path, `its SHA-256 should be ${expected.sha256}, it is ${sha256}`);
  }
  return header.metadata;
}

type Read = (into: Uint8Array) => Promise<void>;

/** The file begins with the header's length as a little-endian u64. `dataBytes` counts the bytes after the header. */
async function readHeader(path: string, size: number, read: Read): Promise<[json: Uint8Array, dataBytes: number]> {
  if (size < 8) throw new CheckpointDamagedError(path, `a safetensors file has at least 8 bytes, it has ${size}`);
  const prefix = new Uint8Array(8);
  await read(prefix);
  const length = Number(new DataView(prefix.buffer).getBigUint64(0, true));
  if (length > Math.min(MAX_HEADER_BYTES, size - 8)) {
    const limit = length > MAX_HEADER_BYTES ? `, and a header has at most ${MAX_HEADER_BYTES}` : '';
    throw new CheckpointDamagedError(
      path,
      `its header should have ${length} bytes, the whole file has ${size}${limit}`,
    );
  }
  const json = new Uint8Array(length);
  await read(json);
  return [json, size - 8 - length];
}

async function* readPieces({ dtype, shape, begin, end }: TensorEntry, read: Read): AsyncGenerator<Float32Array> {
  const count = numElements(shape);
  const bytesPerValue = count === 0 ? 0 : (end - begin) / count;
  for (let offset = 0; offset < count; offset += PIECE_VALUES) {
    // A new buffer is aligned for every dtype.
    const bytes = new Uint8Array(Math.min(PIECE_VALUES, count - offset) * bytesPerValue);
    await read(bytes);
    yield decodeValues(dtype, bytes);
  }
}

async function readAndHash(file: FileHandle, path: string, into: Uint8Array, hash: Hash): Promise<void> {
  for (let done = 0; done < into.length;) {
    const { bytesRead } = await file.read(into, done, into.length - done);
    if (bytesRead === 0) throw new CheckpointDamagedError(path, 'it became shorter while it was read');
    hash.update(into.subarray(done, done + bytesRead)); // Hashing between reads keeps each block of the event loop short.
    done += bytesRead;
  }
}

/** Returns whether an error means that a file, or a folder on its path, does not exist. */
export function isMissing(error: unknown): boolean {
  return error instanceof Error && 'code' in error && (error.code === 'ENOENT' || error.code === 'ENOTDIR');
}
