import type { Pixels } from './pixels.ts';
import { alongColumns, alongRows } from './vips-axis.ts';
import { enlarge } from './vips-enlarge.ts';
import type { VipsKernel } from './vips-weights.ts';

/**
 * This is the top left corner of the crop that follows. libvips computes only that crop, so its rounding depends on the
 * corner.
 */
export interface Corner {
  readonly top: number;
  readonly left: number;
}

/**
 * Resizes like libvips 8.18, bit for bit (libvips/resample/resize.c). It shrinks the height and then the width, with a
 * box filter for the integer factor and the kernel for the rest. It upscales by interpolation. Weights have 12
 * fractional bits, and coordinates are rounded to 1/64 pixel.
 *
 * @param hshrink, vshrink Each side is divided by its factor and rounded.
 */
export function vipsResize(
  image: Pixels,
  hshrink: number,
  vshrink: number,
  kernel: VipsKernel,
  { top, left }: Corner = { top: 0, left: 0 },
): Pixels {
  // libvips inverts the scale twice. Simplifying that would change the rounding.
  const [hscale, vscale] = [Math.max(1 / hshrink, 1 / image.width), Math.max(1 / vshrink, 1 / image.height)];
  let result = image;
  if (vscale < 1) result = alongColumns(result, 1 / vscale, kernel, top);
  if (hscale < 1) result = alongRows(result, 1 / hscale, kernel, left);
  if (hscale <= 1 && vscale <= 1) return result;
  return enlarge(result, Math.max(1, hscale), Math.max(1, vscale), kernel, left);
}
