import type { PixelLoops, Taps } from './loops.ts';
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
export function shrinkWidth(
  image: Pixels,
  shrink: number,
  kernel: VipsKernel,
  left: number,
  loops: PixelLoops,
): Pixels {
  const isTileStart: IsTileStart = (position) => position === left; // One tile spans all kept columns.
  return passesFor(image.width, shrink, kernel, isTileStart).reduce(
    (each, taps) => loops.filterWidth(each, taps),
    image,
  );
}

/**
 * Divides the height by `shrink`, which is at least 1 (libvips/resample/reducev.cpp).
 * @param top The first row of the result that the caller will keep.
 */
export function shrinkHeight(
  image: Pixels,
  shrink: number,
  kernel: VipsKernel,
  top: number,
  loops: PixelLoops,
): Pixels {
  const isTileStart: IsTileStart = (position) => (position - top) % STRIP_ROWS === 0;
  return passesFor(image.height, shrink, kernel, isTileStart).reduce(
    (each, taps) => loops.filterHeight(each, taps),
    image,
  );
}

function passesFor(length: number, shrink: number, kernel: VipsKernel, isTileStart: IsTileStart): Taps[] {
  const outLength = shrunkSide(length, shrink);
  // The output length is rounded, so the output covers this many more input pixels than exist. It may be negative.
  const extraPixels = outLength * shrink - length;
  const boxSize = Math.max(1, Math.floor(length / outLength / REDUCING_GAP));
  const box = boxSize === 1 ? [] : [boxTaps(length, boxSize)];
  const residualShrink = shrink / boxSize;
  if (residualShrink === 1) return box;
  const boxedLength = Math.ceil(length / boxSize);
  return [...box, kernelTaps(boxedLength, outLength, residualShrink, extraPixels / boxSize, kernel, isTileStart)];
}

/** Averages groups of `boxSize` positions (libvips/resample/shrinkv.c). */
function boxTaps(length: number, boxSize: number): Taps {
  const multiplier = Math.floor(2 ** 32 / (256 * boxSize)); // This is 1 / boxSize, with 24 fractional bits.
  const taps = blankTaps(length, Math.ceil(length / boxSize), boxSize, (boxSize >> 1) * multiplier, 24);
  const weights = new Int32Array(boxSize).fill(multiplier);
  for (let position = 0; position < taps.first.length; position++)
    setTaps(taps, length, position, position * boxSize, weights);
  return taps;
}

/** Shrinks with an interpolation kernel, rounding exactly as libvips does. */
function kernelTaps(
  length: number,
  outLength: number,
  shrink: number,
  extraPixels: number,
  kernel: VipsKernel,
  isTileStart: IsTileStart,
): Taps {
  const { weights, numPoints } = vipsWeights(kernel, shrink);
  const numPointsBefore = Math.ceil(numPoints / 2) - 1;
  const taps = blankTaps(length, outLength, numPoints, 1 << (SHIFT - 1), SHIFT);
  // This is extraPixels / 2 − 0.5, in libvips's order of operations. Its −0.5 cancels the one below, so an output
  // pixel's centre maps to (position + 0.5) · shrink − extraPixels / 2, and each end gets half of the extra pixels.
  const offset = (1 + extraPixels) / 2 - 1;
  let sourceCoordinate = 0;
  for (let position = 0; position < outLength; position++, sourceCoordinate += shrink) {
    if (position === 0 || isTileStart(position)) sourceCoordinate = (position + 0.5) * shrink - 0.5 - offset;
    const begin = Math.trunc(sourceCoordinate) - numPointsBefore;
    setTaps(taps, length, position, begin, weights[nearestSubpixel(sourceCoordinate)] as Int32Array);
  }
  return taps;
}

function blankTaps(length: number, outLength: number, numPoints: number, rounding: number, shift: number): Taps {
  const numTaps = Math.min(length, numPoints);
  return { first: new Int32Array(outLength), weights: new Int32Array(outLength * numTaps), numTaps, rounding, shift };
}

/** Sets the weights of an output position. The edges are repeated, so an edge also gets the weights that lie beyond it. */
function setTaps(taps: Taps, length: number, position: number, begin: number, weights: Int32Array): void {
  const first = Math.max(0, Math.min(begin, length - taps.numTaps));
  taps.first[position] = first;
  for (let i = 0; i < weights.length; i++) {
    const at = position * taps.numTaps + Math.max(0, Math.min(begin + i, length - 1)) - first;
    taps.weights[at] = (taps.weights[at] as number) + (weights[i] as number);
  }
}
