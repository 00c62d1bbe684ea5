import { type FileHandle, open } from 'node:fs/promises';
import { numElements } from '@circlet/common';
import { isInstance } from '@circlet/common/internal/realms';
import { isClassWeights, isMostlyClassWeights } from './class-weights.ts';
import { CheckpointDamagedError, CheckpointMissingError } from './errors.ts';
import { MAX_HEADER_BYTES } from './limits.ts';
import { decodeHeader, type NamedTensor, type SafetensorsHeader, type TensorEntry } from './safetensors-header.ts';
import type { FileDigest } from './safetensors-write.ts';
import { type Block, type Sha256, startSha256 } from './sha256.ts';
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
  /** A caller may give back a piece that it no longer uses, which spares page faults and garbage collections. */
  readonly recycle: (piece: Float32Array) => void;
}

/** Tensors are read in pieces of this many values. 4 MiB suits the disk, and blocks the event loop only briefly. */
export const PIECE_VALUES: number = 2 ** 20;
const PIECE_BYTES = Float32Array.BYTES_PER_ELEMENT * PIECE_VALUES;
/** This many pieces are read and hashed while the caller works on an earlier one. */
const PIECES_AHEAD = 4;

export interface ScanOptions {
  /** The file counts as damaged unless it has this size and checksum. */
  readonly expected?: FileDigest;
  /** Selects the tensors, by name and the file's metadata. Others are read only if the checksum needs them. */
  readonly isWanted?: (name: string, metadata: SafetensorsFile['metadata']) => boolean;
  /** Receives the names and shapes of the wanted tensors, in file order, before any value is read. It may throw. */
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
    const values = new Float32Array(numElements(shape));
    let offset = 0;
    for await (const piece of pieces) {
      values.set(piece, offset);
      offset += piece.length;
    }
    tensors.set(name, { shape, values });
  };
  const metadata = await scanSafetensors(path, onTensor, { isWanted, ...(expected && { expected }) });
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
  { expected, isWanted = () => true, inspect }: ScanOptions = {},
): Promise<Readonly<Record<string, string>>> {
  await using file = await openFile(path, expected);
  const header = await readHeader(file, path, expected?.bytes);
  const { entries, metadata } = header;
  const wanted = new Set(entries.filter(({ name }) => isWanted(name, metadata)));
  inspect?.([...wanted]);
  const needsClassWeights = [...wanted].some(({ name }) => isClassWeights(name));
  const networkSha256 = needsClassWeights ? undefined : expected?.networkSha256;
  const hashed = new Set(
    expected && entries.filter(({ name }) => networkSha256 === undefined || !isClassWeights(name)),
  );
  using hash = expected === undefined ? null : await startSha256(bytesOf([...hashed]));
  const reader = await tensorReader(file, path, header, hash);
  for (const entry of entries) {
    if (wanted.has(entry)) await onTensor({ ...entry, pieces: readPieces(entry, reader), recycle: reader.recycle });
    else if (hashed.has(entry)) await readToHash(entry, reader);
  }
  const sha256 = await hash?.digest();
  const expectedSha256 = networkSha256 ?? expected?.sha256;
  if (sha256 !== expectedSha256) {
    const scope = networkSha256 === undefined ? '' : ' without the class weights';
    throw new CheckpointDamagedError(path, `its SHA-256${scope} should be ${expectedSha256}, it is ${sha256}`);
  }
  return metadata;
}

/**
 * Returns the SHA-256 of a file's header and of all its tensors but the class weights. It returns undefined unless
 * those take most of the file, because the checksum of the whole file then costs at most twice as much.
 * @throws CheckpointMissingError, CheckpointDamagedError
 */
export async function networkSha256Of(path: string): Promise<string | undefined> {
  await using file = await openFile(path);
  const header = await readHeader(file, path);
  if (!isMostlyClassWeights(header.entries)) return undefined;
  const network = header.entries.filter(({ name }) => !isClassWeights(name));
  using hash = await startSha256(bytesOf(network));
  const reader = await tensorReader(file, path, header, hash);
  for (const entry of network) await readToHash(entry, reader);
  return await hash.digest();
}

function bytesOf(entries: readonly TensorEntry[]): number {
  return entries.reduce((sum, { begin, end }) => sum + end - begin, 0);
}

function openFile(path: string, expected?: FileDigest): Promise<FileHandle> {
  return open(path, 'r').catch((cause: unknown) => {
    if (!isMissing(cause)) throw cause;
    if (expected === undefined) throw new CheckpointMissingError(path, { cause });
    throw new CheckpointDamagedError(path, 'it is missing', { cause });
  });
}

/** `blocks` are the bytes of the file before its first tensor. */
type Header = SafetensorsHeader & { readonly blocks: readonly Block[] };

/** The file begins with the header's length as a little-endian u64. */
async function readHeader(file: FileHandle, path: string, expectedBytes?: number): Promise<Header> {
  const stats = await file.stat();
  if (!stats.isFile()) throw new CheckpointDamagedError(path, 'it is not a file');
  const { size } = stats;
  if (expectedBytes !== undefined && size !== expectedBytes) {
    throw new CheckpointDamagedError(path, `it should have ${expectedBytes} bytes, it has ${size}`);
  }
  if (size < 8) throw new CheckpointDamagedError(path, `a safetensors file has at least 8 bytes, it has ${size}`);
  const prefix = await fill(new Uint8Array(8), file, path, 0);
  const length = Number(new DataView(prefix.buffer).getBigUint64(0, true));
  if (length > Math.min(MAX_HEADER_BYTES, size - 8)) {
    const limit = length > MAX_HEADER_BYTES ? `, and a header has at most ${MAX_HEADER_BYTES}` : '';
    throw new CheckpointDamagedError(
      path,
      `its header should have ${length} bytes, the whole file has ${size}${limit}`,
    );
  }
  const json = await fill(new Uint8Array(length), file, path, 8);
  return { ...decodeHeader(path, json, size - 8 - length), blocks: [prefix, json] };
}

/** Fills a block with the bytes of a file from a position on. @throws CheckpointDamagedError if the file ends before */
export async function fill(block: Block, file: FileHandle, path: string, position: number): Promise<Block> {
  for (let done = 0; done < block.length;) {
    const { bytesRead } = await file.read(block, done, block.length - done, position + done);
    if (bytesRead === 0) throw new CheckpointDamagedError(path, 'it became shorter while it was read');
    done += bytesRead;
  }
  return block;
}

interface Reader {
  /** Reads bytes at an offset from the end of the header. They are hashed after it, in the order of the calls. */
  readonly read: (offset: number, numBytes: number) => Promise<Block>;
  readonly recycle: (piece: Float32Array | Block) => void;
}

async function tensorReader(file: FileHandle, path: string, { blocks }: Header, hash: Sha256 | null): Promise<Reader> {
  const headerBytes = blocks.reduce((sum, { length }) => sum + length, 0);
  for (const block of blocks) await hash?.update(block);
  const spare: ArrayBuffer[] = [];
  let previous: Promise<unknown> = Promise.resolve();
  return {
    read(offset, numBytes) {
      // A buffer of its own is aligned for every dtype.
      const buffer = (numBytes === PIECE_BYTES ? spare.pop() : undefined) ?? new ArrayBuffer(numBytes);
      const filled = previous.then(() => fill(new Uint8Array(buffer), file, path, headerBytes + offset));
      previous = filled;
      return filled.then((block) => hash?.update(block) ?? block);
    },
    recycle({ buffer }) {
      // Pieces that were decoded from 16 bits have this size too, but no read takes them again.
      if (buffer.byteLength === PIECE_BYTES && spare.length < 2 * PIECES_AHEAD) spare.push(buffer as ArrayBuffer);
    },
  };
}

async function* readPieces(entry: TensorEntry, reader: Reader): AsyncGenerator<Float32Array> {
  const bytesPerValue = (entry.end - entry.begin) / numElements(entry.shape);
  for await (const block of readBlocks(entry, PIECE_VALUES * bytesPerValue, reader))
    yield decodeValues(entry.dtype, block);
}

async function readToHash(entry: TensorEntry, reader: Reader): Promise<void> {
  for await (const block of readBlocks(entry, PIECE_BYTES, reader)) reader.recycle(block);
}

async function* readBlocks({ begin, end }: TensorEntry, blockBytes: number, { read }: Reader): AsyncGenerator<Block> {
  const ahead: Promise<Block>[] = [];
  for (let offset = begin; offset < end; offset += blockBytes) {
    const reading = read(offset, Math.min(blockBytes, end - offset));
    // Only the first failure is thrown.
    reading.catch(() => undefined);
    if (ahead.push(reading) > PIECES_AHEAD) yield ahead.shift() as Promise<Block>;
  }
  yield* ahead;
}

/** Returns whether an error means that a file, or a folder on its path, does not exist. */
export function isMissing(error: unknown): boolean {
  return isInstance(error, Error) && 'code' in error && (error.code === 'ENOENT' || error.code === 'ENOTDIR');
}
