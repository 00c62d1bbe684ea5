import { flatten, type Pixels } from '@circlet/pixels';
import { decode } from 'bmp-ts';
import { MAX_FULL_SIZE_PIXELS } from '../limits.ts';
import { assertPixelCount } from './read-file.ts';

/** The `biCompression` values of BI_BITFIELDS and BI_ALPHABITFIELDS, the only forms with an alpha channel. */
const WITH_BIT_FIELDS: readonly number[] = [3, 6];
/** BI_JPEG and BI_PNG wrap a file of another format, for printers. */
const WRAPPING: readonly number[] = [4, 5];

/**
 * Decodes a Windows bitmap to RGB, with transparent parts on white. sharp's prebuilt libvips cannot read this format.
 *
 * @returns null if the bytes do not start like a BMP file
 * @throws Error if the file is corrupt or unsupported
 */
export function maybeDecodeBmp(bytes: Uint8Array): Pixels | null {
  const file = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  if (file.toString('latin1', 0, 2) !== 'BM') return null;
  if (file.length < 54) throw new Error('the BMP header ends early');
  const compression = file.readUInt32LE(30);
  if (WRAPPING.includes(compression)) throw new Error('a BMP that wraps a JPEG or PNG is not read; convert it to PNG');
  // The library allocates the palette before it validates the header.
  const numPaletteColours = file.readUInt32LE(46);
  if (numPaletteColours > file.length) throw new Error('the BMP palette is larger than the file');
  // The oldest header, of 12 bytes, has the image's size elsewhere, and the library rejects it.
  const headerBytes = file.readUInt32LE(14);
  if (headerBytes > 12)
    assertPixelCount({ width: file.readUInt32LE(18), height: Math.abs(file.readInt32LE(22)) }, MAX_FULL_SIZE_PIXELS);
  const { height, width, data } = decode(file, { toRGBA: true, maxResolutionInMP: MAX_FULL_SIZE_PIXELS / 1e6 });
  // Many writers leave the alpha channel at zero, and viewers show such an image as opaque.
  const hasAlpha = WITH_BIT_FIELDS.includes(compression) && data.some((value, index) => index % 4 === 3 && value !== 0);
  if (!hasAlpha) for (let index = 3; index < data.length; index += 4) data[index] = 255;
  return flatten(height, width, data);
}
