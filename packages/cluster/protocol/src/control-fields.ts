/** Protobuf's wire types. Types 3 and 4, for groups, are obsolete. */
const VARINT = 0;
const EIGHT_BYTES = 1;
const LENGTH_DELIMITED = 2;
const FOUR_BYTES = 5;

/** No valid message nests deeper than this. The decoder allocates nothing for deeper data, so it is not counted. */
const MAX_DEPTH = 4;

/**
 * Counts a message's fields without decoding it, so that its memory can be bounded first. Nested fields and list
 * entries count too. Only the schema distinguishes a nested message from a string, so bytes that parse as a message are
 * counted as one. Strings seldom do.
 *
 * @returns Null if the bytes are not a protobuf message.
 */
export function numFields(bytes: Uint8Array): number | null {
  return count(bytes, 0, bytes.length, MAX_DEPTH);
}

/** Counts the protobuf fields in a byte range and `depth` levels below it. Returns null if the range is no message. */
function count(bytes: Uint8Array, begin: number, end: number, depth: number): number | null {
  let fields = 0;
  let at = begin;
  /** Reads the varint at `at` and advances past it. It keeps only the low bits, as a valid length needs at most 32. */
  const readVarint = (): number => {
    let value = 0;
    for (let shift = 0; at < end && shift < 70; shift += 7) {
      const byte = bytes[at++] as number;
      if (shift < 35) value += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) return value;
    }
    // The varint is cut off or longer than 10 bytes. Moving past `end` makes `count` return null.
    at = Infinity;
    return 0;
  };
  while (at < end) {
    const tag = readVarint();
    // A tag is the field number times 8 plus the wire type, and field numbers start at 1.
    const wire = tag % 8;
    if (tag < 8) return null;
    if (wire === VARINT) readVarint();
    else if (wire === EIGHT_BYTES) at += 8;
    else if (wire === FOUR_BYTES) at += 4;
    else if (wire === LENGTH_DELIMITED) {
      const length = readVarint();
      if (at + length > end) return null;
      if (depth > 0) fields += count(bytes, at, at + length, depth - 1) ?? 0;
      at += length;
    } else return null;
    fields++;
  }
  return at === end ? fields : null;
}
