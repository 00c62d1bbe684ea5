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
export function resample(image: Pixels, height: number, width: number, filter: ResampleFilter): Pixels {
  const resizedWidth = width === image.width ? image : resizeWidth(image, width, FILTERS[filter]);
  return height === image.height ? resizedWidth : resizeHeight(resizedWidth, height, FILTERS[filter]);
}

/** Each output pixel reads `count` input pixels from `first` on. Its `weights` are zero-padded to `numWeights`. */
interface Weights {
  readonly first: Int32Array;
  readonly count: Int32Array;
  readonly weights: Int32Array;
  readonly numWeights: number;
}

function weightsFor(inSize: number, outSize: number, { support: filterSupport, weight }: Filter): Weights {
  const scale = inSize / outSize;
  const filterScale = Math.max(1, scale);
  const support = filterSupport * filterScale;
  const numWeights = Math.ceil(support) * 2 + 1;
  const first = new Int32Array(outSize);
  const count = new Int32Array(outSize);
  const weights = new Int32Array(outSize * numWeights);
  const floatWeights = new Float64Array(numWeights);
  for (let outIndex = 0; outIndex < outSize; outIndex++) {
    const centre = (outIndex + 0.5) * scale;
    const begin = Math.max(0, Math.trunc(centre - support + 0.5));
    const end = Math.min(inSize, Math.trunc(centre + support + 0.5));
    let sum = 0;
    for (let i = 0; i < end - begin; i++) {
      const tap = weight((i + begin - centre + 0.5) * (1 / filterScale));
      floatWeights[i] = tap;
      sum += tap;
    }
    for (let i = 0; i < end - begin; i++) {
      const normalized = (floatWeights[i] as number) / (sum === 0 ? 1 : sum);
      // This rounds halves away from zero.
      weights[outIndex * numWeights + i] = Math.trunc(normalized * 2 ** PRECISION_BITS + (normalized < 0 ? -0.5 : 0.5));
    }
    first[outIndex] = begin;
    count[outIndex] = end - begin;
  }
  return { first, count, weights, numWeights };
}

/** Every sum starts at one half, so that dropping the fraction rounds it. */
const HALF = 1 << (PRECISION_BITS - 1);

// The sums fit in 32 bits, and `Math.imul` and `| 0` spare V8 its checks for overflow.
function resizeWidth({ height, width, channels, values }: Pixels, outSize: number, filter: Filter): Pixels {
  const { first, count, weights, numWeights } = weightsFor(width, outSize, filter);
  const result = new Uint8Array(height * outSize * channels);
  for (let row = 0, to = 0; row < height; row++) {
    for (let col = 0; col < outSize; col++) {
      let from = (row * width + (first[col] as number)) * channels;
      let red = HALF; // A grey image uses only this sum.
      let green = HALF;
      let blue = HALF;
      for (let i = col * numWeights, end = i + (count[col] as number); i < end; i++, from += channels) {
        const weight = weights[i] as number;
        red = (red + Math.imul(values[from] as number, weight)) | 0;
        if (channels === 1) continue;
        green = (green + Math.imul(values[from + 1] as number, weight)) | 0;
        blue = (blue + Math.imul(values[from + 2] as number, weight)) | 0;
      }
      result[to++] = toByte(red);
      if (channels === 1) continue;
      result[to++] = toByte(green);
      result[to++] = toByte(blue);
    }
  }
  return { height, width: outSize, channels, values: result };
}

/** Resizes along the height only, as one pass of PIL's separable filter, in fixed-point arithmetic. */
function resizeHeight({ height, width, channels, values }: Pixels, outSize: number, filter: Filter): Pixels {
  const { first, count, weights, numWeights } = weightsFor(height, outSize, filter);
  const stride = width * channels;
  const result = new Uint8Array(outSize * stride);
  const sums = new Int32Array(stride);
  for (let row = 0; row < outSize; row++) {
    sums.fill(HALF);
    const numRows = count[row] as number;
    // Rows are added two at a time, and an odd last one is paired with itself at a weight of zero.
    for (let i = 0; i < numRows; i += 2) {
      const hasNext = i + 1 < numRows;
      const from = ((first[row] as number) + i) * stride;
      const next = hasNext ? from + stride : from;
      const weight = weights[row * numWeights + i] as number;
      const nextWeight = hasNext ? (weights[row * numWeights + i + 1] as number) : 0;
      for (let offset = 0; offset < stride; offset++) {
        const pair =
          Math.imul(values[from + offset] as number, weight) + Math.imul(values[next + offset] as number, nextWeight);
        sums[offset] = ((sums[offset] as number) + pair) | 0;
      }
    }
    for (let offset = 0; offset < stride; offset++) result[row * stride + offset] = toByte(sums[offset] as number);
  }
  return { height: outSize, width, channels, values: result };
}

function toByte(sum: number): number {
  const value = sum >> PRECISION_BITS;
  return value < 0 ? 0 : value > 255 ? 255 : value;
}
