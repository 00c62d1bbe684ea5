import type { Pixels } from './pixels.ts';

/**
 * A filter along one axis, in fixed point. Output position `p` is the weighted sum of `numTaps` input positions from
 * `first[p]` on, which all exist. `rounding` is added to the sum, and its `shift` fractional bits are dropped.
 */
export interface Taps {
  readonly first: Int32Array;
  /** The shape is [outputs, numTaps]. */
  readonly weights: Int32Array;
  readonly numTaps: number;
  readonly rounding: number;
  readonly shift: number;
}

/** Output position `p` lies between the input positions `before[p]` and `after[p]`, which are equal at an edge. */
export interface Neighbours {
  readonly before: Int32Array;
  readonly after: Int32Array;
  /** The weight of `after`, with 12 fractional bits. */
  readonly fractions: Int32Array;
}

/** The loops in which resizing spends its time. A caller may supply faster ones that give the same bits. */
export interface PixelLoops {
  filterWidth(image: Pixels, taps: Taps): Pixels;
  filterHeight(image: Pixels, taps: Taps): Pixels;
  /** Interpolates along both axes at once, and rounds as libvips does (libvips/resample/interpolate.c). */
  bilinear(image: Pixels, rows: Neighbours, columns: Neighbours): Pixels;
}

export const PLAIN_LOOPS: PixelLoops = { filterWidth, filterHeight, bilinear };

/** Returns the value at which a sum starts. It is lowered by 128 grey levels, so that 24 fractional bits fit in an int32. */
export function initialSum({ rounding, shift }: Taps): number {
  return (rounding - 128 * 2 ** shift) | 0;
}

function toByte(sum: number, shift: number): number {
  const value = (sum >> shift) + 128;
  return value < 0 ? 0 : value > 255 ? 255 : value;
}

// `Math.imul` and `| 0` spare V8 its checks for overflow.
function filterWidth({ height, width, channels, values }: Pixels, taps: Taps): Pixels {
  const { first, weights, numTaps, shift } = taps;
  const initial = initialSum(taps);
  const result = new Uint8Array(height * first.length * channels);
  for (let row = 0, to = 0; row < height; row++) {
    for (let col = 0; col < first.length; col++) {
      for (let channel = 0; channel < channels; channel++) {
        let from = (row * width + (first[col] as number)) * channels + channel;
        let sum = initial;
        for (let i = col * numTaps, end = i + numTaps; i < end; i++, from += channels)
          sum = (sum + Math.imul(values[from] as number, weights[i] as number)) | 0;
        result[to++] = toByte(sum, shift);
      }
    }
  }
  return { height, width: first.length, channels, values: result };
}

function filterHeight({ width, channels, values }: Pixels, taps: Taps): Pixels {
  const { first, weights, numTaps, shift } = taps;
  const stride = width * channels;
  const result = new Uint8Array(first.length * stride);
  const sums = new Int32Array(stride);
  for (let row = 0; row < first.length; row++) {
    sums.fill(initialSum(taps));
    for (let i = 0; i < numTaps; i++) {
      const from = ((first[row] as number) + i) * stride;
      const weight = weights[row * numTaps + i] as number;
      for (let offset = 0; offset < stride; offset++)
        sums[offset] = ((sums[offset] as number) + Math.imul(values[from + offset] as number, weight)) | 0;
    }
    for (let offset = 0; offset < stride; offset++)
      result[row * stride + offset] = toByte(sums[offset] as number, shift);
  }
  return { height: first.length, width, channels, values: result };
}

function bilinear({ width, channels, values }: Pixels, rows: Neighbours, columns: Neighbours): Pixels {
  const result = new Uint8Array(rows.fractions.length * columns.fractions.length * channels);
  /** Blends two values of a row. Their weights add up to that of the row. */
  const across = (row: number, rowWeight: number, col: number, channel: number): number => {
    const left = values[(row * width + (columns.before[col] as number)) * channels + channel] as number;
    const right = values[(row * width + (columns.after[col] as number)) * channels + channel] as number;
    const rightWeight = (rowWeight * (columns.fractions[col] as number)) >> 12;
    return (rowWeight - rightWeight) * left + rightWeight * right;
  };
  let to = 0;
  for (const [row, fraction] of rows.fractions.entries()) {
    for (let col = 0; col < columns.fractions.length; col++) {
      for (let channel = 0; channel < channels; channel++) {
        const upper = across(rows.before[row] as number, 4096 - fraction, col, channel);
        const lower = across(rows.after[row] as number, fraction, col, channel);
        result[to++] = (upper + lower + 2048) >> 12;
      }
    }
  }
  return { height: rows.fractions.length, width: columns.fractions.length, channels, values: result };
}
