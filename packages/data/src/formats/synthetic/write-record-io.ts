import { CHUNK } from '../recordio/framing.ts';

const MAGIC = 0xced7230a;

/**
 * Encodes records in MXNet's RecordIO format, as dmlc-core does. A record is split into chunks wherever it contains the
 * magic number at a multiple of four. A chunk's flag is 0 (whole), 1 (first), 2 (middle) or 3 (last).
 */
export function recordIo(records: readonly Uint8Array[]): { file: Buffer; offsets: number[] } {
  const offsets: number[] = [];
  const chunks: Buffer[] = [];
  let length = 0;
  const writeChunk = (flag: number, data: Buffer): void => {
    const header = Buffer.alloc(8);
    header.writeUInt32LE(MAGIC, 0);
    header.writeUInt32LE(flag * 2 ** 29 + data.length, 4); // The flag takes the top three bits.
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
      if (record.readUInt32LE(offset) !== MAGIC) continue;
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

/** These are the byte offsets in an image record. A single label goes in `label`, and several go in `labelList`. */
const OFFSET = { listLength: 0, label: 4, key: 8, labelList: 24 };

/** Encodes an image record: the header with its float32 labels, and then the image. */
export function imageRecord(labels: readonly number[], key: number, image: Uint8Array = Buffer.alloc(0)): Buffer {
  const header = Buffer.alloc(OFFSET.labelList + (labels.length === 1 ? 0 : 4 * labels.length));
  if (labels.length === 1) header.writeFloatLE(labels[0] as number, OFFSET.label);
  else {
    header.writeUInt32LE(labels.length, OFFSET.listLength);
    labels.forEach((label, i) => header.writeFloatLE(label, OFFSET.labelList + 4 * i));
  }
  header.writeBigUInt64LE(BigInt(key), OFFSET.key);
  return Buffer.concat([header, image]);
}

/**
 * Encodes InsightFace's layout, in which a record without an image uses its two labels as a range of keys.
 * Two classes with 3 and 2 images give these records:
 *
 *   keys 1 to 5    the images, each labelled with its class
 *   keys 6 and 7   the keys of each class's images: [1, 4) and [4, 6)
 *   key 0          the keys of those class records: [6, 8)
 */
export function insightFace(classes: readonly (readonly Uint8Array[])[]): { rec: Buffer; idx: string } {
  const images = classes.flatMap((classImages, label) => classImages.map((image) => ({ image, label })));
  const records = images.map(({ image, label }, i) => imageRecord([label], i + 1, image));
  const keys = records.map((_, i) => i + 1);
  const firstClassKey = images.length + 1;
  let firstImageKey = 1;
  classes.forEach((classImages, label) => {
    records.push(imageRecord([firstImageKey, firstImageKey + classImages.length], firstClassKey + label));
    keys.push(firstClassKey + label);
    firstImageKey += classImages.length;
  });
  records.push(imageRecord([firstClassKey, firstClassKey + classes.length], 0));
  keys.push(0);
  const { file, offsets } = recordIo(records);
  return { rec: file, idx: offsets.map((offset, i) => `${keys[i]}\t${offset}\n`).join('') };
}
