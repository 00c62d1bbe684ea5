import type { Pixels } from '@circlet/pixels';
import type { ImageShape } from '../contract.ts';
import type { ImageLocation } from '../core/image-dataset.ts';
import { NO_FACE } from '../errors.ts';
import type { StoredImage } from '../formats/prepared/record.ts';
import { alignedFace } from '../transforms/align/align-face.ts';
import { cropRegion } from '../transforms/crop-region.ts';
import type { ChooseCrop } from '../transforms/random-resized-crop.ts';
import { decodeCrop, decodeImage, decodePixels, resizeCrop } from './decode.ts';
import { fitPixels, type ResizeOptions } from './resize.ts';
import type { CacheSlot } from './image-cache.ts';
import { type DiskOptions, storedReader, type StoredReader } from './read-stored.ts';
import type { Reduced } from './sharp-input.ts';
import type { RangeOptions } from './value-range.ts';

/** This reads and decodes images by location. */
export interface ImageReader extends StoredReader {
  /**
   * Decodes an image and resizes it to `shape`.
   * @param chooseCrop Picks a box that is stretched to `shape`, as in RandomResizedCrop. It replaces the usual resize.
   * @param cache Keeps the resized image. It cannot keep a crop's source, unless that is an aligned face.
   * @throws as `stored` does, and an Error if the image is corrupt
   */
  read(location: ImageLocation, shape: ImageShape, chooseCrop?: ChooseCrop, cache?: CacheSlot): Promise<Uint8Array>;
}

export function imageReader(options: ResizeOptions & DiskOptions): ImageReader {
  const disk = storedReader(options);
  const { stored } = disk;
  const readResized = async (location: ImageLocation, shape: ImageShape, cache?: CacheSlot): Promise<Uint8Array> => {
    const cached = cache?.get();
    if (cached) return cached;
    const image = await stored(location);
    if (image.kind === 'pixels') return fitPixels(image.pixels, shape, options);
    const { decoding } = location;
    // A file's list may give `landmarks` or a `box`. `cropRegion` applies either, but `decodeImage` only landmarks.
    const landmarks = location.kind === 'file' ? location.landmarks : undefined;
    const values =
      location.kind === 'file' && location.box !== undefined
        ? await fitPixels(cropRegion(await decodePixels(image.bytes, decoding, options), location), shape, options)
        : await decodeImage(image.bytes, shape, { ...options, decoding }, landmarks);
    cache?.set(values);
    return values;
  };
  const readCropped = async (location: ImageLocation, shape: ImageShape, crop: ChooseCrop): Promise<Uint8Array> => {
    const image = await stored(location);
    if (image.kind === 'pixels') return resizeCrop(image.pixels, shape, options, crop);
    const { decoding } = location;
    // `decodeCrop` knows neither landmarks nor boxes, so such a region is cut out first.
    return location.kind === 'file' && (location.landmarks ?? location.box) !== undefined
      ? resizeCrop(cropRegion(await decodePixels(image.bytes, decoding, options), location), shape, options, crop)
      : decodeCrop(image.bytes, shape, { ...options, decoding }, crop);
  };
  const readFace = async (
    location: ImageLocation,
    shape: ImageShape,
    crop?: ChooseCrop,
    cache?: CacheSlot,
  ): Promise<Uint8Array> => {
    // `face` holds the landmarks to align by, or `aligned`, or null if the detector found no face.
    if (location.face == null) throw new Error(NO_FACE);
    let values = cache?.get();
    if (values == null) {
      values = alignedFace(await photoOf(await stored(location), location, options), location.face, shape).values;
      cache?.set(values);
    }
    return crop === undefined ? values : resizeCrop({ ...shape, values }, shape, options, crop);
  };
  return {
    ...disk,
    async read(location, shape, crop, cache) {
      let values: Uint8Array;
      // `withFaces` or a prepared set sets `face`, for face models. A null (no face found) also goes to `readFace`, which throws.
      if (location.face !== undefined) values = await readFace(location, shape, crop, cache);
      else
        values = await (crop === undefined ? readResized(location, shape, cache) : readCropped(location, shape, crop));
      return location.quarterTurns === undefined ? values : rotateQuarterTurns(values, shape, location.quarterTurns);
    },
  };
}

/** Returns the pixels in which an image's face lies: those of its box if it has one and no landmarks, or else all. */
export async function photoOf(
  image: StoredImage,
  location: ImageLocation,
  range: RangeOptions,
): Promise<Reduced<Pixels>> {
  const whole = image.kind === 'pixels' ? image.pixels : await decodePixels(image.bytes, location.decoding, range);
  return location.kind === 'file' && location.landmarks === undefined ? cropRegion(whole, location) : whole;
}

/** Rotates a square image of [height, width, channels] clockwise by quarter turns. */
export function rotateQuarterTurns(values: Uint8Array, { width, channels }: ImageShape, turns: 1 | 2 | 3): Uint8Array {
  const last = width - 1;
  const turned = new Uint8Array(values.length);
  for (let row = 0; row < width; row++) {
    for (let column = 0; column < width; column++) {
      const [fromRow, fromColumn] =
        turns === 1 ? [last - column, row] : turns === 2 ? [last - row, last - column] : [column, last - row];
      const [to, from] = [(row * width + column) * channels, (fromRow * width + fromColumn) * channels];
      for (let channel = 0; channel < channels; channel++) turned[to + channel] = values[from + channel] as number;
    }
  }
  return turned;
}
