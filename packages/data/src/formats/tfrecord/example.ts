// A tf.train.Example is a protobuf message with these fields and field numbers:
//
//   Example  { 1: Features }
//   Features { 1: repeated { 1: name, 2: Feature } }
//   Feature  { 1: BytesList, or 2: FloatList, or 3: Int64List }
//   …List    { 1: repeated value }
import protobuf from 'protobufjs/minimal.js';

/** This is a view of the example's bytes, an integer, or null for an empty list or a list of floats. */
export type FeatureValue = Buffer | number | null;

// These field numbers are from tensorflow/tensorflow tensorflow/core/example/feature.proto.
const [FEATURES, MAP_ENTRY, LIST_VALUE] = [1, 1, 1];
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
  const reader = protobuf.Reader.create(example);
  const features = new Map<string, FeatureValue>();
  const readEntry = (entryEnd: number): void => {
    let name = '';
    let value = undefined as FeatureValue | undefined;
    forEachField(reader, entryEnd, (number, end) => {
      if (number === MAP_KEY) name = example.toString('utf8', reader.pos, end);
      if (number === MAP_VALUE) value = readFeature(example, reader, end);
    });
    if (value !== undefined) features.set(name, value);
  };
  forEachField(reader, example.length, (exampleField, mapEnd) => {
    if (exampleField !== FEATURES) return;
    forEachField(reader, mapEnd, (mapField, entryEnd) => {
      if (mapField === MAP_ENTRY) readEntry(entryEnd);
    });
  });
  return features;
}

/** Returns a feature's first value, or undefined if it has no list. */
function readFeature(example: Buffer, reader: protobuf.Reader, featureEnd: number): FeatureValue | undefined {
  let first: FeatureValue | undefined;
  forEachField(reader, featureEnd, (kind, listEnd) => {
    const isList = kind >= BYTES_LIST && kind <= INT64_LIST;
    if (isList && first === undefined) first = readFirstOfList(example, reader, kind, listEnd);
  });
  return first;
}

function readFirstOfList(example: Buffer, reader: protobuf.Reader, kind: number, listEnd: number): FeatureValue {
  if (kind === FLOAT_LIST) return null;
  let first: FeatureValue = null;
  const onValue = (number: number, end: number): void => {
    if (number !== LIST_VALUE || first !== null) return;
    if (kind === BYTES_LIST) first = example.subarray(reader.pos, end);
    // Packed and unpacked integers both start at the reader's position.
    else if (reader.pos < end) first = protobuf.util.LongBits.from(reader.int64()).toNumber(false);
  };
  forEachField(reader, listEnd, onValue, /* visitsVarints */ kind === INT64_LIST);
  return first;
}

/** Calls `visit` for each length-delimited field up to `end`, and optionally each varint, with the reader at the field's value. */
function forEachField(
  reader: protobuf.Reader,
  end: number,
  visit: (number: number, valueEnd: number) => void,
  visitsVarints = false,
): void {
  while (reader.pos < end) {
    const tag = reader.uint32();
    const wireType = tag & 7;
    const length = wireType === LENGTH_DELIMITED ? reader.uint32() : null;
    const start = reader.pos;
    // Skipping the value finds its end. The reader then rewinds to `start` for `visit`.
    if (length !== null) reader.skip(length);
    else if (wireType === VARINT || wireType === FIXED64 || wireType === FIXED32) reader.skipType(wireType);
    else throw new Error(`a field of wire type ${wireType}`);
    const valueEnd = reader.pos;
    if (valueEnd > end) throw new Error('a field lies beyond its message');
    reader.pos = start;
    if (length !== null || (visitsVarints && wireType === VARINT)) visit(tag >>> 3, valueEnd);
    if (reader.pos > valueEnd) throw new Error('a number lies beyond its message');
    reader.pos = valueEnd;
  }
}
