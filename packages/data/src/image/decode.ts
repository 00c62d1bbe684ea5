import { pilResizedSize, type Pixels, sizeBeforeCrop, toChannels } from '@circlet/pixels';
import type { ImageShape } from '../contract.ts';
import type { Decoding } from '../core/image-dataset.ts';
import { cropRegion } from '../transforms/crop-region.ts';
import type { Box, ChooseCrop } from '../transforms/random-resized-crop.ts';
import {
  decodeUsualFormat,
  maybeDecodeSpecialFormat,
  maybeDecodeUprightJpeg,
  mustBeTurned,
  openOnWhite,
  toPixels,
} from './decode-formats.ts';
import { fitPixels, isPilKernel, type ResizeOptions, resizeWithSharp, vipsKernelOf } from './resize.ts';
import { type Reduced, sizeOf, withShortErrors } from './sharp-input.ts';
import { maybeDecodeInWorkspace, maybeJpegTraits } from './small-jpeg.ts';
import type { RangeOptions } from './value-range.ts';

type Size = Omit<ImageShape, 'channels'>;

interface DecodeOptions extends ResizeOptions {
  /**
   * `viewer`, the default, applies the EXIF orientation. `reference` ignores it, as benchmarks' own loaders do.
   * `version-1`, which older runs keep, ignores it too, rejects BMP, AVIF and BigTIFF, and leaves CMYK to libvips.
   */
  readonly decoding?: Decoding | undefined;
}

/**
 * Decodes an image file and resizes it to `shape`. Transparent parts become white, more than 8 bits become 8, and CMYK
 * becomes RGB. The color profile of an RGB image is ignored, as PIL and OpenCV do.
 *
 * Usually the library sharp, which wraps libvips, decodes and resizes in one pass. Faces, small JPEGs, special formats
 * and resizing methods that libvips lacks take two steps: they are decoded to pixels, which `fitPixels` resizes.
 *
 * @param landmarks If five facial landmarks are given, the face is aligned by them (docs/train/data.md).
 * @throws Error if the image is corrupt or truncated
 */
export async function decodeImage(
  bytes: Uint8Array,
  shape: ImageShape,
  options: DecodeOptions,
  landmarks?: readonly number[],
): Promise<Uint8Array> {
  const { decoding = 'viewer' } = options;
  if (landmarks !== undefined) {
    const alignedFace = cropRegion(await decodePixels(bytes, decoding, options), { landmarks });
    return fitPixels(alignedFace, shape, options);
  }
  const target = sizeBeforeCrop(shape, options.cropFraction);
  const averagesAreas = options.averagesAreas === true && bytes.length <= MAX_AVERAGED_FILE_BYTES;
  const isDecodedInFull = (size: Size): boolean => {
    if (isPilKernel(options.kernel)) return !shrinksOnLoad(bytes, target, options);
    if (options.averagesAreas === true) return averagesAreas;
    return shrinkFactor(size, target) < MIN_SHARP_SHRINK_ON_LOAD;
  };
  // Small JPEGs are tried first. They decode so fast that the other checks would matter.
  const pixels =
    (mustBeTurned(bytes, decoding) ? null : maybeDecodeInWorkspace(bytes, isDecodedInFull)) ??
    (await maybeDecodeUprightJpeg(bytes, decoding, target)) ??
    (await maybeDecodeSpecialFormat(bytes, decoding, options)) ??
    (await maybeShrinkOnLoad(bytes, shape, options));
  if (pixels !== null) return fitPixels(pixels, shape, options);

  const libvipsLacksMethod = isPilKernel(options.kernel) || averagesAreas;
  if (libvipsLacksMethod) return fitPixels(await decodeUsualFormat(bytes, decoding), shape, options);
  return await withShortErrors(bytes, () => resizeWithSharp(openOnWhite(bytes, decoding), shape, options));
}

/** Area interpolation is used up to this file size. libvips shrinks larger files faster. */
const MAX_AVERAGED_FILE_BYTES = 2 ** 15;

/** From this factor on, sharp decodes a JPEG at a reduced scale, which changes the pixels. */
const MIN_SHARP_SHRINK_ON_LOAD = 3;

function shrinkFactor(from: Size, to: Size): number {
  return Math.min(from.height / to.height, from.width / to.width);
}

/** Half the size is libjpeg's first reduced scale. Smaller images keep PIL's exact pixels. */
const MIN_SHRINK_ON_LOAD = 2;

/** Tells whether `shrinkOnLoad` applies to a file that is resized to `size`. */
function shrinksOnLoad(bytes: Uint8Array, size: Size, options: ResizeOptions): boolean {
  const jpeg = options.shrinkOnLoad === true ? maybeJpegTraits(bytes) : null;
  return jpeg?.isCmyk === false && jpeg.height * jpeg.width >= MIN_SHRINK_ON_LOAD ** 2 * size.height * size.width;
}

/** Shrinks a large JPEG to the size that a PIL kernel would give it, which leaves only the crop to do. */
async function maybeShrinkOnLoad(bytes: Uint8Array, shape: ImageShape, options: DecodeOptions): Promise<Pixels | null> {
  const { kernel, fit = 'fill', cropFraction, decoding = 'viewer' } = options;
  const target = sizeBeforeCrop(shape, cropFraction);
  if (!isPilKernel(kernel) || !shrinksOnLoad(bytes, target, options)) return null;
  return await withShortErrors(bytes, async () => {
    const size = await jpegSize(bytes, decoding);
    return await resizeJpeg(bytes, options, size, pilResizedSize(size, target, fit));
  });
}

/** Returns the size of a JPEG as it is decoded. Its header gives that far faster than sharp does. */
async function jpegSize(bytes: Uint8Array, decoding: Decoding): Promise<Size> {
  const { height = 0, width = 0 } = maybeJpegTraits(bytes) ?? {};
  return height * width === 0 || mustBeTurned(bytes, decoding)
    ? await sizeOf(openOnWhite(bytes, decoding), decoding)
    : { height, width };
}

/** Stretches a JPEG with libvips' kernel, and returns the result or a box of it. */
async function resizeJpeg(bytes: Uint8Array, options: DecodeOptions, from: Size, to: Size, box?: Box): Promise<Pixels> {
  const { decoding = 'viewer' } = options;
  const kernel = vipsKernelOf(options.kernel);
  const factor = shrinkFactor(from, to);
  // sharp pays off only if it can leave out pixels, by a reduced scale or by enlarging just the box.
  const needsSharp = factor < 1 || factor >= MIN_SHARP_SHRINK_ON_LOAD || mustBeTurned(bytes, decoding);
  const decoded = needsSharp ? null : maybeDecodeInWorkspace(bytes, () => true);
  if (decoded !== null) {
    const shape = { ...to, channels: 3 } as const;
    const resized = { ...shape, values: await fitPixels(decoded, shape, { kernel }) };
    return box === undefined ? resized : cropRegion(resized, { box });
  }
  const image = openOnWhite(bytes, decoding).resize(to.width, to.height, { fit: 'fill', kernel });
  // With `extract`, sharp turns an image before it resizes it, which gives other pixels.
  if (box === undefined) return await toPixels(image);
  const [left, top, right, bottom] = box;
  return await toPixels(image.extract({ left, top, width: right - left, height: bottom - top }));
}

/** From this file size on, a JPEG is worth decoding at a reduced scale for a crop. */
const MIN_SCALED_DECODE_BYTES = 2 ** 18;

/**
 * Decodes a part of an image and stretches it to `shape`. Usually it crops and then resizes. A large JPEG may instead
 * be shrunk while it is decoded and cropped afterwards, which moves the box by at most half a pixel of the result.
 *
 * @throws Error if the image is corrupt or truncated
 */
export async function decodeCrop(
  bytes: Uint8Array,
  shape: ImageShape,
  options: DecodeOptions,
  chooseCrop: ChooseCrop,
): Promise<Uint8Array> {
  const { kernel = 'linear', decoding = 'viewer' } = options;
  const isLargeJpeg = bytes.length >= MIN_SCALED_DECODE_BYTES && maybeJpegTraits(bytes)?.isCmyk === false;
  const shrinksFirst = (isLargeJpeg && !isPilKernel(kernel)) || shrinksOnLoad(bytes, shape, options);
  if (!shrinksFirst) {
    // The box is drawn once, even if the first decoder gives up on the file.
    let box: Box | undefined;
    const chooseOnce: ChooseCrop = (size) => (box ??= chooseCrop(size));
    const cropped = mustBeTurned(bytes, decoding) ? null : maybeDecodeInWorkspace(bytes, () => true, chooseOnce);
    if (cropped !== null) return fitPixels(cropped, shape, { kernel });
    return resizeCrop(await decodePixels(bytes, decoding, options), shape, { kernel }, chooseOnce);
  }
  return await withShortErrors(bytes, async () => {
    const size = await jpegSize(bytes, decoding);
    const [left, top, right, bottom] = chooseCrop(size);
    // The whole image is scaled so that the box gets the size of `shape`.
    const [scaleX, scaleY] = [shape.width / (right - left), shape.height / (bottom - top)];
    const [width, height] = [Math.round(size.width * scaleX), Math.round(size.height * scaleY)];
    const x = Math.min(Math.round(left * scaleX), width - shape.width);
    const y = Math.min(Math.round(top * scaleY), height - shape.height);
    const box = [x, y, x + shape.width, y + shape.height] as const;
    return toChannels(await resizeJpeg(bytes, options, size, { height, width }, box), shape.channels);
  });
}

/** Stretches a part of decoded pixels to `shape`. */
export function resizeCrop(
  pixels: Pixels,
  shape: ImageShape,
  { kernel = 'linear' }: ResizeOptions,
  chooseCrop: ChooseCrop,
): Promise<Uint8Array> {
  // `cropRegion` multiplies a box by `scale` if the image was halved, but this box is already in decoded pixels.
  const unscaled = { ...pixels, scale: 1 };
  return fitPixels(cropRegion(unscaled, { box: chooseCrop(pixels) }), shape, { kernel, fit: 'fill' });
}

/**
 * Decodes an image at its original size, or at half of it beyond `MAX_FULL_SIZE_PIXELS`. The result is RGB, or grey for
 * some grey files such as PGM.
 *
 * @throws Error if the image is corrupt, truncated or too large
 */
export async function decodePixels(
  bytes: Uint8Array,
  decoding: Decoding = 'viewer',
  options: RangeOptions = {},
): Promise<Reduced<Pixels>> {
  return (await maybeDecodeSpecialFormat(bytes, decoding, options)) ?? (await decodeUsualFormat(bytes, decoding));
}
