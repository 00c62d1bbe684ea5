import type { ImageLocation } from '../core/image-dataset.ts';
import { cropRegion } from '../transforms/crop-region.ts';
import { decodePixels } from './decode.ts';
import { imageReader } from './read-image.ts';
import { loadSharp } from './sharp.ts';
import type { RangeOptions } from './value-range.ts';

/**
 * Returns an image of a data set as a file of its own, and its path if it is one. A crop or raw pixels become a PNG of 8 bits.
 *
 * @param range The model's range, in which a crop of more than 8 bits is read.
 * @throws Error if it cannot be read
 */
export async function imageFile(
  location: ImageLocation,
  range: RangeOptions,
): Promise<{ bytes: Uint8Array; path: string | null }> {
  using reader = imageReader({});
  const image = await reader.stored(location);
  const file = location.kind === 'file' ? location : null;
  if (image.kind === 'encoded' && (file?.box ?? file?.landmarks) === undefined) {
    return { bytes: image.bytes, path: file?.path ?? null };
  }
  const whole = image.kind === 'pixels' ? image.pixels : await decodePixels(image.bytes, location.decoding, range);
  const { values, ...raw } = cropRegion(whole, file ?? {});
  return { bytes: await loadSharp()(values, { raw }).png().toBuffer(), path: null };
}
