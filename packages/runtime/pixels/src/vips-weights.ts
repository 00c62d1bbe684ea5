import { type Filter, sinc } from './resample.ts';

/** Weights are fixed-point numbers with this many fractional bits. */
export const SHIFT = 12;
/** Weights are precomputed for this many subpixel offsets. */
export const SUBPIXELS = 64;

/** Rounds the fractional part of a coordinate to a subpixel offset from 0 to 64, in integers as libvips does. */
export function nearestSubpixel(coordinate: number): number {
  const halfSubpixels = Math.trunc(coordinate * SUBPIXELS * 2) & (SUBPIXELS * 2 - 1);
  return (halfSubpixels + 1) >> 1;
}

const KERNELS: Readonly<Record<VipsKernel, Filter>> = {
  linear: { support: 1, weight: (x) => Math.max(0, 1 - Math.abs(x)) },
  cubic: {
    support: 2,
    weight(distance) {
      const x = Math.abs(distance);
      const [x2, x3] = [x * x, x * x * x];
      if (x <= 1) return (9 * x3 - 15 * x2 + 6) / 6;
      return x <= 2 ? (-3 * x3 + 15 * x2 - 24 * x + 12) / 6 : 0;
    },
  },
  lanczos3: { support: 3, weight: (x) => (Math.abs(x) <= 3 ? sinc(x) * sinc(x / 3) : 0) },
};

export interface VipsWeights {
  /** There is one set of weights for each of the 65 subpixel offsets from 0 to 1. */
  readonly weights: readonly Int32Array[];
  /** Each set has this many weights, one for each input pixel. */
  readonly numPoints: number;
}

/** This is an LRU cache. Images of one size share their weights, and computing them takes longer than resizing a small image. */
const cache = new Map<string, VipsWeights>();
const MAX_CACHED = 16;

/** Returns the resampling weights that the image library libvips uses to shrink an axis by the factor `shrink`. */
export function vipsWeights(kernel: VipsKernel, shrink: number): VipsWeights {
  const key = `${kernel} ${shrink}`;
  const weights = cache.get(key) ?? coefficients(kernel, shrink);
  cache.delete(key);
  cache.set(key, weights);
  const [oldest] = cache.keys();
  if (cache.size > MAX_CACHED && oldest !== undefined) cache.delete(oldest);
  return weights;
}

/** This follows calculate_coefficients in libvips/resample/templates.h. */
function coefficients(kernel: VipsKernel, shrink: number): VipsWeights {
  const { support, weight } = KERNELS[kernel];
  const numPoints = 2 * roundHalfEven(support * shrink) + 1;
  const weights = Array.from({ length: SUBPIXELS + 1 }, (_, subpixelOffset) => {
    const kernelCentre = subpixelOffset / SUBPIXELS + numPoints / 2 - 1;
    const exact = Array.from({ length: numPoints }, (_point, i) => weight((i - kernelCentre) / shrink));
    const sum = exact.reduce((total, value) => total + value, 0);
    return Int32Array.from(exact, (value) => Math.trunc((value / sum) * 2 ** SHIFT));
  });
  return { weights, numPoints };
}

/** Rounds as Python's `round` and C's `rint` do. */
export function roundHalfEven(value: number): number {
  const rounded = Math.round(value);
  return rounded - value === 0.5 && rounded % 2 !== 0 ? rounded - 1 : rounded;
}

export type VipsKernel = 'linear' | 'cubic' | 'lanczos3';
