import protobuf from 'protobufjs/minimal.js';

/** This is a view of the example's bytes, an integer, or null for an empty list or a list of floats. */
export type FeatureValue = Buffer | number | null;

// These field numbers are from tensorflow/tensorflow tensorflow/core/example/feature.proto.
const [MAP_KEY, MAP_VALUE] = [1, 2];
const [BYTES_LIST, FLOAT_LIST, INT64_LIST] = [1, 2, 3];
const [VARINT, FIXED64, LENGTH_DELIMITED, FIXED32] = [0, 1, 2, 5];

/**
 * Returns the first value of each feature of a serialized tf.train.Example. It walks the wire format instead of decoding the message,
 * so that long lists of numbers cost no memory.
 *
 * @throws Error if the message is malformed
 */
export function firstValuesOf(example: Buffer): Map<string, FeatureValue> {
  const features = new Map<string, FeatureValue>();
  for (const featureMap of submessages(example, 1)) {
    for (const entry of submessages(featureMap, 1)) {
      const name = [...submessages(entry, MAP_KEY)].at(-1)?.toString() ?? '';
      for (const feature of submessages(entry, MAP_VALUE)) {
        const value = firstValueOf(feature);
        if (value !== undefined) features.set(name, value);
      }
    }
  }
  return features;
}

/** Returns undefined for a feature that has no list. */
function firstValueOf(feature: Buffer): FeatureValue | undefined {
  for (const [kind, list] of fieldsOf(feature)) {
    if (kind === FLOAT_LIST) return null;
    if (kind === BYTES_LIST) return [...submessages(asMessage(list), 1)][0] ?? null;
    if (kind !== INT64_LIST) continue;
    for (const [number, value] of fieldsOf(asMessage(list))) {
      if (number !== 1) continue;
      if (typeof value === 'number') return value;
      // The integers are packed.
      if (asMessage(value).length > 0) return readInt64(protobuf.Reader.create(asMessage(value)));
    }
    return null;
  }
  return undefined;
}

function* submessages(message: Buffer, fieldNumber: number): Generator<Buffer> {
  for (const [number, value] of fieldsOf(message)) if (number === fieldNumber) yield asMessage(value);
}

function asMessage(value: FeatureValue): Buffer {
  if (Buffer.isBuffer(value)) return value;
  throw new Error('a number appears in place of a message');
}

/** Yields each field's number and value. The value of a fixed-size field is null. */
function* fieldsOf(message: Buffer): Generator<[number, FeatureValue]> {
  const reader = protobuf.Reader.create(message);
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    const [number, wireType] = [tag >>> 3, tag & 7];
    if (wireType === VARINT) {
      yield [number, readInt64(reader)];
    } else if (wireType === LENGTH_DELIMITED) {
      const length = reader.uint32();
      yield [number, message.subarray(reader.pos, reader.skip(length).pos)];
    } else if (wireType === FIXED64 || wireType === FIXED32) {
      reader.skipType(wireType);
      yield [number, null];
    } else {
      throw new Error(`a field of wire type ${wireType}`);
    }
  }
}

function readInt64(reader: protobuf.Reader): number {
  return protobuf.util.LongBits.from(reader.int64()).toNumber(false);
}
