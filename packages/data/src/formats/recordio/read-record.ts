import { MAX_IMAGE_BYTES } from '../../limits.ts';
import { CHUNK, CHUNK_HEADER_BYTES, chunkHeader, joinParts, mustFollow, paddedBytes } from './framing.ts';

/**
 * Reads the RecordIO record at an offset, and joins its chunks.
 *
 * @param read Reads exactly `bytes` bytes at an offset, or throws.
 * @throws Error if no complete record starts there
 */
export function readRecord(read: (offset: number, bytes: number) => Buffer, offset: number): Buffer {
  const parts: Buffer[] = [];
  let position = offset;
  let total = 0;
  for (;;) {
    const { flag, bytes } = chunkHeader(read(position, CHUNK_HEADER_BYTES));
    mustFollow(flag, parts.length > 0);
    // Joining the chunks adds a magic number of four bytes.
    total += bytes + 4;
    if (total > MAX_IMAGE_BYTES) throw new Error(`a record of more than ${MAX_IMAGE_BYTES} bytes`);
    parts.push(read(position + CHUNK_HEADER_BYTES, bytes));
    if (flag === CHUNK.WHOLE || flag === CHUNK.LAST) return joinParts(parts);
    position += CHUNK_HEADER_BYTES + paddedBytes(bytes);
  }
}
