import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import type { Pixels } from '@circlet/pixels';
import type { Part } from '../../contract.ts';
import { MAX_PREPARED_NAME_BYTES } from '../../limits.ts';

// The shard files that `circlet prepare` writes hold one record for each image. A record is little-endian and starts at
// a multiple of 8 (docs/use/file-formats.md, "Prepared sets"):
//
//    0  u32  magic, the letters CREC               20  u32  class
//    4  u32  CRC-32 of everything from byte 8      24  u16  source (camera), or 65,535 for none
//    8  u32  size of the image                     26  u16  height   ┐
//   12  u16  size of the name                      28  u16  width    ├ of raw pixels, or 0 for an encoded image
//   14  u8   0 for encoded, 1 for raw pixels       30  u16  channels ┘
//   15  u8   split (`part`), or 0 for none         32  8 B  first bytes of the image's SHA-256
//   16  u32  original item index (`place`)         40       name, image, zero padding to a multiple of 8

const MAGIC = 0x43455243;
export const RECORD_HEADER_BYTES = 40;
export const NO_SOURCE = 0xffff;

/** A split is stored as its index in this list. */
export const PARTS: readonly (Part | undefined)[] = [undefined, 'train', 'validation', 'test', 'query', 'gallery'];

export interface RecordHeader {
  readonly imageBytes: number;
  readonly nameBytes: number;
  readonly isPixels: boolean;
  readonly part: Part | undefined; // This is the image's split, such as `train`.
  /** This is the item's index in the original data set. */
  readonly place: number;
  readonly classIndex: number;
  readonly sourceIndex: number | undefined;
  readonly height: number;
  readonly width: number;
  readonly channels: number;
  /** These are the first 8 bytes of the image's SHA-256. */
  readonly contentHash: Buffer;
}

export interface RecordToWrite extends Pick<RecordHeader, 'place' | 'classIndex' | 'sourceIndex' | 'part'> {
  readonly name: string;
  readonly image: StoredImage; // This is an encoded file or raw pixels.
}

/** Returns a record's size, rounded up to a multiple of 8. */
export function recordBytes({ imageBytes, nameBytes }: Pick<RecordHeader, 'imageBytes' | 'nameBytes'>): number {
  return (RECORD_HEADER_BYTES + nameBytes + imageBytes + 7) & ~7;
}

export function encodeRecord({ name, image, place, classIndex, sourceIndex, part }: RecordToWrite): Buffer {
  const encodedName = Buffer.from(name).subarray(0, MAX_PREPARED_NAME_BYTES);
  const payload = image.kind === 'encoded' ? image.bytes : image.pixels.values;
  const record = Buffer.alloc(recordBytes({ imageBytes: payload.length, nameBytes: encodedName.length }));
  record.writeUInt32LE(MAGIC, 0);
  record.writeUInt32LE(payload.length, 8);
  record.writeUInt16LE(encodedName.length, 12);
  record[14] = image.kind === 'pixels' ? 1 : 0;
  record[15] = PARTS.indexOf(part);
  record.writeUInt32LE(place, 16);
  record.writeUInt32LE(classIndex, 20);
  record.writeUInt16LE(sourceIndex ?? NO_SOURCE, 24);
  const { height, width, channels } = image.kind === 'pixels' ? image.pixels : { height: 0, width: 0, channels: 0 };
  record.writeUInt16LE(height, 26);
  record.writeUInt16LE(width, 28);
  record.writeUInt16LE(channels, 30);
  createHash('sha256').update(payload).digest().copy(record, 32, 0, 8);
  encodedName.copy(record, RECORD_HEADER_BYTES);
  record.set(payload, RECORD_HEADER_BYTES + encodedName.length);
  record.writeUInt32LE(crc32(record.subarray(8)), 4);
  return record;
}

/** Parses a record's header, or returns null if the bytes do not start with one. */
export function maybeRecordHeader(bytes: Buffer): RecordHeader | null {
  if (bytes.length < RECORD_HEADER_BYTES || bytes.readUInt32LE(0) !== MAGIC) return null;
  const sourceIndex = bytes.readUInt16LE(24);
  return {
    imageBytes: bytes.readUInt32LE(8),
    nameBytes: bytes.readUInt16LE(12),
    isPixels: bytes[14] === 1,
    part: PARTS[bytes[15] as number],
    place: bytes.readUInt32LE(16),
    classIndex: bytes.readUInt32LE(20),
    sourceIndex: sourceIndex === NO_SOURCE ? undefined : sourceIndex,
    height: bytes.readUInt16LE(26),
    width: bytes.readUInt16LE(28),
    channels: bytes.readUInt16LE(30),
    contentHash: Buffer.from(bytes.subarray(32, 40)),
  };
}

/** Returns whether the bytes are one complete record with a matching checksum. */
export function isIntactRecord(record: Buffer): boolean {
  const header = maybeRecordHeader(record);
  return (
    header !== null && recordBytes(header) === record.length && crc32(record.subarray(8)) === record.readUInt32LE(4)
  );
}

/** Extracts a record's image. @throws Error if the record is damaged */
export function preparedImage(record: Buffer): StoredImage {
  const header = maybeRecordHeader(record);
  if (header === null || !isIntactRecord(record)) throw new Error('damaged in the prepared set (checksum)');
  const begin = RECORD_HEADER_BYTES + header.nameBytes;
  const bytes = record.subarray(begin, begin + header.imageBytes);
  if (!header.isPixels) return { kind: 'encoded', bytes };
  const { height, width, channels } = header;
  if ((channels !== 1 && channels !== 3) || height * width * channels !== bytes.length || bytes.length === 0) {
    throw new Error(`pixels of ${height} × ${width} × ${channels} in ${bytes.length} bytes`);
  }
  return { kind: 'pixels', pixels: { height, width, channels, values: bytes } };
}

/** A stored image is an encoded file, such as a JPEG, or raw pixels. */
export type StoredImage =
  { readonly kind: 'encoded'; readonly bytes: Buffer } | { readonly kind: 'pixels'; readonly pixels: Pixels };
