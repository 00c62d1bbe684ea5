import { MAX_LABELS } from '../../limits.ts';

/** In MXNet's RecordIO files, each image follows a header with a flag, a label and two keys (record IDs). */
export const IMAGE_HEADER_BYTES = 24;

export interface ImageRecord {
  /** The first label is the class. */
  readonly label: number;
  readonly labels: readonly number[];
  readonly key: number;
  /** The encoded image starts at this offset in the record. */
  readonly headerBytes: number;
}

/**
 * Parses MXNet's IRHeader: u32 flag, f32 label, u64 key and u64 second key, followed by `flag` f32 labels if the flag
 * is not 0. Source: apache/mxnet src/io/image_recordio.h, python/mxnet/recordio.py.
 *
 * @param head The record's first bytes.
 * @param recordBytes The length of the full record.
 * @throws Error if the record is too short for its header and labels
 */
export function imageRecord(head: Buffer, recordBytes: number): ImageRecord {
  if (recordBytes < IMAGE_HEADER_BYTES || head.length < IMAGE_HEADER_BYTES) {
    throw new Error(`expected an image record of at least ${IMAGE_HEADER_BYTES} bytes, got ${recordBytes}`);
  }
  const flag = head.readUInt32LE(0);
  const headerBytes = IMAGE_HEADER_BYTES + 4 * flag;
  if (headerBytes > recordBytes) {
    throw new Error(`an image record of ${recordBytes} bytes cannot hold ${flag} labels; it may hold something else`);
  }
  const labels: number[] = [];
  for (let i = 0; i < Math.min(flag, MAX_LABELS); i++) {
    const offset = IMAGE_HEADER_BYTES + 4 * i;
    if (offset + 4 > head.length) break;
    labels.push(head.readFloatLE(offset));
  }
  if (flag === 0) labels.push(head.readFloatLE(4));
  return { label: labels[0] ?? Number.NaN, labels, key: Number(head.readBigUInt64LE(8)), headerBytes };
}

/** Returns the encoded image in a complete record. */
export function imageOf(record: Buffer): Buffer {
  return record.subarray(imageRecord(record, record.length).headerBytes);
}
