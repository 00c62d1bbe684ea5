import type { Pixels } from '@circlet/pixels';
import type { ImageLocation, Images } from '../core/image-dataset.ts';
import { alignedFace, templateOfAnySize } from '../transforms/align/align-face.ts';
import { clippedBox, cropRegion, type Region } from '../transforms/crop-region.ts';
import { decodePixels } from './decode.ts';
import { imageReader } from './read-image.ts';
import { loadSharp } from './sharp.ts';
import type { RangeOptions } from './value-range.ts';

interface ImageFile {
  readonly bytes: Uint8Array;
  /** The file on disk that has exactly these bytes, if there is one. */
  readonly path: string | null;
  /** The file that a crop was cut from, with the crop's place in it. */
  readonly photo?: Region & { readonly bytes: Uint8Array; readonly path: string };
}

/**
 * Returns a data set's image as the bytes of an image file. A stored file is returned unchanged, unless the data set
 * selects a region of it: a box, or a face's landmarks. Such a region, or raw pixels, are encoded as an 8-bit PNG.
 *
 * @param range The values that become black and white if the image has more than 8 bits.
 * @param images The image's data set. With it, all calls share one wait for a failing disk.
 * @throws Error if it cannot be read
 */
export async function imageFile(location: ImageLocation, range: RangeOptions, images?: Images): Promise<ImageFile> {
  using reader = imageReader({ images });
  const image = await reader.stored(location);
  const file = location.kind === 'file' ? location : null;
  const region: Region = file ?? {};
  if (image.kind === 'pixels') return { bytes: await encodePng(cropRegion(image.pixels, region)), path: null };

  if (file === null) return { bytes: image.bytes, path: null };
  const hasRegion = (region.box ?? region.landmarks) !== undefined;
  if (!hasRegion) return { bytes: image.bytes, path: file.path };

  const whole = await decodePixels(image.bytes, location.decoding, range);
  return { bytes: await encodePng(cropRegion(whole, region)), path: null, photo: { ...file, bytes: image.bytes } };
}

/** A stored face is InsightFace's 128 × 128 crop at double resolution. It covers the crop of any face model. */
const FACE_FILE_SHAPE = { height: 256, width: 256, channels: 3 } as const;

/** Every face that {@link croppedFiles} returns is aligned, so it has this box and these landmarks. */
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
  const files = regions.map(async (region) => {
    if (region.landmarks === undefined) return await encodePng(cropRegion(whole, region));
    return await encodeJpeg(alignedFace(whole, region.landmarks, FACE_FILE_SHAPE));
  });
  return await Promise.all(files);
}

/** Works as {@link croppedFiles} on boxes, but returns null for one that holds no pixel of the image. */
export async function maybeCroppedFiles(
  bytes: Uint8Array,
  boxes: readonly (readonly number[])[],
  range: RangeOptions,
): Promise<(Buffer | null)[]> {
  const whole = await decodePixels(bytes, undefined, range);
  const files = boxes.map(async (box) => {
    const { width, height } = clippedBox(whole, box);
    return width < 1 || height < 1 ? null : await encodePng(cropRegion(whole, { box }));
  });
  return await Promise.all(files);
}

function encodePng({ values, ...shape }: Pixels): Promise<Buffer> {
  return loadSharp()(values, { raw: shape }).png().toBuffer();
}

function encodeJpeg({ values, ...shape }: Pixels): Promise<Buffer> {
  return loadSharp()(values, { raw: shape }).jpeg({ quality: 95, chromaSubsampling: '4:4:4' }).toBuffer();
}
