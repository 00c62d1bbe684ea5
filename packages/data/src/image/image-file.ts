import type { ImageLocation } from '../core/image-dataset.ts';
import { alignedFace, templateOfAnySize } from '../transforms/align/align-face.ts';
import { cropRegion, type Region } from '../transforms/crop-region.ts';
import { decodePixels } from './decode.ts';
import { imageReader } from './read-image.ts';
import { loadSharp } from './sharp.ts';
import type { RangeOptions } from './value-range.ts';

interface ImageFile {
  readonly bytes: Uint8Array;
  readonly path: string | null;
  /** The file that a crop was cut from, with the crop's place in it. */
  readonly photo?: Region & { readonly bytes: Uint8Array; readonly path: string };
}

/**
 * Returns an image of a data set as a file of its own, and its path if it is one. A crop or raw pixels become a PNG of 8 bits.
 *
 * @param range The model's range, in which a crop of more than 8 bits is read.
 * @throws Error if it cannot be read
 */
export async function imageFile(location: ImageLocation, range: RangeOptions): Promise<ImageFile> {
  using reader = imageReader({});
  const image = await reader.stored(location);
  const file = location.kind === 'file' ? location : null;
  if (image.kind === 'encoded' && (file?.box ?? file?.landmarks) === undefined) {
    return { bytes: image.bytes, path: file?.path ?? null };
  }
  const whole = image.kind === 'pixels' ? image.pixels : await decodePixels(image.bytes, location.decoding, range);
  const { values, ...raw } = cropRegion(whole, file ?? {});
  const crop = { bytes: await loadSharp()(values, { raw }).png().toBuffer(), path: null };
  return file !== null && image.kind === 'encoded' ? { ...crop, photo: { ...file, bytes: image.bytes } } : crop;
}

/** A face's file follows InsightFace's template for 128 pixels at twice the size, which holds what any face model sees. */
const FACE_FILE_SHAPE = { height: 256, width: 256, channels: 3 } as const;

/** The place of the face in a file of {@link croppedFiles}. */
export const CROPPED_FACE: Required<Region> = {
  box: [0, 0, FACE_FILE_SHAPE.width, FACE_FILE_SHAPE.height],
  landmarks: templateOfAnySize(FACE_FILE_SHAPE),
};

/**
 * Returns regions of an image as files of their own: an aligned JPEG for a face with landmarks, and a PNG for a box.
 * @throws Error if it cannot be read, or a box lies outside it
 */
export async function croppedFiles(
  bytes: Uint8Array,
  regions: readonly Region[],
  range: RangeOptions = {},
): Promise<Buffer[]> {
  const whole = await decodePixels(bytes, undefined, range);
  const files = regions.map(async ({ landmarks, ...box }) => {
    const { values, ...raw } =
      landmarks === undefined ? cropRegion(whole, box) : alignedFace(whole, landmarks, FACE_FILE_SHAPE);
    const image = loadSharp()(values, { raw });
    return await (
      landmarks === undefined ? image.png() : image.jpeg({ quality: 95, chromaSubsampling: '4:4:4' })
    ).toBuffer();
  });
  return await Promise.all(files);
}
