import { CHUNK } from '../recordio/framing.ts';

/**
 * Encodes records in MXNet's RecordIO format, as dmlc-core does. A record is split into chunks wherever it contains the
 * magic number 0xced7230a at a multiple of four. A chunk's flag is 0 (whole), 1 (first), 2 (middle) or 3 (last).
 */
export function recordIo(records: readonly Uint8Array[]): { file: Buffer; offsets: number[] } {
  const offsets: number[] = [];
  const chunks: Buffer[] = [];
  let length = 0;
  const writeChunk = (flag: number, data: Buffer): void => {
    const header = Buffer.alloc(8);
    header.writeUInt32LE(0xced7230a, 0);
    header.writeUInt32LE(flag * 2 ** 29 + data.length, 4);
    const chunk = Buffer.concat([header, data, Buffer.alloc((4 - (data.length % 4)) % 4)]);
    chunks.push(chunk);
    length += chunk.length;
  };
  for (const bytes of records) {
    const record = Buffer.from(bytes);
    offsets.push(length);
    const parts: Buffer[] = [];
    let from = 0;
    for (let offset = 0; offset + 4 <= record.length; offset += 4) {
      if (record.readUInt32LE(offset) !== 0xced7230a) continue;
      parts.push(record.subarray(from, offset));
      from = offset + 4;
    }
    parts.push(record.subarray(from));
    parts.forEach((part, i) => writeChunk(chunkFlag(i, parts.length), part));
  }
  return { file: Buffer.concat(chunks), offsets };
}

function chunkFlag(index: number, numChunks: number): number {
  if (numChunks === 1) return CHUNK.WHOLE;
  if (index === 0) return CHUNK.FIRST;
  return index === numChunks - 1 ? CHUNK.LAST : CHUNK.MIDDLE;
}

/** Encodes an image record: the header, the labels if there are several, and the image. */
export function imageRecord(labels: readonly number[], key: number, image: Uint8Array = Buffer.alloc(0)): Buffer {
  const header = Buffer.alloc(24 + (labels.length === 1 ? 0 : 4 * labels.length));
  if (labels.length === 1) header.writeFloatLE(labels[0] as number, 4);
  else {
    header.writeUInt32LE(labels.length, 0);
    labels.forEach((label, i) => header.writeFloatLE(label, 24 + 4 * i));
  }
  header.writeBigUInt64LE(BigInt(key), 8);
  return Buffer.concat([header, image]);
}

/** Encodes InsightFace's layout: the images, a record with each class's key range, and record 0, which lists those. */
export function insightFace(classes: readonly (readonly Uint8Array[])[]): { rec: Buffer; idx: string } {
  const images = classes.flatMap((classImages, label) => classImages.map((image) => ({ image, label })));
  const records = images.map(({ image, label }, i) => imageRecord([label], i + 1, image));
  const keys = records.map((_, i) => i + 1);
  let next = 1;
  classes.forEach((classImages, label) => {
    records.push(imageRecord([next, next + classImages.length], images.length + 1 + label));
    keys.push(images.length + 1 + label);
    next += classImages.length;
  });
  records.push(imageRecord([images.length + 1, images.length + classes.length + 1], 0));
  keys.push(0);
  const { file, offsets } = recordIo(records);
  return { rec: file, idx: offsets.map((offset, i) => `${keys[i]}\t${offset}\n`).join('') };
}
