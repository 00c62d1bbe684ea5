import type { Pixels } from '@circlet/pixels';

/** x' = a·x − b·y + tx, y' = b·x + a·y + ty: turned, scaled and moved, not sheared or mirrored. */
export interface SimilarityTransform {
  readonly a: number;
  readonly b: number;
  readonly tx: number;
  readonly ty: number;
}

/**
 * Draws the image as a similarity moves it: for each pixel the place that it came from, bilinear, `fill` outside, pixel centres at whole
 * numbers, as warpAffine of OpenCV 5. That of OpenCV 4 rounds places to 1/32 pixel: it differs by a grey level, where the image ends by
 * three.
 */
export function warp(
  image: Pixels,
  { a, b, tx, ty }: SimilarityTransform,
  { height, width }: Pick<Pixels, 'height' | 'width'>,
  fill = 0,
): Pixels {
  const { channels } = image;
  const values = new Uint8Array(height * width * channels).fill(fill);
  const square = a * a + b * b;
  // The inverse: (x, y) = (A, −B; B, A)ᵀ ∕ (a² + b²) · ((x', y') − t).
  const [c, s] = [a / square, b / square];
  for (let row = 0; row < height; row++) {
    for (let col = 0; col < width; col++) {
      const x = c * (col - tx) + s * (row - ty);
      const y = -s * (col - tx) + c * (row - ty);
      bilinear(image, x, y, values, (row * width + col) * channels, fill);
    }
  }
  return { height, width, channels, values };
}

function bilinear(image: Pixels, x: number, y: number, target: Uint8Array, at: number, fill: number): void {
  const { height, width, channels, values } = image;
  if (!(x > -1 && y > -1 && x < width && y < height)) return;
  const [left, top] = [Math.floor(x), Math.floor(y)];
  const [right, below] = [x - left, y - top];
  for (let channel = 0; channel < channels; channel++) {
    const value = (row: number, col: number): number =>
      row < 0 || col < 0 || row >= height || col >= width
        ? fill
        : (values[(row * width + col) * channels + channel] as number);
    const upper = value(top, left) * (1 - right) + value(top, left + 1) * right;
    const lower = value(top + 1, left) * (1 - right) + value(top + 1, left + 1) * right;
    target[at + channel] = Math.round(upper * (1 - below) + lower * below);
  }
}
