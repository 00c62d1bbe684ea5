import type { Pixels } from './pixels.ts';
import { nearestSubpixel, SHIFT, type VipsKernel, vipsWeights } from './vips-weights.ts';

// This shrinks an image along one axis, bit for bit as the image library libvips does. From 1000 pixels to 100, a box
// filter first averages every 5 pixels, and an interpolation kernel then shrinks by the remaining factor of 2.

/** A box filter runs first, and leaves at least this factor for the resampling kernel, like PIL's `reducing_gap`. */
const REDUCING_GAP = 2;

/**
 * libvips works in tiles. It computes the source coordinate at a tile's start, and then advances it by additions. Their
 * rounding errors affect the pixels, so the tiles must start at the same positions here.
 */
type IsTileStart = (position: number) => boolean;

/** libvips computes this many rows at a time (VIPS__FATSTRIP_HEIGHT). */
const STRIP_ROWS = 16;

/** Returns a side's length after shrinking, rounded to the nearest pixel. */
export function shrunkSide(length: number, shrink: number): number {
  return Math.floor(length / shrink + 0.5);
}

/**
 * Divides the width by `shrink`, which is at least 1 (libvips/resample/reduceh.cpp).
 * @param left The first column of the result that the caller will keep.
 */
export function shrinkWidth(image: Pixels, shrink: number, kernel: VipsKernel, left: number): Pixels {
  const { height, width, channels, values } = image;
  // Each row is one line to filter (see `Lines`). Rows are `stride` values apart, and their pixels `step` values.
  const lines = { count: height, stride: width * channels, length: width, step: channels, numValues: channels };
  const isTileStart: IsTileStart = (position) => position === left; // One tile spans all kept columns.
  const { length, values: result } = shrinkAxis(lines, values, shrink, kernel, isTileStart);
  return { height, width: length, channels, values: result };
}

/**
 * Divides the height by `shrink`, which is at least 1 (libvips/resample/reducev.cpp).
 * @param top The first row of the result that the caller will keep.
 */
export function shrinkHeight(image: Pixels, shrink: number, kernel: VipsKernel, top: number): Pixels {
  const { height, width, channels, values } = image;
  // The whole image is one line, whose positions are its rows.
  const lines = { count: 1, stride: 0, length: height, step: width * channels, numValues: width * channels };
  const isTileStart: IsTileStart = (position) => (position - top) % STRIP_ROWS === 0;
  const { length, values: result } = shrinkAxis(lines, values, shrink, kernel, isTileStart);
  return { height: length, width, channels, values: result };
}

/**
 * This is a strided view for filtering along one axis. It has `count` lines that are `stride` values apart. Each line
 * has `length` positions that are `step` values apart, and each position has `numValues` values with the same weights.
 */
interface Lines {
  readonly count: number;
  readonly stride: number;
  readonly length: number;
  readonly step: number;
  readonly numValues: number;
}

interface Reduced {
  readonly length: number;
  readonly values: Uint8Array;
}

function shrinkAxis(
  lines: Lines,
  values: Uint8Array,
  shrink: number,
  kernel: VipsKernel,
  isTileStart: IsTileStart,
): Reduced {
  const outLength = shrunkSide(lines.length, shrink);
  // The output length is rounded, so the output covers this many more input pixels than exist. It may be negative.
  const extraPixels = outLength * shrink - lines.length;
  const boxSize = Math.max(1, Math.floor(lines.length / outLength / REDUCING_GAP));
  const boxed = boxSize === 1 ? { length: lines.length, values } : boxShrink(lines, values, boxSize);
  const residualShrink = shrink / boxSize;
  if (residualShrink === 1) return boxed;
  const { count, step, numValues } = lines;
  const boxedLines = { count, stride: boxed.length * step, length: boxed.length, step, numValues };
  return kernelShrink(boxedLines, boxed.values, outLength, residualShrink, extraPixels / boxSize, kernel, isTileStart);
}

/** Averages groups of `boxSize` positions. The last position is repeated to fill its group (libvips/resample/shrinkv.c). */
function boxShrink({ count, stride, length, step, numValues }: Lines, values: Uint8Array, boxSize: number): Reduced {
  const outLength = Math.ceil(length / boxSize);
  const result = new Uint8Array(count * outLength * step);
  const multiplier = Math.floor(2 ** 32 / (256 * boxSize)); // This is 1 / boxSize, with 24 fractional bits.
  const rounding = boxSize >> 1;
  for (let line = 0; line < count; line++) {
    for (let position = 0; position < outLength; position++) {
      for (let valueIndex = 0; valueIndex < numValues; valueIndex++) {
        let sum = rounding;
        for (let i = 0; i < boxSize; i++) {
          sum += values[line * stride + Math.min(length - 1, position * boxSize + i) * step + valueIndex] as number;
        }
        // The multiplication and shift divide by `boxSize` in fixed point.
        result[(line * outLength + position) * step + valueIndex] = Math.imul(sum, multiplier) >>> 24;
      }
    }
  }
  return { length: outLength, values: result };
}

/** Shrinks along one axis with an interpolation kernel, rounding exactly as libvips does. */
function kernelShrink(
  { count, stride, length, step, numValues }: Lines,
  values: Uint8Array,
  outLength: number,
  shrink: number,
  extraPixels: number,
  kernel: VipsKernel,
  isTileStart: IsTileStart,
): Reduced {
  const { weights, numPoints: numTaps } = vipsWeights(kernel, shrink);
  const numTapsBefore = Math.ceil(numTaps / 2) - 1;
  const result = new Uint8Array(count * outLength * step);
  const tapOffsets = new Int32Array(numTaps);
  // This is extraPixels / 2 − 0.5, in libvips's order of operations. Its −0.5 cancels the one below, so an output
  // pixel's centre maps to (position + 0.5) · shrink − extraPixels / 2, and each end gets half of the extra pixels.
  const offset = (1 + extraPixels) / 2 - 1;
  let sourceCoordinate = 0;
  for (let position = 0; position < outLength; position++, sourceCoordinate += shrink) {
    if (position === 0 || isTileStart(position)) sourceCoordinate = (position + 0.5) * shrink - 0.5 - offset;
    const first = Math.trunc(sourceCoordinate) - numTapsBefore;
    const taps = weights[nearestSubpixel(sourceCoordinate)] as Int32Array;
    // Clamping for every value in the inner loop would take most of the time.
    for (let i = 0; i < numTaps; i++) tapOffsets[i] = Math.min(length - 1, Math.max(0, first + i)) * step;
    for (let line = 0; line < count; line++) {
      for (let valueIndex = 0; valueIndex < numValues; valueIndex++) {
        const begin = line * stride + valueIndex;
        // The taps have SHIFT fractional bits. The sum starts at one half, so that the shift below rounds it.
        let sum = 1 << (SHIFT - 1);
        for (let i = 0; i < numTaps; i++) {
          sum += Math.imul(taps[i] as number, values[begin + (tapOffsets[i] as number)] as number);
        }
        const value = sum >> SHIFT;
        result[(line * outLength + position) * step + valueIndex] = value < 0 ? 0 : value > 255 ? 255 : value;
      }
    }
  }
  return { length: outLength, values: result };
}
