// This file resizes images, either with the loops of simd-loops.ts or with the library sharp, which wraps libvips.
import {
  centerCrop,
  fitPixels as fitWithLoops,
  type Pixels,
  type ResizeKernel,
  sizeBeforeCrop,
  toChannels,
} from '@circlet/pixels';
import type { Sharp } from 'sharp';
import type { ImageShape } from '../contract.ts';
import type { Known } from '../known-options.ts';
import { toPixels } from './decode-formats.ts';
import { ownValues, SIMD_LOOPS } from './simd-loops.ts';
import { loadSharp } from './sharp.ts';
import type { RangeOptions } from './value-range.ts';

/** These options say how an image is resized to the target shape. */
export interface ResizeOptions extends RangeOptions {
  /** `fill` stretches both sides, as re-ID and face models do. `cover` keeps the aspect ratio and crops the centre. Default: `fill`. */
  readonly fit?: 'fill' | 'cover';
  /**
   * Kernels named `pil-…` match PIL bit for bit. The others are libvips'. On average they differ from PIL by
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

export const RESIZE_OPTIONS: Known<ResizeOptions> = {
  fit: ['fill', 'cover'],
  kernel: true,
  shrinkOnLoad: true,
  cropFraction: true,
  averagesAreas: true,
  valueRange: true,
  isPreview: true,
  onRangeNote: true,
};

/** Despite `averagesAreas`, a larger image is resized with a kernel, which is faster. */
const MAX_AVERAGED_PIXELS = 2 ** 18;

/** The loops block their thread for about a millisecond for each megapixel. Beyond this size, libvips' threads take over. */
const MAX_BLOCKING_PIXELS = 2 ** 22;
/** Cubic enlarging has no SIMD loop. Beyond this many values of output, libvips outweighs the 3 ms that its pipeline costs. */
const MAX_CUBIC_VALUES = 40_000;

/** Resizes decoded pixels to `shape`. They may lie in the workspace. */
export async function fitPixels(pixels: Pixels, shape: ImageShape, options: ResizeOptions): Promise<Uint8Array> {
  const { height, width, channels, values } = pixels;
  if (options.averagesAreas === true && height * width <= MAX_AVERAGED_PIXELS) return averageAreas(pixels, shape);
  const { kernel = 'linear', fit = 'fill', cropFraction } = options;
  const size = sizeBeforeCrop(shape, cropFraction);
  const enlarges = height < size.height || width < size.width;
  const isSlow = enlarges && kernel !== 'linear' && size.height * size.width * channels > MAX_CUBIC_VALUES;
  if (isPilKernel(kernel) || (!isSlow && !isPadded(options) && height * width <= MAX_BLOCKING_PIXELS))
    return ownValues(fitWithLoops(pixels, shape, { kernel, fit, cropFraction, loops: SIMD_LOOPS }).values);
  return await resizeWithSharp(loadSharp()(ownValues(values), { raw: { height, width, channels } }), shape, options);
}

/** A preview keeps its aspect ratio with white padding, because a crop would cut off a standing person's head. */
function isPadded({ fit, isPreview }: ResizeOptions): boolean {
  return fit === 'cover' && isPreview === true;
}

export function isPilKernel(kernel: ResizeKernel | undefined): kernel is Extract<ResizeKernel, `pil-${string}`> {
  return kernel?.startsWith('pil-') ?? false;
}

export function vipsKernelOf(kernel: ResizeKernel = 'linear'): Exclude<ResizeKernel, `pil-${string}`> {
  const counterparts = { 'pil-bilinear': 'linear', 'pil-bicubic': 'cubic', 'pil-lanczos': 'lanczos3' } as const;
  return isPilKernel(kernel) ? counterparts[kernel] : kernel;
}

/** Resizes to RGB even for grey targets, because libvips' conversion to grey differs from the usual luma (see `toChannels`). */
export async function resizeWithSharp(image: Sharp, shape: ImageShape, options: ResizeOptions): Promise<Uint8Array> {
  const { height, width } = sizeBeforeCrop(shape, options.cropFraction);
  const kernel = vipsKernelOf(options.kernel);
  const fit = isPadded(options) ? 'contain' : (options.fit ?? 'fill');
  const pixels = await toPixels(image.resize(width, height, { fit, kernel, background: 'white' }));
  if (pixels.height !== height || pixels.width !== width) {
    throw new Error(`decoded to ${pixels.height}×${pixels.width}, expected ${height}×${width}`);
  }
  return toChannels(centerCrop(pixels, shape), shape.channels);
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
