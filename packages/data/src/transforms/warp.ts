import { setImmediate } from 'node:timers/promises';
import type { Pixels } from '@circlet/pixels';

/** This rotates, scales and translates: x' = a·x − b·y + tx, y' = b·x + a·y + ty. */
export interface SimilarityTransform {
  readonly a: number;
  readonly b: number;
  readonly tx: number;
  readonly ty: number;
}

/**
 * Warps an HWC image by a similarity transform, like `warpAffine` of OpenCV 5. It samples bilinearly with pixel centres
 * at integers, and uses `fill` outside the image. OpenCV 4 rounds coordinates to 1/32 pixel, so it differs by one grey
 * level, and by three at the image's edge.
 */
export function warp(
  image: Pixels,
  { a, b, tx, ty }: SimilarityTransform,
  { height, width }: Pick<Pixels, 'height' | 'width'>,
  fill = 0,
): Pixels {
  const { channels } = image;
  const values = new Uint8Array(height * width * channels).fill(fill);
  const squaredScale = a * a + b * b;
  // Each output pixel (x', y') is sampled at the inverse transform, which undoes the shift, rotation and scale.
  const [cosOverScale, sinOverScale] = [a / squaredScale, b / squaredScale];
  const isWholePixelShift = a === 1 && b === 0 && Number.isInteger(tx) && Number.isInteger(ty);
  if (isWholePixelShift) {
    const [firstCol, endCol] = [Math.max(0, tx), Math.min(width, image.width + tx)];
    for (let row = Math.max(0, ty); row < Math.min(height, image.height + ty) && firstCol < endCol; row++) {
      const from = ((row - ty) * image.width + firstCol - tx) * channels;
      values.set(
        image.values.subarray(from, from + (endCol - firstCol) * channels),
        (row * width + firstCol) * channels,
      );
    }
  } else {
    for (let row = 0; row < height; row++) {
      warpRow(
        image,
        values.subarray(row * width * channels, (row + 1) * width * channels),
        cosOverScale,
        sinOverScale,
        tx,
        row - ty,
        fill,
      );
    }
  }
  return { height, width, channels, values };
}

/** Samples the output row y' = ty + dy. RGB pixels away from the border take a fast path without bounds checks. */
function warpRow(
  image: Pixels,
  target: Uint8Array,
  cosOverScale: number,
  sinOverScale: number,
  tx: number,
  dy: number,
  fill: number,
): void {
  const { height, width, channels, values } = image;
  const rowLength = 3 * width;
  for (let col = 0, to = 0; to < target.length; col++, to += channels) {
    const x = cosOverScale * (col - tx) + sinOverScale * dy;
    const y = -sinOverScale * (col - tx) + cosOverScale * dy;
    if (channels !== 3 || !(x >= 0 && y >= 0 && x < width - 1 && y < height - 1)) {
      if (x > -1 && y > -1 && x < width && y < height) writePixelWithFill(image, x, y, target, to, fill);
      continue;
    }
    const fractionX = x - (x | 0);
    const fractionY = y - (y | 0);
    const upperLeftAt = (y | 0) * rowLength + 3 * (x | 0);
    target[to] = interpolateInterior(values, upperLeftAt, rowLength, fractionX, fractionY);
    target[to + 1] = interpolateInterior(values, upperLeftAt + 1, rowLength, fractionX, fractionY);
    target[to + 2] = interpolateInterior(values, upperLeftAt + 2, rowLength, fractionX, fractionY);
  }
}

/** Interpolates one channel bilinearly in the 2×2 RGB pixels whose upper left value is `rgb[at]`. */
function interpolateInterior(
  rgb: Uint8Array,
  at: number,
  rowLength: number,
  fractionX: number,
  fractionY: number,
): number {
  const upper = (rgb[at] as number) * (1 - fractionX) + (rgb[at + 3] as number) * fractionX;
  const lower = (rgb[at + rowLength] as number) * (1 - fractionX) + (rgb[at + rowLength + 3] as number) * fractionX;
  // This rounds as Math.round does, but without its branch.
  return (upper * (1 - fractionY) + lower * fractionY + 0.5) | 0;
}

/** Samples the image bilinearly at (x, y) into `target` at `offset`. Neighbours outside the image count as `fill`. */
function writePixelWithFill(
  image: Pixels,
  x: number,
  y: number,
  target: Uint8Array,
  offset: number,
  fill: number,
): void {
  const { height, width, channels, values } = image;
  // This runs for every pixel, so it creates no arrays and no closures.
  const left = Math.floor(x);
  const top = Math.floor(y);
  const fractionX = x - left;
  const fractionY = y - top;
  const hasRight = left + 1 < width;
  const hasBottom = top + 1 < height;
  for (let channel = 0; channel < channels; channel++) {
    const upperLeftAt = (top * width + left) * channels + channel;
    const lowerLeftAt = upperLeftAt + width * channels;
    const upperLeft = top >= 0 && left >= 0 ? (values[upperLeftAt] as number) : fill;
    const upperRight = top >= 0 && hasRight ? (values[upperLeftAt + channels] as number) : fill;
    const lowerLeft = hasBottom && left >= 0 ? (values[lowerLeftAt] as number) : fill;
    const lowerRight = hasBottom && hasRight ? (values[lowerLeftAt + channels] as number) : fill;
    const upper = upperLeft * (1 - fractionX) + upperRight * fractionX;
    const lower = lowerLeft * (1 - fractionX) + lowerRight * fractionX;
    target[offset + channel] = Math.round(upper * (1 - fractionY) + lower * fractionY);
  }
}

/** Works like {@link warp}, but halves the image until the transform shrinks it by less than 2, which prevents aliasing. */
export function smoothWarp(
  image: Pixels,
  transform: SimilarityTransform,
  size: Pick<Pixels, 'height' | 'width'>,
): Pixels {
  const { a, b, tx, ty } = transform;
  if (!needsHalving(image, Math.hypot(a, b))) return warp(image, transform, size);
  // A pixel x of the halved image lies at 2x + 0.5 in the original. Substituting that gives the new transform.
  return smoothWarp(halved(image), { a: 2 * a, b: 2 * b, tx: tx + (a - b) / 2, ty: ty + (a + b) / 2 }, size);
}

function needsHalving({ height, width }: Pixels, scale: number): boolean {
  return scale <= 0.5 && Math.min(height, width) >= 2;
}

/** Halving this many rows of a camera's photo takes about a millisecond. */
const ROWS_PER_YIELD = 32;

/** Makes the halved images that {@link smoothWarp} needs for this scale, and lets the event loop run in between. */
export async function prepareSmoothWarp(image: Pixels, scale: number): Promise<void> {
  if (!needsHalving(image, scale)) return;
  const half = blankHalf(image);
  for (let row = 0; row < half.height; row += ROWS_PER_YIELD) {
    halveRows(image, half, row, Math.min(half.height, row + ROWS_PER_YIELD));
    await setImmediate();
  }
  halvedImageCache.set(image, half);
  await prepareSmoothWarp(half, 2 * scale);
}

const halvedImageCache = new WeakMap<Pixels, Pixels>();

/** Averages each 2×2 block. The result is remembered, since a search for faces takes many views of one photo. */
function halved(image: Pixels): Pixels {
  const cached = halvedImageCache.get(image);
  if (cached !== undefined) return cached;
  const half = blankHalf(image);
  halveRows(image, half, 0, half.height);
  halvedImageCache.set(image, half);
  return half;
}

function blankHalf(image: Pixels): Pixels {
  const [height, width, channels] = [image.height >> 1, image.width >> 1, image.channels];
  return { height, width, channels, values: new Uint8Array(height * width * channels) };
}

function halveRows(image: Pixels, { width, values }: Pixels, firstRow: number, endRow: number): void {
  const { channels, values: source } = image;
  const rowLength = image.width * channels;
  for (let row = firstRow, to = firstRow * width * channels; row < endRow; row++) {
    for (let col = 0; col < width; col++) {
      // `from` runs over the channels of the upper left pixel of the 2×2 block.
      for (let from = 2 * (row * rowLength + col * channels), end = from + channels; from < end; from++) {
        const upper = (source[from] as number) + (source[from + channels] as number);
        const lower = (source[from + rowLength] as number) + (source[from + rowLength + channels] as number);
        values[to++] = (upper + lower + 2) >> 2; // This is the rounded mean of the four.
      }
    }
  }
}
