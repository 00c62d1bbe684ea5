import type { Pixels } from './pixels.ts';
import { nearestSubpixel, SUBPIXELS, SHIFT, type VipsKernel } from './vips-weights.ts';

// Each output pixel maps to a coordinate in the source, and blends the source pixels around it, which are its taps. At
// scale 2, column 6 maps to 6 / 2 − 0.5 = 2.5, so its taps are the columns 1 to 4. The arithmetic follows libvips step
// by step, because a simpler formula would round differently.

/** This is 1 in fixed point. Adding half of it before `>> SHIFT` rounds to the nearest integer. */
const FIXED_ONE = 2 ** SHIFT;

/** libvips up to 8.18 shifts every source coordinate by this many pixels, at any scale (resize.c). */
const DISPLACEMENT = 0.5;

/** These are the four source pixels of an output pixel along one axis, and their weights. */
interface Taps {
  readonly from: readonly [number, number, number, number];
  /** The weights have 12 fractional bits. Bicubic has four. Bilinear blends `from[1]` and `from[2]` by one weight. */
  readonly weights: Int32Array;
}

/**
 * Upscales like libvips' affine transform (libvips/resample/affine.c, interpolate.c, bicubic.cpp). It is bilinear for
 * `linear` and Catmull-Rom otherwise, and repeats the edge pixels. Even a side with scale 1 is shifted by half a pixel.
 *
 * @param left The first column of the result that the caller will keep. The columns before it are not valid.
 */
export function enlarge(image: Pixels, hscale: number, vscale: number, kernel: VipsKernel, left: number): Pixels {
  // The steps are 1 / hscale and 1 / vscale, which libvips gets by inverting the 2×2 scaling matrix.
  const inverseDeterminant = 1 / (hscale * vscale);
  const columnStep = inverseDeterminant * vscale;
  const rowStep = inverseDeterminant * hscale;
  // libvips pads the source with a border, so that no coordinate is negative.
  const border = kernel === 'linear' ? 1 : 2;
  const sourceRow = (row: number): number => row * rowStep - DISPLACEMENT + border;
  // libvips multiplies only for the first column that is kept, and reaches the others by repeated addition.
  const sourceColumn = (column: number): number => {
    let coordinate = left * columnStep - DISPLACEMENT + border;
    for (let i = left; i < column; i++) coordinate += columnStep;
    return coordinate;
  };

  const width = Math.floor(image.width * hscale + 0.5);
  const height = Math.floor(image.height * vscale + 0.5);
  const columns = Array.from({ length: width }, (_, x) => tapsAt(sourceColumn(x), border, image.width, kernel));
  const rows = Array.from({ length: height }, (_, y) => tapsAt(sourceRow(y), border, image.height, kernel));
  return blendTaps(image, rows, columns, kernel);
}

/** Returns the taps around a coordinate, which includes the border, on an axis of `length` source pixels. */
function tapsAt(coordinate: number, border: number, length: number, kernel: VipsKernel): Taps {
  const pixel = Math.floor(coordinate) - border;
  const fraction = coordinate - Math.floor(coordinate);
  return {
    from: [clamp(pixel - 1, length), clamp(pixel, length), clamp(pixel + 1, length), clamp(pixel + 2, length)],
    weights: kernel === 'linear' ? Int32Array.of(Math.trunc(fraction * FIXED_ONE)) : catmullRom(coordinate),
  };
}

function clamp(pixel: number, length: number): number {
  return Math.min(length - 1, Math.max(0, pixel));
}

function blendTaps(image: Pixels, rows: readonly Taps[], columns: readonly Taps[], kernel: VipsKernel): Pixels {
  const { channels, values } = image;
  const interpolate = kernel === 'linear' ? bilinear : bicubic;
  const result = new Uint8Array(rows.length * columns.length * channels);
  const stride = image.width * channels;
  let outOffset = 0;
  for (const row of rows) {
    for (const column of columns) {
      for (let channel = 0; channel < channels; channel++) {
        const pixelAt = (y: number, x: number): number =>
          values[(row.from[y] as number) * stride + (column.from[x] as number) * channels + channel] as number;
        const value = interpolate(pixelAt, column.weights, row.weights);
        result[outOffset++] = value < 0 ? 0 : value > 255 ? 255 : value;
      }
    }
  }
  return { height: rows.length, width: columns.length, channels, values: result };
}

/** Reads one of the 4×4 taps. The source coordinate lies between (1, 1) and (2, 2). */
type PixelAt = (row: number, column: number) => number;

function bilinear(pixelAt: PixelAt, weightsX: Int32Array, weightsY: Int32Array): number {
  const [fractionX, fractionY] = [weightsX[0] as number, weightsY[0] as number];
  const lowerRight = (fractionY * fractionX) >> SHIFT;
  const upperRight = ((FIXED_ONE - fractionY) * fractionX) >> SHIFT;
  const [upperLeft, lowerLeft] = [FIXED_ONE - fractionY - upperRight, fractionY - lowerRight];
  const upper = upperLeft * pixelAt(1, 1) + upperRight * pixelAt(1, 2);
  const lower = lowerLeft * pixelAt(2, 1) + lowerRight * pixelAt(2, 2);
  return (upper + lower + FIXED_ONE / 2) >> SHIFT;
}

function bicubic(pixelAt: PixelAt, weightsX: Int32Array, weightsY: Int32Array): number {
  let sum = FIXED_ONE / 2;
  for (let y = 0; y < 4; y++) {
    let across = FIXED_ONE / 2;
    for (let x = 0; x < 4; x++) across += (weightsX[x] as number) * pixelAt(y, x);
    sum += (weightsY[y] as number) * (across >> SHIFT);
  }
  return sum >> SHIFT;
}

/** Returns the four Catmull-Rom weights for a coordinate, which is rounded to 1/64 pixel. */
function catmullRom(coordinate: number): Int32Array {
  const x = nearestSubpixel(coordinate) / SUBPIXELS;
  // The outer weights are w0 = −x(1 − x)²/2 and w3 = −x²(1 − x)/2. With the inner two, a linear ramp stays exact.
  const oneMinusX = 1 - x;
  const product = oneMinusX * (-0.5 * x);
  const [w0, w3] = [oneMinusX * product, x * product];
  const difference = w3 - w0;
  return Int32Array.from([w0, oneMinusX - w0 + difference, x - w3 - difference, w3], (weight) =>
    Math.trunc(weight * FIXED_ONE),
  );
}
