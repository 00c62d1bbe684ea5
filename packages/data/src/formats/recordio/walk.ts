import { openWindow } from '../../core/window.ts';
import { FormatError } from '../../errors.ts';
import {
  CHUNK,
  CHUNK_HEADER_BYTES,
  type ChunkHeader,
  chunkHeader,
  joinParts,
  assertChunkOrder,
  paddedBytes,
} from './framing.ts';
import { IMAGE_HEADER_BYTES, type ImageRecord, imageRecord } from './image-record.ts';

export interface WalkedRecord extends ImageRecord {
  readonly offset: number;
  /** This is the size of the encoded image, or 0 for a record without one. */
  readonly imageBytes: number;
}

/** Records are yielded in batches, because a promise for each would cost more than parsing it. */
const RECORDS_PER_YIELD = 1024;

/** Only this start of each record, its head, is read. It covers the image's header and four labels. */
const HEAD_BYTES = IMAGE_HEADER_BYTES + 16;

/**
 * Yields all records of an MXNet RecordIO file in order, reading only their headers. A record is stored as one or more
 * chunks, which each begin with a magic number. The writer splits a record wherever its data has that number.
 * @throws FormatError, DataMissingError, DataUnreadableError
 */
export async function* walkRecords(path: string): AsyncGenerator<readonly WalkedRecord[]> {
  await using file = await openWindow(path);
  let records: WalkedRecord[] = [];
  for (let offset = 0; offset < file.bytes;) {
    const begin = offset;
    let head: Buffer = Buffer.alloc(0);
    let recordBytes = 0;
    let hasMoreChunks = true;
    while (hasMoreChunks) {
      const isContinuation = offset > begin;
      try {
        const buffered = file.read(offset, CHUNK_HEADER_BYTES + HEAD_BYTES);
        const bytes = Buffer.isBuffer(buffered) ? buffered : await buffered;
        const chunk = chunkHeader(bytes);
        assertChunkOrder(chunk.flag, isContinuation);
        const end = offset + CHUNK_HEADER_BYTES + paddedBytes(chunk.bytes);
        if (end > file.bytes) throw new Error(`it ends within a chunk of ${chunk.bytes} bytes`);
        // A header that contains the magic number is split over several chunks, so they are joined.
        if (head.length < HEAD_BYTES) head = extendHead(head, bytes, chunk, isContinuation);
        // The writer removed a 4-byte magic number wherever it split the record, and that counts towards its length.
        recordBytes += chunk.bytes + (isContinuation ? 4 : 0);
        offset = end;
        hasMoreChunks = chunk.flag === CHUNK.FIRST || chunk.flag === CHUNK.MIDDLE;
        if (hasMoreChunks && offset >= file.bytes) throw new Error('it ends before the last part of a record');
      } catch (error) {
        throw damaged(path, offset, error);
      }
    }
    let record: ImageRecord;
    try {
      record = imageRecord(head, recordBytes);
    } catch (error) {
      throw damaged(path, begin, error);
    }
    const { label, labels, key, headerBytes } = record;
    // A spread takes several times as long, which adds seconds for millions of records.
    records.push({ label, labels, key, headerBytes, offset: begin, imageBytes: recordBytes - headerBytes });
    if (records.length === RECORDS_PER_YIELD) {
      yield records;
      records = [];
    }
  }
  yield records;
}

function extendHead(head: Buffer, buffered: Buffer, { flag, bytes }: ChunkHeader, isContinuation: boolean): Buffer {
  const chunkData = buffered.subarray(CHUNK_HEADER_BYTES, CHUNK_HEADER_BYTES + Math.min(bytes, HEAD_BYTES));
  if (isContinuation) return joinParts([head, chunkData]).subarray(0, HEAD_BYTES);
  // The file's buffer is valid only until the next read, so the start of a split record is copied.
  return flag === CHUNK.WHOLE ? chunkData : Buffer.from(chunkData);
}

/** Wraps a parsing error in a FormatError. An error with a `code`, such as a failed read, stays as it is. */
function damaged(path: string, offset: number, cause: unknown): Error {
  const { message, code } = cause as Error & { code?: unknown };
  if (typeof code === 'string') return cause as Error;
  return new FormatError(path, 'a RecordIO file of images', `at byte ${offset}: ${message}`, { cause });
}
