import { type PixelLoops, PLAIN_LOOPS } from './loops.ts';
import { type Pixels, toChannels } from './pixels.ts';
import { resample, type ResampleFilter } from './resample.ts';
import { shrinkHeight, shrinkWidth, shrunkSide } from './vips-axis.ts';
import { enlarge } from './vips-enlarge.ts';
import { roundHalfEven, type VipsKernel } from './vips-weights.ts';

export type ResizeKernel = VipsKernel | `pil-${ResampleFilter}`;

export interface FitOptions {
  /** `fill` stretches both sides. `cover` keeps the aspect ratio and crops the centre. */
  readonly fit: 'fill' | 'cover';
  /** Kernels named `pil-…` match PIL bit for bit, and the others match libvips. */
  readonly kernel: ResizeKernel;
  /**
   * Resizes to the input's size divided by this fraction, then crops the centre, like timm's `crop_pct`. For an input of 224 pixels,
   * 0.875 with `cover` is torchvision's `Resize(256)` and `CenterCrop(224)`.
   */
  readonly cropFraction?: number | undefined;
  /** Default: those in plain JavaScript. */
  readonly loops?: PixelLoops;
}

type Size = Pick<Pixels, 'height' | 'width'>;

/** Resizes and crops an image to a network's input size, and converts its channels. Normalization happens later. */
export function fitPixels(image: Pixels, shape: Omit<Pixels, 'values'>, options: FitOptions): Pixels {
  const { height, width, channels } = shape;
  const { cropFraction } = options;
  const fitted =
    cropFraction === undefined
      ? cropWithOffset(resize(image, shape, options), height, width, sharpCropOffset)
      : centerCrop(resize(image, sizeBeforeCrop(shape, cropFraction), options), shape);
  return { height, width, channels, values: toChannels(fitted, channels) };
}

/** Returns the size that an image is resized to before its centre is cropped to `size`. */
export function sizeBeforeCrop({ height, width }: Size, cropFraction = 1): Size {
  return { height: Math.floor(height / cropFraction), width: Math.floor(width / cropFraction) };
}

/** Crops as torchvision's `CenterCrop` does. The image must be at least as large as `size`. */
export function centerCrop(image: Pixels, { height, width }: Size): Pixels {
  return cropWithOffset(image, height, width, (excess) => roundHalfEven(excess / 2));
}

/** Rounds up as the image library sharp does, whereas torchvision rounds to even. Trained models rely on this. */
function sharpCropOffset(excess: number): number {
  return Math.floor((excess + 1) / 2);
}

/** A libvips kernel returns exactly this size. A PIL kernel with `cover` may leave a longer side, which the caller crops. */
function resize(image: Pixels, { height, width }: Size, { fit, kernel, loops = PLAIN_LOOPS }: FitOptions): Pixels {
  if (image.height === height && image.width === width) return image;
  if (kernel === 'linear' || kernel === 'cubic' || kernel === 'lanczos3') {
    const [shrinkX, shrinkY] = [image.width / width, image.height / height];
    if (fit === 'fill')
      return vipsResize(image, Math.min(shrinkX, image.width), Math.min(shrinkY, image.height), kernel, loops);
    // The smaller factor covers the target, and no side shrinks below one pixel.
    const shrink = Math.min(shrinkX, shrinkY, image.width, image.height);
    // libvips computes only the pixels that the crop keeps, so its rounding depends on where the crop starts.
    const corner = {
      top: sharpCropOffset(shrunkSide(image.height, shrink) - height),
      left: sharpCropOffset(shrunkSide(image.width, shrink) - width),
    };
    return cropWithOffset(vipsResize(image, shrink, shrink, kernel, loops, corner), height, width, sharpCropOffset);
  }
  const filter = kernel.slice('pil-'.length) as ResampleFilter;
  const size = pilResizedSize(image, { height, width }, fit);
  return resample(image, size.height, size.width, filter, loops);
}

/** Returns the size that a PIL kernel resizes an image to, before any crop. */
export function pilResizedSize(image: Size, { height, width }: Size, fit: FitOptions['fit']): Size {
  if (fit === 'fill') return { height, width };
  // As in torchvision, the short side gets the target size, and the long side is scaled alike and truncated.
  const scale = Math.max(height / image.height, width / image.width);
  // The 1e-9 keeps a product that should be an integer from being truncated to the one below.
  const covered = (side: number, min: number): number => Math.max(min, Math.trunc(side * scale + 1e-9));
  return { height: covered(image.height, height), width: covered(image.width, width) };
}

/** Crops an image. Given the number of excess rows or columns, `offsetOf` returns how many to drop at the top or left. */
function cropWithOffset(image: Pixels, height: number, width: number, offsetOf: (excess: number) => number): Pixels {
  if (image.height === height && image.width === width) return image;
  const { channels, values } = image;
  const [top, left] = [offsetOf(image.height - height), offsetOf(image.width - width)];
  const cropped = new Uint8Array(height * width * channels);
  for (let row = 0; row < height; row++) {
    const begin = ((top + row) * image.width + left) * channels;
    cropped.set(values.subarray(begin, begin + width * channels), row * width * channels);
  }
  return { height, width, channels, values: cropped };
}

/** This is the top left corner of the crop that follows. libvips computes only that crop, so its rounding depends on the corner. */
interface Corner {
  readonly top: number;
  readonly left: number;
}

/**
 * Resizes like libvips 8.18, bit for bit (libvips/resample/resize.c). It shrinks the height and then the width, with a
 * box filter for the integer factor and the kernel for the rest. It upscales by interpolation. Weights have 12
 * fractional bits, and coordinates are rounded to 1/64 pixel.
 *
 * @param shrinkX, shrinkY Each side is divided by its factor and rounded.
 */
function vipsResize(
  image: Pixels,
  shrinkX: number,
  shrinkY: number,
  kernel: VipsKernel,
  loops: PixelLoops,
  { top, left }: Corner = { top: 0, left: 0 },
): Pixels {
  // libvips inverts the scale twice. Simplifying that would change the rounding.
  const [scaleX, scaleY] = [Math.max(1 / shrinkX, 1 / image.width), Math.max(1 / shrinkY, 1 / image.height)];
  let result = image;
  if (scaleY < 1) result = shrinkHeight(result, 1 / scaleY, kernel, top, loops);
  if (scaleX < 1) result = shrinkWidth(result, 1 / scaleX, kernel, left, loops);
  if (scaleX <= 1 && scaleY <= 1) return result;
  return enlarge(result, Math.max(1, scaleX), Math.max(1, scaleY), kernel, left, loops);
}
