import { type PixelLoops, PLAIN_LOOPS, type Taps } from './loops.ts';
import { type Pixels } from './pixels.ts';

/** A filter has a support, which is its radius in pixels at scale 1, and a weight for each distance. */
export interface Filter {
  readonly support: number;
  weight(distance: number): number;
}

export type ResampleFilter = 'bilinear' | 'bicubic' | 'lanczos';

const FILTERS: Readonly<Record<ResampleFilter, Filter>> = {
  bilinear: { support: 1, weight: (x) => Math.max(0, 1 - Math.abs(x)) },
  // This is Keys' cubic with a = −0.5.
  bicubic: {
    support: 2,
    weight(distance) {
      const x = Math.abs(distance);
      if (x < 1) return (1.5 * x - 2.5) * x * x + 1;
      return x < 2 ? (((x - 5) * x + 8) * x - 4) * -0.5 : 0;
    },
  },
  lanczos: { support: 3, weight: (x) => (x >= -3 && x < 3 ? sinc(x) * sinc(x / 3) : 0) },
};

export function sinc(x: number): number {
  return x === 0 ? 1 : Math.sin(Math.PI * x) / (Math.PI * x);
}

/** Weights are fixed-point numbers with this many fractional bits, as in PIL. */
const PRECISION_BITS = 22;

/**
 * Resizes like PIL's `Image.resize`, bit for bit (python-pillow/Pillow src/libImaging/Resample.c). The filter is
 * separable, and is widened for antialiasing when downscaling. Pixel centres are at half-integers, and the result of
 * the first pass is rounded to bytes.
 */
export function resample(
  image: Pixels,
  height: number,
  width: number,
  filter: ResampleFilter,
  loops: PixelLoops = PLAIN_LOOPS,
): Pixels {
  const across = width === image.width ? image : loops.filterWidth(image, tapsFor(image.width, width, filter));
  return height === image.height ? across : loops.filterHeight(across, tapsFor(image.height, height, filter));
}

/** The images of a data set often have one size, and computing their taps costs as much as applying them. */
const recentTaps = new Map<string, Taps>();
const MAX_RECENT = 16;

function tapsFor(inSize: number, outSize: number, filter: ResampleFilter): Taps {
  const key = `${filter} ${inSize} ${outSize}`;
  if (recentTaps.size > MAX_RECENT) recentTaps.clear();
  if (!recentTaps.has(key)) recentTaps.set(key, computeTaps(inSize, outSize, FILTERS[filter]));
  return recentTaps.get(key) as Taps;
}

function computeTaps(inSize: number, outSize: number, { support: filterSupport, weight }: Filter): Taps {
  const scale = inSize / outSize;
  const filterScale = Math.max(1, scale);
  const support = filterSupport * filterScale;
  const beginOf = (outIndex: number): number => Math.max(0, Math.trunc((outIndex + 0.5) * scale - support + 0.5));
  const endOf = (outIndex: number): number => Math.min(inSize, Math.trunc((outIndex + 0.5) * scale + support + 0.5));
  let numTaps = 0;
  for (let outIndex = 0; outIndex < outSize; outIndex++)
    numTaps = Math.max(numTaps, endOf(outIndex) - beginOf(outIndex));
  const first = new Int32Array(outSize);
  const weights = new Int32Array(outSize * numTaps);
  const floatWeights = new Float64Array(numTaps);
  for (let outIndex = 0; outIndex < outSize; outIndex++) {
    const centre = (outIndex + 0.5) * scale;
    const begin = beginOf(outIndex);
    const count = endOf(outIndex) - begin;
    let sum = 0;
    for (let i = 0; i < count; i++) {
      const tap = weight((i + begin - centre + 0.5) * (1 / filterScale));
      floatWeights[i] = tap;
      sum += tap;
    }
    // At the far edge, the taps start earlier, with weights of zero.
    const numZeros = Math.max(0, begin + numTaps - inSize);
    first[outIndex] = begin - numZeros;
    for (let i = 0; i < count; i++) {
      const normalized = (floatWeights[i] as number) / (sum === 0 ? 1 : sum);
      // This rounds halves away from zero.
      weights[outIndex * numTaps + numZeros + i] = Math.trunc(
        normalized * 2 ** PRECISION_BITS + (normalized < 0 ? -0.5 : 0.5),
      );
    }
  }
  return { first, weights, numTaps, rounding: 1 << (PRECISION_BITS - 1), shift: PRECISION_BITS };
}
