import type { Pixels } from './pixels.ts';
import { PLACES, SHIFT, type VipsKernel, vipsWeights } from './vips-weights.ts';

/** A box does the work as long as this is left for the kernel. */
const GAP = 2;

/** Rows that libvips makes at a time (VIPS__FATSTRIP_HEIGHT). */
const STRIP = 16;

/** A side divided by `shrink`, rounded. */
export function shrunkSide(length: number, shrink: number): number {
  return Math.floor(length / shrink + 0.5);
}

/**
 * Divides the width by `shrink`, at least 1 (libvips/resample/reduceh.cpp).
 * @param left the first column that is wanted of the result
 */
export function alongRows(image: Pixels, shrink: number, kernel: VipsKernel, left: number): Pixels {
  const { height, width, channels, values } = image;
  const lines = { count: height, stride: width * channels, length: width, step: channels, width: channels };
  const { length, values: result } = reduce(lines, values, shrink, kernel, (place) => place === left);
  return { height, width: length, channels, values: result };
}

/**
 * Divides the height by `shrink`, at least 1 (libvips/resample/reducev.cpp).
 * @param top the first row that is wanted of the result
 */
export function alongColumns(image: Pixels, shrink: number, kernel: VipsKernel, top: number): Pixels {
  const { height, width, channels, values } = image;
  const lines = { count: 1, stride: 0, length: height, step: width * channels, width: width * channels };
  const { length, values: result } = reduce(lines, values, shrink, kernel, (place) => (place - top) % STRIP === 0);
  return { height: length, width, channels, values: result };
}

/** `count` times `length` places, each of `width` values that are treated alike. */
interface Lines {
  readonly count: number;
  readonly stride: number;
  readonly length: number;
  readonly step: number;
  readonly width: number;
}

interface Reduced {
  readonly length: number;
  readonly values: Uint8Array;
}

/** Whether libvips begins with this place: it adds up the others from there, and each sum is rounded. */
type IsFirst = (place: number) => boolean;

function reduce(lines: Lines, values: Uint8Array, shrink: number, kernel: VipsKernel, isFirst: IsFirst): Reduced {
  const wanted = shrunkSide(lines.length, shrink);
  const invented = wanted * shrink - lines.length;
  const whole = Math.max(1, Math.floor(lines.length / wanted / GAP));
  const boxed = whole === 1 ? { length: lines.length, values } : box(lines, values, whole);
  const rest = shrink / whole;
  if (rest === 1) return boxed;
  const { count, step, width } = lines;
  const places = { count, stride: boxed.length * step, length: boxed.length, step, width };
  return byKernel(
    count === 1 ? { ...places, stride: 0 } : places,
    boxed.values,
    wanted,
    rest,
    invented / whole,
    kernel,
    isFirst,
  );
}

/** Means of `whole` places; the last place stands for those that are missing (libvips/resample/shrinkv.c). */
function box({ count, stride, length, step, width }: Lines, values: Uint8Array, whole: number): Reduced {
  const wanted = Math.ceil(length / whole);
  const result = new Uint8Array(count * wanted * step);
  const multiplier = Math.floor(2 ** 32 / (256 * whole));
  const amend = whole >> 1;
  for (let line = 0; line < count; line++) {
    for (let place = 0; place < wanted; place++) {
      for (let at = 0; at < width; at++) {
        let sum = amend;
        for (let i = 0; i < whole; i++) {
          sum += values[line * stride + Math.min(length - 1, place * whole + i) * step + at] as number;
        }
        result[(line * wanted + place) * step + at] = Math.imul(sum, multiplier) >>> 24;
      }
    }
  }
  return { length: wanted, values: result };
}

function byKernel(
  { count, stride, length, step, width }: Lines,
  values: Uint8Array,
  wanted: number,
  shrink: number,
  invented: number,
  kernel: VipsKernel,
  isFirst: IsFirst,
): Reduced {
  const { weights, numPoints } = vipsWeights(kernel, shrink);
  const before = Math.ceil(numPoints / 2) - 1;
  const result = new Uint8Array(count * wanted * step);
  const sources = new Int32Array(numPoints);
  const offset = (1 + invented) / 2 - 1;
  let exact = 0;
  for (let place = 0; place < wanted; place++, exact += shrink) {
    if (place === 0 || isFirst(place)) exact = (place + 0.5) * shrink - 0.5 - offset;
    const first = Math.trunc(exact) - before;
    const mask = weights[((Math.trunc(exact * PLACES * 2) & (PLACES * 2 - 1)) + 1) >> 1] as Int32Array;
    // Here, not for every value: that would take most of the time.
    for (let i = 0; i < numPoints; i++) sources[i] = Math.min(length - 1, Math.max(0, first + i)) * step;
    for (let line = 0; line < count; line++) {
      for (let at = 0; at < width; at++) {
        const begin = line * stride + at;
        let sum = 1 << (SHIFT - 1);
        for (let i = 0; i < numPoints; i++) {
          sum += Math.imul(mask[i] as number, values[begin + (sources[i] as number)] as number);
        }
        const value = sum >> SHIFT;
        result[(line * wanted + place) * step + at] = value < 0 ? 0 : value > 255 ? 255 : value;
      }
    }
  }
  return { length: wanted, values: result };
}
