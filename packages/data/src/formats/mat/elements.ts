import { inflateSync } from 'node:zlib';
import { MAX_MAT_BYTES } from '../../limits.ts';

// A MATLAB 5 file consists of elements: a tag (type, length) and data padded to 8 bytes (MathWorks, "MAT-File Format").

export const MI_MATRIX = 14;
const MI_COMPRESSED = 15;
const [MI_INT8, MI_UINT8, MI_UTF8] = [1, 2, 16];

export interface Element {
  readonly type: number;
  readonly data: Buffer;
}

/** Splits bytes into elements, and inflates compressed ones. */
export function* elementsOf(bytes: Buffer): Generator<Element> {
  for (let offset = 0; offset + 8 <= bytes.length;) {
    const word = bytes.readUInt32LE(offset);
    // A small element stores up to four bytes inside its tag, and their number in the upper half of the first word.
    const smallLength = word >>> 16;
    if (smallLength > 0) {
      if (smallLength > 4) throw new Error(`an element of ${smallLength} bytes within its tag`);
      yield { type: word & 0xffff, data: bytes.subarray(offset + 4, offset + 4 + smallLength) };
      offset += 8;
      continue;
    }
    const length = bytes.readUInt32LE(offset + 4);
    if (offset + 8 + length > bytes.length)
      throw new Error(`an element of ${length} bytes where ${bytes.length - offset - 8} are left`);
    const data = bytes.subarray(offset + 8, offset + 8 + length);
    if (word === MI_COMPRESSED) yield* elementsOf(inflateSync(data, { maxOutputLength: MAX_MAT_BYTES }));
    else yield { type: word, data };
    offset += 8 + (word === MI_COMPRESSED ? length : Math.ceil(length / 8) * 8);
  }
}

type Read = (data: Buffer, index: number) => number;

/** This maps an element's type code to the size and the reader of one value. */
const NUMBERS: Readonly<Record<number, readonly [bytes: number, read: Read]>> = {
  1: [1, (data, i) => data.readInt8(i)],
  2: [1, (data, i) => data.readUInt8(i)],
  3: [2, (data, i) => data.readInt16LE(2 * i)],
  4: [2, (data, i) => data.readUInt16LE(2 * i)],
  5: [4, (data, i) => data.readInt32LE(4 * i)],
  6: [4, (data, i) => data.readUInt32LE(4 * i)],
  7: [4, (data, i) => data.readFloatLE(4 * i)],
  9: [8, (data, i) => data.readDoubleLE(8 * i)],
  12: [8, (data, i) => Number(data.readBigInt64LE(8 * i))],
  13: [8, (data, i) => Number(data.readBigUInt64LE(8 * i))],
  // These are the code units of UTF-8, UTF-16 and UTF-32 text.
  16: [1, (data, i) => data.readUInt8(i)],
  17: [2, (data, i) => data.readUInt16LE(2 * i)],
  18: [4, (data, i) => data.readUInt32LE(4 * i)],
};

export function numbersOf({ type, data }: Element): Float64Array {
  const [bytes, read] = NUMBERS[type] ?? [0, null];
  if (read === null) throw new Error(`expected numbers, got an element of type ${type}`);
  return Float64Array.from({ length: Math.floor(data.length / bytes) }, (_, index) => read(data, index));
}

export function textOf(element: Element): string {
  if ([MI_UTF8, MI_INT8, MI_UINT8].includes(element.type)) return element.data.toString('utf8');
  // The text is cut at 4096 code units, because spreading a huge array into arguments would overflow the stack.
  return String.fromCodePoint(
    ...Array.from(numbersOf(element).subarray(0, 4096), (unit) => (unit <= 0x10ffff ? unit : 0xfffd)),
  );
}
