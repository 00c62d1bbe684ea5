import { MAX_IMAGE_BYTES } from '../../limits.ts';

/**
 * In MXNet's RecordIO, a record consists of chunks. Each has a magic number, a word with its flag and length, and data
 * padded to four bytes. Source: dmlc/dmlc-core include/dmlc/recordio.h.
 */

const MAGIC = 0xced7230a;
export const CHUNK_HEADER_BYTES = 8;

/** A chunk's flag says which part of its record it is. */
export const CHUNK = { WHOLE: 0, FIRST: 1, MIDDLE: 2, LAST: 3 } as const;

export interface ChunkHeader {
  readonly flag: number;
  /** This is the data's length, without padding. */
  readonly bytes: number;
}

/** Parses a chunk's eight-byte header. @throws Error if it is invalid */
export function chunkHeader(header: Buffer): ChunkHeader {
  if (header.length < CHUNK_HEADER_BYTES) throw new Error('it ends within the header of a chunk');
  if (header.readUInt32LE(0) !== MAGIC) {
    throw new Error(`expected the magic number ced7230a, got ${header.readUInt32LE(0).toString(16).padStart(8, '0')}`);
  }
  const word = header.readUInt32LE(4);
  const flag = word >>> 29;
  if (flag > CHUNK.LAST) throw new Error(`expected a chunk's flag of 0 to 3, got ${flag}`);
  return { flag, bytes: word & 0x1fffffff };
}

export function paddedBytes(bytes: number): number {
  return (bytes + 3) & ~3;
}

/** Throws unless a chunk's flag is valid here. A record is either one WHOLE chunk, or FIRST, any number of MIDDLE, and LAST. */
export function assertChunkOrder(flag: number, isWithinRecord: boolean): void {
  const isStart = flag === CHUNK.WHOLE || flag === CHUNK.FIRST;
  if (isStart && isWithinRecord) throw new Error('a record begins before the last part of the one before it');
  if (!isStart && !isWithinRecord) throw new Error('a record is missing its first part');
}

/** Joins a record's chunks. The writer split the record wherever it contained the magic number, so that is put back between them. */
export function joinParts(parts: readonly Buffer[]): Buffer {
  const magic = Buffer.alloc(4);
  magic.writeUInt32LE(MAGIC);
  return parts.length === 1
    ? (parts[0] as Buffer)
    : Buffer.concat(parts.flatMap((part, i) => (i === 0 ? [part] : [magic, part])));
}

/**
 * Reads the RecordIO record at an offset, and joins its chunks.
 *
 * @param read Reads exactly `bytes` bytes at an offset, or throws.
 * @throws Error if no complete record starts there
 */
export async function readRecord(
  read: (offset: number, bytes: number) => Buffer | Promise<Buffer>,
  offset: number,
): Promise<Buffer> {
  const parts: Buffer[] = [];
  let position = offset;
  let total = 0;
  for (;;) {
    const { flag, bytes } = chunkHeader(await read(position, CHUNK_HEADER_BYTES));
    assertChunkOrder(flag, parts.length > 0);
    // Joining the chunks adds a magic number of four bytes.
    total += bytes + 4;
    if (total > MAX_IMAGE_BYTES) throw new Error(`a record of more than ${MAX_IMAGE_BYTES} bytes`);
    parts.push(await read(position + CHUNK_HEADER_BYTES, bytes));
    if (flag === CHUNK.WHOLE || flag === CHUNK.LAST) return joinParts(parts);
    position += CHUNK_HEADER_BYTES + paddedBytes(bytes);
  }
}
