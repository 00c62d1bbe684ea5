import type { Pixels } from '@circlet/pixels';
import { MAX_IMAGE_PIXELS } from '../limits.ts';
import { assertPixelCount } from './read-file.ts';
import type { DeepImage } from './value-range.ts';

const [LINE_FEED, SPACE, HASH, DIGIT_0, DIGIT_9] = [0x0a, 0x20, 0x23, 0x30, 0x39];

/**
 * Decodes PGM (P2, P5) and PPM (P3, P6) files, and scales values of up to 16 bits to 8. sharp's prebuilt libvips cannot
 * read them. The format is at https://netpbm.sourceforge.net/doc/pgm.html.
 *
 * @returns null if the bytes do not start like such a file
 * @throws Error if the file is corrupt or truncated
 */
export function maybeDecodeNetpbm(bytes: Uint8Array): Pixels | null {
  const header = maybeHeader(bytes);
  if (header === null) return null;
  const { height, width, channels, maxValue } = header;
  return { height, width, channels, values: readValues(header, Uint8Array, 255 / maxValue) };
}

/** Reads a PGM or PPM file of more than 8 bits, and returns null for any other. @throws Error if it is corrupt */
export function maybeReadDeepNetpbm(bytes: Uint8Array): DeepImage | null {
  const header = maybeHeader(bytes);
  if (header === null || header.maxValue <= 255) return null;
  const { height, width, channels, maxValue } = header;
  const values = readValues(header, Uint16Array, 1);
  return { height, width, channels, values, type: '16-bit integers', isFloat: false, nominalRange: [0, maxValue] };
}

interface Header extends Omit<Pixels, 'values'> {
  readonly maxValue: number;
  readonly isBinary: boolean;
  /** The reader stands at the first value. */
  readonly reader: Reader;
}

function maybeHeader(bytes: Uint8Array): Header | null {
  const magic = String.fromCharCode(bytes[0] ?? 0, bytes[1] ?? 0);
  const isGrey = magic === 'P2' || magic === 'P5';
  const isRgb = magic === 'P3' || magic === 'P6';
  if (!isGrey && !isRgb) return null;
  const reader = { bytes, at: 2 };
  const width = nextNumber(reader);
  const height = nextNumber(reader);
  const maxValue = nextNumber(reader);
  if (width < 1 || height < 1 || maxValue < 1 || maxValue > 65535) throw new Error('impossible PGM or PPM header');
  assertPixelCount({ height, width }, MAX_IMAGE_PIXELS);
  reader.at += 1; // Exactly one whitespace character separates the header from the values.
  return { height, width, channels: isGrey ? 1 : 3, maxValue, isBinary: magic === 'P5' || magic === 'P6', reader };
}

function readValues<Values extends Uint8Array | Uint16Array>(
  { height, width, channels, maxValue, isBinary, reader }: Header,
  ArrayType: new (length: number) => Values,
  scale: number,
): Values {
  const numValues = width * height * channels;
  // The length is checked before allocating, because a tiny header may claim gigabytes.
  // A binary value takes one or two bytes. As text, it takes at least a digit, with a space between values.
  const minBytes = isBinary ? numValues * (maxValue > 255 ? 2 : 1) : 2 * numValues - 1;
  if (reader.bytes.length - reader.at < minBytes) throw new Error('PGM or PPM data ends early');
  const values = new ArrayType(numValues);
  if (isBinary && maxValue === 255) {
    values.set(reader.bytes.subarray(reader.at, reader.at + numValues));
    return values;
  }
  for (let i = 0; i < numValues; i++) {
    const value = isBinary ? nextBinary(reader, maxValue) : nextNumber(reader);
    if (value > maxValue) throw new Error(`PGM or PPM value ${value} above its maximum ${maxValue}`);
    values[i] = Math.round(value * scale);
  }
  return values;
}

interface Reader {
  readonly bytes: Uint8Array;
  at: number;
}

function nextBinary(reader: Reader, maxValue: number): number {
  const first = reader.bytes[reader.at++] as number;
  return maxValue > 255 ? first * 256 + (reader.bytes[reader.at++] as number) : first;
}

/** Reads the next decimal number, skipping whitespace and `#` comments. */
function nextNumber(reader: Reader): number {
  const { bytes } = reader;
  for (; reader.at < bytes.length && !isDigit(bytes[reader.at] as number); reader.at++) {
    if (bytes[reader.at] === HASH) while (reader.at < bytes.length && bytes[reader.at] !== LINE_FEED) reader.at++;
    else if ((bytes[reader.at] as number) > SPACE) throw new Error('PGM or PPM number expected');
  }
  if (reader.at >= bytes.length) throw new Error('PGM or PPM data ends early');
  let value = 0;
  while (reader.at < bytes.length && isDigit(bytes[reader.at] as number)) {
    value = value * 10 + (bytes[reader.at++] as number) - DIGIT_0;
  }
  return value;
}

function isDigit(byte: number): boolean {
  return byte >= DIGIT_0 && byte <= DIGIT_9;
}
