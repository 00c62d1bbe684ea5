import type { Neighbours, PixelLoops } from './loops.ts';
import type { Pixels } from './pixels.ts';
import { nearestSubpixel, SUBPIXELS, SHIFT, type VipsKernel } from './vips-weights.ts';

// Each output pixel maps to a coordinate in the source, and blends the source pixels around it, which are its taps. At
// scale 2, column 6 maps to 6 / 2 − 0.5 = 2.5, so its taps are the columns 1 to 4. The arithmetic follows libvips step
// by step, because a simpler formula would round differently.

/** This is 1 in fixed point. Adding half of it before `>> SHIFT` rounds to the nearest integer. */
const FIXED_ONE = 2 ** SHIFT;

/** libvips up to 8.18 shifts every source coordinate by this many pixels, at any scale (resize.c). */
const DISPLACEMENT = 0.5;

/**
 * Upscales like libvips' affine transform (libvips/resample/affine.c, interpolate.c, bicubic.cpp). It is bilinear for
 * `linear` and Catmull-Rom otherwise, and repeats the edge pixels. Even a side with scale 1 is shifted by half a pixel.
 *
 * @param left The first column of the result that the caller will keep. The columns before it are not valid.
 */
export function enlarge(
  image: Pixels,
  hscale: number,
  vscale: number,
  kernel: VipsKernel,
  left: number,
  loops: PixelLoops,
): Pixels {
  // The steps are 1 / hscale and 1 / vscale, which libvips gets by inverting the 2×2 scaling matrix.
  const inverseDeterminant = 1 / (hscale * vscale);
  const columnStep = inverseDeterminant * vscale;
  const rowStep = inverseDeterminant * hscale;
  // libvips pads the source with a border, so that no coordinate is negative.
  const border = kernel === 'linear' ? 1 : 2;
  const rows = new Float64Array(Math.floor(image.height * vscale + 0.5));
  for (let row = 0; row < rows.length; row++) rows[row] = row * rowStep - DISPLACEMENT + border;
  // libvips multiplies only for the first column that is kept, and reaches the others by repeated addition.
  const columns = new Float64Array(Math.floor(image.width * hscale + 0.5)).fill(
    left * columnStep - DISPLACEMENT + border,
  );
  for (let column = left + 1; column < columns.length; column++)
    columns[column] = (columns[column - 1] as number) + columnStep;

  return kernel === 'linear'
    ? loops.bilinear(image, neighbours(rows, border, image.height), neighbours(columns, border, image.width))
    : bicubic(image, cubicTaps(rows, border, image.height), cubicTaps(columns, border, image.width));
}

/** The coordinates include the border, and lie on an axis of `length` source pixels. */
function neighbours(coordinates: Float64Array, border: number, length: number): Neighbours {
  const before = new Int32Array(coordinates.length);
  const after = new Int32Array(coordinates.length);
  const fractions = new Int32Array(coordinates.length);
  coordinates.forEach((coordinate, position) => {
    const whole = Math.floor(coordinate);
    before[position] = clamp(whole - border, length);
    after[position] = clamp(whole - border + 1, length);
    fractions[position] = (coordinate - whole) * FIXED_ONE;
  });
  return { before, after, fractions };
}

function clamp(pixel: number, length: number): number {
  return Math.min(length - 1, Math.max(0, pixel));
}

/** These are the four source pixels of an output pixel along one axis, and their weights, which have 12 fractional bits. */
interface CubicTaps {
  readonly from: readonly number[];
  readonly weights: Int32Array;
}

function cubicTaps(coordinates: Float64Array, border: number, length: number): CubicTaps[] {
  return Array.from(coordinates, (coordinate) => ({
    from: [-1, 0, 1, 2].map((offset) => clamp(Math.floor(coordinate) - border + offset, length)),
    weights: catmullRom(coordinate),
  }));
}

function bicubic(
  { width, channels, values }: Pixels,
  rows: readonly CubicTaps[],
  columns: readonly CubicTaps[],
): Pixels {
  const result = new Uint8Array(rows.length * columns.length * channels);
  let to = 0;
  for (const row of rows) {
    for (const column of columns) {
      for (let channel = 0; channel < channels; channel++) {
        let sum = FIXED_ONE / 2;
        for (let y = 0; y < 4; y++) {
          let across = FIXED_ONE / 2;
          for (let x = 0; x < 4; x++) {
            const from = ((row.from[y] as number) * width + (column.from[x] as number)) * channels + channel;
            across += (column.weights[x] as number) * (values[from] as number);
          }
          sum += (row.weights[y] as number) * (across >> SHIFT);
        }
        result[to++] = Math.min(255, Math.max(0, sum >> SHIFT));
      }
    }
  }
  return { height: rows.length, width: columns.length, channels, values: result };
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
