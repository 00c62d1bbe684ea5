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

/**
 * Returns the resampling weights that the image library libvips uses to shrink an axis by the factor `shrink`
 * (calculate_coefficients in libvips/resample/templates.h).
 */
export function vipsWeights(kernel: VipsKernel, shrink: number): VipsWeights {
  const { support, weight } = KERNELS[kernel];
  const numPoints = 2 * roundHalfEven(support * shrink) + 1;
  const exact = new Float64Array(numPoints);
  const weights: Int32Array[] = [];
  for (let subpixelOffset = 0; subpixelOffset <= SUBPIXELS; subpixelOffset++) {
    const kernelCentre = subpixelOffset / SUBPIXELS + numPoints / 2 - 1;
    let sum = 0;
    for (let i = 0; i < numPoints; i++) sum += exact[i] = weight((i - kernelCentre) / shrink);
    const truncated = new Int32Array(numPoints);
    for (let i = 0; i < numPoints; i++) truncated[i] = ((exact[i] as number) / sum) * 2 ** SHIFT;
    weights.push(truncated);
  }
  return { weights, numPoints };
}

/** Rounds as Python's `round` and C's `rint` do. */
export function roundHalfEven(value: number): number {
  const rounded = Math.round(value);
  return rounded - value === 0.5 && rounded % 2 !== 0 ? rounded - 1 : rounded;
}

export type VipsKernel = 'linear' | 'cubic' | 'lanczos3';
