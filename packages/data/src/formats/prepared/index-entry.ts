import type { Part } from '../../contract.ts';
import { MAX_PREPARED_SHARDS } from '../../limits.ts';
import { NO_SOURCE, PARTS, type RecordHeader } from './record.ts';

// A prepared set has shard files, and an index with a little-endian entry per image:
//
//    0  8 B  first bytes of the image's SHA-256   20  u32  size of the record
//    8  u64  offset of the record in its shard    24  u32  item index in the original data set (`place`)
//   16  u32  class                                28  u16  source (camera), or 65,535 for none
//                                                 30  u16  shard in bits 0 … 12, split (`part`) in bits 13 … 15

export const ENTRY_BYTES = 32;

export interface IndexEntry extends Pick<
  RecordHeader,
  'contentHash' | 'classIndex' | 'place' | 'sourceIndex' | 'part'
> {
  readonly shard: number;
  readonly offset: number;
  readonly bytes: number;
}

export function encodeEntry(entry: IndexEntry): Buffer {
  const bytes = Buffer.alloc(ENTRY_BYTES);
  entry.contentHash.copy(bytes, 0, 0, 8);
  bytes.writeBigUInt64LE(BigInt(entry.offset), 8);
  bytes.writeUInt32LE(entry.classIndex, 16);
  bytes.writeUInt32LE(entry.bytes, 20);
  bytes.writeUInt32LE(entry.place, 24);
  bytes.writeUInt16LE(entry.sourceIndex ?? NO_SOURCE, 28);
  bytes.writeUInt16LE(entry.shard | (PARTS.indexOf(entry.part) << 13), 30);
  return bytes;
}

/** This reads entries' fields directly from the index buffer, so that no object is allocated for each image. */
export interface EntryTable {
  readonly length: number;
  classOf(index: number): number;
  sourceOf(index: number): number | undefined;
  partOf(index: number): Part | undefined;
  shardOf(index: number): number;
  offsetOf(index: number): number;
  bytesOf(index: number): number;
}

export function entryTable(entries: Buffer): EntryTable {
  return {
    length: entries.length / ENTRY_BYTES,
    classOf: (index) => entries.readUInt32LE(index * ENTRY_BYTES + 16),
    sourceOf(index) {
      const source = entries.readUInt16LE(index * ENTRY_BYTES + 28);
      return source === NO_SOURCE ? undefined : source;
    },
    partOf: (index) => PARTS[entries.readUInt16LE(index * ENTRY_BYTES + 30) >> 13],
    // MAX_PREPARED_SHARDS is 2^13, so the mask keeps bits 0 … 12.
    shardOf: (index) => entries.readUInt16LE(index * ENTRY_BYTES + 30) & (MAX_PREPARED_SHARDS - 1),
    offsetOf(index) {
      const position = index * ENTRY_BYTES + 8;
      return entries.readUInt32LE(position) + entries.readUInt32LE(position + 4) * 2 ** 32;
    },
    bytesOf: (index) => entries.readUInt32LE(index * ENTRY_BYTES + 20),
  };
}
