import { openWindow } from '../../core/window.ts';
import { MAX_IMAGE_BYTES, MAX_PREPARED_NAME_BYTES } from '../../limits.ts';
import { isIntactRecord, maybeRecordHeader, RECORD_HEADER_BYTES, recordBytes, type RecordHeader } from './record.ts';

export interface WalkedRecord extends RecordHeader {
  readonly offset: number;
  /** This is the size of the full record. */
  readonly bytes: number;
}

export interface WalkOptions {
  /** The scan starts with the first record at or after this byte offset. Default: 0. */
  readonly from?: number;
  /** The scan yields the records that start before this offset. Default: the end of the file. */
  readonly to?: number;
  /** Whether checksums are verified. By default only headers are read, and a damaged header ends the scan. */
  readonly verifyChecksums?: boolean;
}

/**
 * Yields the image records in a shard file of `circlet prepare`, or in a byte range of it. Readers that divide a file's
 * bytes among them get each record once. The scan ends at an incomplete record, where an interrupted writer stopped.
 */
export async function* walkShard(path: string, options: WalkOptions = {}): AsyncGenerator<WalkedRecord> {
  await using file = await openWindow(path);
  const { from = 0, to = file.bytes, verifyChecksums = false } = options;
  const maybeRecordAt = async (offset: number, verifiesChecksum: boolean): Promise<WalkedRecord | null> => {
    const header = maybeRecordHeader(await file.read(offset, RECORD_HEADER_BYTES));
    if (header === null || header.imageBytes > MAX_IMAGE_BYTES || header.nameBytes > MAX_PREPARED_NAME_BYTES)
      return null;
    const bytes = recordBytes(header);
    if (offset + bytes > file.bytes) return null;
    return verifiesChecksum && !isIntactRecord(await file.read(offset, bytes)) ? null : { ...header, offset, bytes };
  };
  // Records start at multiples of 8 bytes.
  let offset = Math.ceil(from / 8) * 8;
  if (from > 0) {
    // An image may contain the magic number, so the checksum decides where a record starts.
    while (offset < to && (await maybeRecordAt(offset, true)) === null) offset += 8;
  }
  while (offset < to) {
    const record = await maybeRecordAt(offset, verifyChecksums);
    if (record === null) return;
    yield record;
    offset += record.bytes;
  }
}
