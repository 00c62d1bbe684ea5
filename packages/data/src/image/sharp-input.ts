import { readable } from '@circlet/common';
import type { Sharp } from 'sharp';
import type { Decoding } from '../core/image-dataset.ts';
import { MAX_FULL_SIZE_PIXELS, MAX_IMAGE_PIXELS } from '../limits.ts';
import { assertPixelCount } from './read-file.ts';
import { loadSharp } from './sharp.ts';

/** An image that was decoded at `scale` times the size of its file, or at full size without that field. */
export type Reduced<Image> = Image & { readonly scale?: number | undefined };

/** Every decoding mode accepts these signatures: PNG, JPEG, GIF, WebP and classic TIFF. */
const VERSION_1_FORMATS = /^(\x89PNG\r\n\x1a\n|\xff\xd8\xff|GIF8|RIFF[^]{4}WEBP|II\*\0|MM\0\*)/;
/** Classic TIFF and BigTIFF. */
export const TIFF: RegExp = /^(II[*+]\0|MM\0[*+])/;
/** An AVIF file names its format in the `ftyp` box, as the major brand or as a compatible one. */
const AVIF = /^[^]{4}ftyp([^]{4})*avi[fs]/;
const HEIF = /^[^]{4}ftyp(hei[cxms]|hev[cx]|mif1|msf1)/;

/** Returns a file's first bytes as text, which signatures are matched against. */
export function headOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, Math.min(32, bytes.length)).toString('latin1');
}

export function isHeic(bytes: Uint8Array): boolean {
  const head = headOf(bytes);
  return HEIF.test(head) && !AVIF.test(head);
}

/**
 * Opens an image with sharp, which wraps libvips. Only the decoding mode `viewer` applies the EXIF orientation, and the
 * mode `version-1`, which older runs keep, accepts fewer formats.
 * @throws Error if the format is not supported
 */
export function openWithSharp(bytes: Uint8Array, decoding: Decoding, ignoreIcc = true): Sharp {
  assertRasterFormat(headOf(bytes), decoding);
  // With `failOn: 'error'`, truncated and damaged files fail, while files that only cause warnings are decoded.
  return loadSharp()(bytes, {
    failOn: 'error',
    autoOrient: decoding === 'viewer',
    ignoreIcc,
    limitInputPixels: MAX_IMAGE_PIXELS,
  });
}

/** Returns the size of an image as it is decoded, with or without its EXIF orientation. */
export async function sizeOf(image: Sharp, decoding: Decoding): Promise<{ height: number; width: number }> {
  const metadata = await image.metadata();
  const { height, width } = decoding === 'viewer' ? metadata.autoOrient : metadata;
  return { height, width };
}

/** Halves the sides of an image that is too large to hold in memory, while it is read, and returns its scale. */
export async function halveIfHuge(image: Sharp, decoding: Decoding): Promise<{ readonly scale?: number }> {
  const { height, width } = await sizeOf(image, decoding);
  if (height * width <= MAX_FULL_SIZE_PIXELS) return {};
  image.resize(Math.ceil(width / 2), Math.ceil(height / 2), { fit: 'fill', kernel: 'linear' });
  return { scale: 1 / 2 };
}

/** Runs a reading of `bytes`, and reduces libvips' errors to one line that names the fault. */
export async function withShortErrors<T>(bytes: Uint8Array, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (cause) {
    // libvips reports one line for each warning, and the first names the original fault.
    const [reason = ''] = (cause as Error).message.split('\n', 1);
    if (reason.includes('exceeds pixel limit')) {
      // This throws a better error, which states the image's size and the limit.
      const size = await loadSharp()(bytes, { limitInputPixels: false }).metadata();
      assertPixelCount(size, MAX_IMAGE_PIXELS);
    }
    throw new Error(readable(reason, 300), { cause });
  }
}

/** Rejects SVG and the other document formats of libvips, which could make it read files or compute without limit. */
function assertRasterFormat(head: string, decoding: Decoding): void {
  if (VERSION_1_FORMATS.test(head)) return;
  if (decoding !== 'version-1' && (TIFF.test(head) || AVIF.test(head))) return;
  const newer = decoding === 'version-1' ? '' : ' AVIF, BMP,';
  throw new Error(`expected a PNG, JPEG, HEIC, WebP, GIF, TIFF,${newer} PGM or PPM image, got something else`);
}
