import type { Pixels } from '@circlet/pixels';
import { decode } from 'fast-png';

/**
 * Images with up to this many values (height × width × channels) are decoded in JavaScript, because libvips builds a
 * pipeline for each image. At 105×105 that takes 0.9 ms of CPU time, against 5.2 ms with libvips.
 */
const MAX_VALUES = 40_000;

/** This bounds the decompressed size, which can be a thousand times the file's. */
const MAX_FILE_BYTES = 2 ** 16;

/**
 * Decodes a small grey or RGB PNG without transparency faster than sharp, and to the same bits.
 *
 * @returns null for any other or damaged file. sharp then decodes it or reports the fault.
 */
export function maybeDecodeSmallPng(bytes: Uint8Array): Pixels | null {
  const header = maybeSimpleHeader(bytes);
  if (header === null) return null;
  const { height, width, channels, depth } = header;
  try {
    const { data } = decode(bytes, { checkCrc: true });
    const lineBytes = Math.ceil((width * channels * depth) / 8);
    if (data.length !== height * lineBytes) return null;
    const packed = new Uint8Array(data.buffer, data.byteOffset, data.length);
    return { height, width, channels, values: depth === 8 ? packed : unpackBits(packed, header) };
  } catch {
    return null;
  }
}

interface Header extends Omit<Pixels, 'values'> {
  /** This is the number of bits per value. */
  readonly depth: 1 | 2 | 4 | 8;
}

/** Reads the header, or returns null if the file has a chunk that could change its pixels (PNG, 3rd edition, section 11). */
function maybeSimpleHeader(bytes: Uint8Array): Header | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (bytes.length < FIRST_CHUNK + 8 + HEADER_BYTES || bytes.length > MAX_FILE_BYTES) return null;
  if (view.getBigUint64(0) !== SIGNATURE) return null;
  // A chunk has 8 bytes (length and type) before its data and a 4-byte checksum after it, which makes 12.
  for (let offset = FIRST_CHUNK; offset + 8 <= bytes.length; offset += 12 + view.getUint32(offset)) {
    const type = String.fromCharCode(...bytes.subarray(offset + 4, offset + 8));
    if (!ALLOWED_CHUNKS.includes(type)) return null;
  }
  const offset = FIRST_CHUNK + 8;
  const [width, height] = [view.getUint32(offset), view.getUint32(offset + 4)];
  const [depth, colours, , , interlacing] = bytes.subarray(offset + 8, offset + HEADER_BYTES);
  const channels = colours === GREY ? 1 : colours === RGB ? 3 : null;
  if (channels === null || interlacing !== 0 || width * height * channels > MAX_VALUES) return null;
  return depth === 8 || (channels === 1 && (depth === 1 || depth === 2 || depth === 4))
    ? { height, width, channels, depth }
    : null;
}

const SIGNATURE = 0x89504e470d0a1a0an;
const FIRST_CHUNK = 8;
const HEADER_BYTES = 13;
const [GREY, RGB] = [0, 2];
/** Palette and transparency chunks are deliberately missing. */
const ALLOWED_CHUNKS: readonly string[] = 'IHDR IDAT IEND tIME pHYs tEXt zTXt iTXt sRGB gAMA cHRM iCCP'.split(' ');

/** Unpacks grey values of 1, 2 or 4 bits to bytes. The highest bits come first, and each row starts at a byte boundary. */
function unpackBits(packed: Uint8Array, { height, width, depth }: Header): Uint8Array {
  const values = new Uint8Array(height * width);
  const lineBytes = packed.length / height;
  const maxValue = 2 ** depth - 1;
  for (let row = 0, offset = 0; row < height; row++) {
    for (let column = 0; column < width; column++, offset++) {
      const bit = column * depth;
      const byte = packed[row * lineBytes + (bit >> 3)] as number;
      values[offset] = ((byte >> (8 - depth - (bit & 7))) & maxValue) * (255 / maxValue);
    }
  }
  return values;
}
