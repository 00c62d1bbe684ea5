import { BackboneInputError } from './errors.ts';

/** [height, width, channels]. */
export type ImageShape = readonly [number, number, number];

/** Returns the output size of a convolution whose padding is half its kernel size. */
export function stridedSize(size: number, stride: number): number {
  return Math.ceil(size / stride);
}

/** Checks an input shape. Sides below `reduction`, the product of all strides, would leave stages only padding. */
export function inputShapeProblems(shape: ImageShape, reduction: number): string[] {
  const [height, width, channels] = shape;
  const shown = `[${shape.join(', ')}]`;
  if (![height, width, channels].every((size) => Number.isInteger(size) && size > 0)) {
    return [`inputShape must be [height, width, channels] of positive integers, got ${shown}`];
  }
  if (Math.min(height, width) < reduction) {
    return [
      `inputShape ${shown} is too small: the strides divide each side by ${reduction}, so give at least ${reduction}×${reduction}`,
    ];
  }
  return [];
}

/** Throws unless a batch has the network's image shape and at least one image. */
export function assertInputShape(network: string, expected: ImageShape, batchShape: readonly number[]): void {
  const [batch = 0, ...image] = batchShape;
  const fits = batch > 0 && image.length === 3 && image.every((size, axis) => size === expected[axis]);
  if (!fits) throw new BackboneInputError(network, expected, batchShape);
}
