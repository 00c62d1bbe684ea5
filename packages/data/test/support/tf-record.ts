import { maskedCrc32c } from '../../src/formats/tfrecord/crc32c.ts';

/** A record of TFRecord, with its checksums. */
export function record(data: Buffer): Buffer {
  const length = Buffer.alloc(8);
  length.writeBigUInt64LE(BigInt(data.length));
  const crc = (bytes: Buffer): Buffer => {
    const four = Buffer.alloc(4);
    four.writeUInt32LE(maskedCrc32c(bytes));
    return four;
  };
  return Buffer.concat([length, crc(length), data, crc(data)]);
}

/** A field of protobuf that has a length. */
export const field = (number: number, data: Buffer): Buffer =>
  Buffer.concat([Buffer.from([number * 8 + 2]), varint(data.length), data]);

const varint = (value: number): Buffer =>
  value < 128
    ? Buffer.from([value])
    : Buffer.concat([Buffer.from([(value & 127) | 128]), varint(Math.floor(value / 128))]);

/** @param kind 1: bytes, 3: integers */
export const feature = (name: string, kind: 1 | 3, value: Buffer): Buffer =>
  field(1, Buffer.concat([field(1, Buffer.from(name)), field(2, field(kind, value))]));

/** A `tf.train.Example` of an image and the feature with its label. */
export const exampleOf = (image: Buffer, label: Buffer): Buffer =>
  field(1, Buffer.concat([feature('image/encoded', 1, field(1, image)), label]));
