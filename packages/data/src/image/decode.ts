import {
  centerCrop,
  fitPixels as fitPixelsInJs,
  pilResizedSize,
  type Pixels,
  type ResizeKernel,
  sizeBeforeCrop,
  toChannels,
} from '@circlet/pixels';
import type { Sharp } from 'sharp';
import type { ImageShape } from '../contract.ts';
import type { Decoding } from '../core/image-dataset.ts';
import { cropRegion } from '../transforms/crop-region.ts';
import type { ChooseCrop } from '../transforms/random-resized-crop.ts';
import { maybeDecodeBmp } from './bmp.ts';
import { maybeReadDeepImage } from './deep-image.ts';
import { decodeHeic } from './heic.ts';
import { maybeDecodeNetpbm } from './netpbm.ts';
import {
  halveIfHuge,
  headOf,
  isHeic,
  openWithSharp,
  type Reduced,
  sizeOf,
  TIFF,
  withShortErrors,
} from './sharp-input.ts';
import { loadSharp } from './sharp.ts';
import { maybeDecodeSmallJpeg, maybeJpegTraits } from './small-jpeg.ts';
import { maybeDecodeSmallPng } from './small-png.ts';
import { rangeFor, type RangeOptions, toEightBits } from './value-range.ts';

/** These options say how an image is resized to the target shape. */
export interface ResizeOptions extends RangeOptions {
  /** `fill` stretches both sides, as re-ID and face models do. `cover` keeps the aspect ratio and crops the centre. Default: `fill`. */
  readonly fit?: 'fill' | 'cover';
  /**
   * Kernels named `pil-…` match PIL bit for bit. The others are libvips' and faster. On average they differ from PIL by
   * 0.2 grey levels when shrinking and 1.8 when enlarging. Default: `linear`.
   */
  readonly kernel?: ResizeKernel;
  /**
   * Decodes a JPEG that is at least twice as large as needed at a reduced scale, like PIL's `draft`, and finishes
   * with libvips' kernel. Without it, `pil-…` kernels decode every image in full. Default: false.
   */
  readonly shrinkOnLoad?: boolean | undefined;
  /** Resizes to the target size divided by this fraction, then crops the centre, like timm's `crop_pct`. Default: no such crop. */
  readonly cropFraction?: number | undefined;
  /** Stretches small images by averaging areas, so that the result barely depends on their size. Fingerprints need that. */
  readonly averagesAreas?: boolean;
}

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
 * @param landmarks If five facial landmarks are given, the face is aligned by them (docs/data.md).
 * @throws Error if the image is corrupt or truncated
 */
export async function decodeImage(
  bytes: Uint8Array,
  shape: ImageShape,
  options: DecodeOptions,
  landmarks?: readonly number[],
): Promise<Uint8Array> {
  const { decoding = 'viewer' } = options;
  if (landmarks !== undefined)
    return fitPixels(cropRegion(await decodePixels(bytes, decoding, options), { landmarks }), shape, options);
  // Face crops already have the right size, and are decoded so fast that the checks for other formats would matter.
  const small = await maybeDecodeUprightJpeg(bytes, decoding, sizeBeforeCrop(shape, options.cropFraction));
  if (small !== null) return fitPixels(small, shape, options);
  const special =
    (await maybeDecodeSpecialFormat(bytes, decoding, options)) ?? (await maybeShrinkOnLoad(bytes, shape, options));
  if (special !== null) return fitPixels(special, shape, options);
  if (isPilKernel(options.kernel) || (options.averagesAreas === true && bytes.length <= MAX_AVERAGED_FILE_BYTES))
    return fitPixels(await decodeUsualFormat(bytes, decoding), shape, options);
  return await withShortErrors(bytes, () => resizeWithSharp(openOnWhite(bytes, decoding), shape, options));
}

/** Half the size is libjpeg's first reduced scale. Smaller images keep PIL's exact pixels. */
const MIN_SHRINK_ON_LOAD = 2;

/** Tells whether `shrinkOnLoad` applies to a file that is resized to `size`. */
function shrinksOnLoad(bytes: Uint8Array, size: Omit<ImageShape, 'channels'>, options: ResizeOptions): boolean {
  const jpeg = options.shrinkOnLoad === true ? maybeJpegTraits(bytes) : null;
  return jpeg?.isCmyk === false && jpeg.numPixels >= MIN_SHRINK_ON_LOAD ** 2 * size.height * size.width;
}

/** Shrinks a large JPEG to the size that a PIL kernel would give it, which leaves only the crop to do. */
async function maybeShrinkOnLoad(bytes: Uint8Array, shape: ImageShape, options: DecodeOptions): Promise<Pixels | null> {
  const { kernel, fit = 'fill', cropFraction, decoding = 'viewer' } = options;
  const target = sizeBeforeCrop(shape, cropFraction);
  if (!isPilKernel(kernel) || !shrinksOnLoad(bytes, target, options)) return null;
  return await withShortErrors(bytes, async () => {
    const image = openOnWhite(bytes, decoding);
    const { height, width } = pilResizedSize(await sizeOf(image, decoding), target, fit);
    return await toPixels(image.resize(width, height, { fit: 'fill', kernel: vipsKernelOf(kernel) }));
  });
}

/** Despite `averagesAreas`, larger files and images are left to libvips, which is faster and does not enlarge them. */
const MAX_AVERAGED_FILE_BYTES = 2 ** 15;
const MAX_AVERAGED_PIXELS = 2 ** 18;

/** From this file size on, a JPEG is worth decoding at a reduced scale for a crop. */
const MIN_SCALED_DECODE_BYTES = 2 ** 18;

/**
 * Decodes a part of an image and stretches it to `shape`. With a libvips kernel or `shrinkOnLoad` a large JPEG is shrunk while it is decoded and cropped
 * afterwards, which moves the box by at most half a pixel of the result.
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
  if ((isPilKernel(kernel) || !isLargeJpeg) && !shrinksOnLoad(bytes, shape, options)) {
    return resizeCrop(await decodePixels(bytes, decoding, options), shape, { kernel }, chooseCrop);
  }
  return await withShortErrors(bytes, async () => {
    const image = openOnWhite(bytes, decoding);
    const size = await sizeOf(image, decoding);
    const [left, top, right, bottom] = chooseCrop(size);
    const [scaleX, scaleY] = [shape.width / (right - left), shape.height / (bottom - top)];
    const [width, height] = [Math.round(size.width * scaleX), Math.round(size.height * scaleY)];
    image.resize(width, height, { fit: 'fill', kernel: vipsKernelOf(kernel) }).extract({
      left: Math.min(Math.round(left * scaleX), width - shape.width),
      top: Math.min(Math.round(top * scaleY), height - shape.height),
      width: shape.width,
      height: shape.height,
    });
    return toChannels(await toPixels(image), shape.channels);
  });
}

/** Stretches a part of decoded pixels to `shape`. */
export function resizeCrop(
  pixels: Pixels,
  shape: ImageShape,
  { kernel = 'linear' }: ResizeOptions,
  chooseCrop: ChooseCrop,
): Promise<Uint8Array> {
  // The box is chosen in these pixels, also if they are fewer than the file's.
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

async function decodeUsualFormat(bytes: Uint8Array, decoding: Decoding): Promise<Reduced<Pixels>> {
  return (
    (await maybeDecodeUprightJpeg(bytes, decoding)) ??
    (await withShortErrors(bytes, () => toPixelsHalvedIfHuge(openOnWhite(bytes, decoding), decoding)))
  );
}

/** Decodes the files whose pixels do not come out of sharp's usual pipeline. */
async function maybeDecodeSpecialFormat(
  bytes: Uint8Array,
  decoding: Decoding,
  options: RangeOptions,
): Promise<Reduced<Pixels> | null> {
  // A deep image has more than 8 bits. Without a range of values to map to 8 bits, it is decoded like any other.
  const deep = await maybeReadDeepImage(bytes, decoding);
  const range = deep && rangeFor(deep, options);
  if (deep !== null && range !== null) return { ...toEightBits(deep, range), scale: deep.scale };
  if (isHeic(bytes)) return decodeHeic(bytes);
  const pixels = maybeDecodeNetpbm(bytes) ?? maybeDecodeSmallPng(bytes);
  if (pixels !== null || decoding === 'version-1') return pixels;
  return maybeDecodeBmp(bytes) ?? (await withShortErrors(bytes, () => maybeDecodeCmyk(bytes, decoding)));
}

/** The fast decoder knows nothing of orientations, so it leaves files with EXIF data to sharp. */
async function maybeDecodeUprightJpeg(
  bytes: Uint8Array,
  decoding: Decoding,
  size?: Pick<ImageShape, 'height' | 'width'>,
): Promise<Pixels | null> {
  if (decoding === 'viewer' && maybeJpegTraits(bytes)?.hasExif === true) return null;
  return await maybeDecodeSmallJpeg(bytes, size);
}

/**
 * libvips converts CMYK by a generic print profile. PIL multiplies the inks instead, and so do browsers if the file has no profile.
 * A viewer uses the file's own profile where there is one.
 */
async function maybeDecodeCmyk(bytes: Uint8Array, decoding: Decoding): Promise<Reduced<Pixels> | null> {
  if (maybeJpegTraits(bytes)?.isCmyk !== true && !TIFF.test(headOf(bytes))) return null;
  const { space, channels, depth, hasProfile } = await openWithSharp(bytes, decoding).metadata();
  if (space !== 'cmyk' || channels !== 4 || depth !== 'uchar') return null;
  if (hasProfile && decoding === 'viewer')
    return await toPixelsHalvedIfHuge(openWithSharp(bytes, decoding, /* ignoreIcc */ false), decoding);
  const inks = openWithSharp(bytes, decoding).pipelineColourspace('cmyk').toColourspace('cmyk');
  const reduction = await halveIfHuge(inks, decoding);
  const { data, info } = await inks.raw().toBuffer({ resolveWithObject: true });
  // RGB [pixels, 3] overwrites CMYK [pixels, 4] in place. R = (255 − C) · (255 − K) / 255, and likewise G and B.
  const values = data.subarray(0, info.height * info.width * 3);
  for (let index = 0; index < values.length; index++) {
    const cmykOffset = 4 * Math.floor(index / 3);
    values[index] = Math.round(
      ((255 - (data[cmykOffset + (index % 3)] as number)) * (255 - (data[cmykOffset + 3] as number))) / 255,
    );
  }
  return { height: info.height, width: info.width, channels: 3, values, ...reduction };
}

function openOnWhite(bytes: Uint8Array, decoding: Decoding): Sharp {
  return openWithSharp(bytes, decoding).flatten({ background: '#ffffff' });
}

/**
 * An image is resized in JavaScript, with the same result as libvips, if input and output together have at most this
 * many values. Beyond that, libvips' SIMD code outweighs the 3 ms that its pipeline costs.
 */
const MAX_JS_RESIZE_VALUES = 40_000;

/** Resizes decoded pixels to `shape`. */
export async function fitPixels(pixels: Pixels, shape: ImageShape, options: ResizeOptions): Promise<Uint8Array> {
  const { height, width, channels, values } = pixels;
  if (options.averagesAreas === true && height * width <= MAX_AVERAGED_PIXELS) return averageAreas(pixels, shape);
  const { kernel = 'linear', fit = 'fill', cropFraction } = options;
  const size = sizeBeforeCrop(shape, cropFraction);
  const hasTargetSize = height === size.height && width === size.width;
  const isSmall = values.length + size.height * size.width * channels <= MAX_JS_RESIZE_VALUES;
  if (hasTargetSize || isSmall || isPilKernel(kernel))
    return fitPixelsInJs(pixels, shape, { kernel, fit, cropFraction }).values;
  return await resizeWithSharp(loadSharp()(values, { raw: { height, width, channels } }), shape, options);
}

function isPilKernel(kernel: ResizeKernel | undefined): kernel is Extract<ResizeKernel, `pil-${string}`> {
  return kernel?.startsWith('pil-') ?? false;
}

function vipsKernelOf(kernel: ResizeKernel = 'linear'): Exclude<ResizeKernel, `pil-${string}`> {
  const counterparts = { 'pil-bilinear': 'linear', 'pil-bicubic': 'cubic', 'pil-lanczos': 'lanczos3' } as const;
  return isPilKernel(kernel) ? counterparts[kernel] : kernel;
}

/** Resizes to RGB even for grey targets, because libvips' conversion to grey differs from the usual luma (see `toChannels`). */
async function resizeWithSharp(image: Sharp, shape: ImageShape, options: ResizeOptions): Promise<Uint8Array> {
  const { height, width } = sizeBeforeCrop(shape, options.cropFraction);
  const kernel = vipsKernelOf(options.kernel);
  const pixels = await toPixels(image.resize(width, height, { fit: options.fit ?? 'fill', kernel }));
  if (pixels.height !== height || pixels.width !== width) {
    throw new Error(`decoded to ${pixels.height}×${pixels.width}, expected ${height}×${width}`);
  }
  return toChannels(centerCrop(pixels, shape), shape.channels);
}

async function toPixelsHalvedIfHuge(image: Sharp, decoding: Decoding): Promise<Reduced<Pixels>> {
  const reduction = await halveIfHuge(image, decoding);
  return { ...(await toPixels(image)), ...reduction };
}

async function toPixels(image: Sharp): Promise<Pixels> {
  const raw = image.toColourspace('srgb').raw({ depth: 'uchar' });
  const { data, info } = await raw.toBuffer({ resolveWithObject: true });
  const { height, width, channels } = info;
  if (channels !== 3 || data.length !== height * width * 3) {
    throw new Error(`decoded to ${height}×${width}×${channels}, expected three channels`);
  }
  return { height, width, channels: 3, values: data };
}

/** Stretches an image to `shape` by averaging the area under each new pixel, like OpenCV's `INTER_AREA`. It blurs nothing. */
function averageAreas(pixels: Pixels, shape: ImageShape): Uint8Array {
  const { height, width, channels, values } = pixels;
  // The height is resized as [1, H, W · C], and then the width as [new H, W, C].
  const rows = averageAxis(values, 1, height, shape.height, width * channels);
  const averaged = new Uint8ClampedArray(averageAxis(rows, shape.height, width, shape.width, channels));
  return toChannels({ ...shape, channels, values: new Uint8Array(averaged.buffer) }, shape.channels);
}

/** Resizes the middle axis of [outer, length, inner] to `newLength`. */
function averageAxis(
  values: Uint8Array | Float32Array,
  outer: number,
  length: number,
  newLength: number,
  inner: number,
): Float32Array {
  const result = new Float32Array(outer * newLength * inner);
  const scale = length / newLength;
  for (let to = 0; to < newLength; to++) {
    const [begin, end] = [to * scale, Math.min(length, (to + 1) * scale)];
    for (let from = Math.floor(begin); from < end; from++) {
      const weight = (Math.min(end, from + 1) - Math.max(begin, from)) / scale;
      for (let line = 0; line < outer; line++) {
        const source = (line * length + from) * inner;
        const target = (line * newLength + to) * inner;
        for (let at = 0; at < inner; at++) {
          result[target + at] = (result[target + at] as number) + weight * (values[source + at] as number);
        }
      }
    }
  }
  return result;
}
