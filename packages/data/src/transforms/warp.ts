import type { Pixels } from '@circlet/pixels';

/** This rotates, scales and translates: x' = a·x − b·y + tx, y' = b·x + a·y + ty. */
export interface SimilarityTransform {
  readonly a: number;
  readonly b: number;
  readonly tx: number;
  readonly ty: number;
}

/**
 * Warps an image by a similarity transform, like `warpAffine` of OpenCV 5. It samples bilinearly with pixel centres at
 * integers, and uses `fill` outside the image. OpenCV 4 rounds coordinates to 1/32 pixel, so it differs by one grey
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
  // Each output pixel (x', y') is sampled at the inverse transform: (x, y) = (c, s; −s, c) · (x' − tx, y' − ty).
  const [c, s] = [a / squaredScale, b / squaredScale];
  for (let row = 0; row < height; row++) {
    for (let col = 0; col < width; col++) {
      const x = c * (col - tx) + s * (row - ty);
      const y = -s * (col - tx) + c * (row - ty);
      bilinear(image, x, y, values, (row * width + col) * channels, fill);
    }
  }
  return { height, width, channels, values };
}

function bilinear(image: Pixels, x: number, y: number, target: Uint8Array, offset: number, fill: number): void {
  const { height, width, channels, values } = image;
  if (!(x > -1 && y > -1 && x < width && y < height)) return;
  const [left, top] = [Math.floor(x), Math.floor(y)];
  const [fractionX, fractionY] = [x - left, y - top];
  for (let channel = 0; channel < channels; channel++) {
    const value = (row: number, col: number): number =>
      row < 0 || col < 0 || row >= height || col >= width
        ? fill
        : (values[(row * width + col) * channels + channel] as number);
    const upper = value(top, left) * (1 - fractionX) + value(top, left + 1) * fractionX;
    const lower = value(top + 1, left) * (1 - fractionX) + value(top + 1, left + 1) * fractionX;
    target[offset + channel] = Math.round(upper * (1 - fractionY) + lower * fractionY);
  }
}
