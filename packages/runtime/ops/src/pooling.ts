import * as tf from '@tensorflow/tfjs-core';
import { OpInputError } from './errors.ts';

export interface MaxPoolOptions {
  readonly size: number;
  readonly stride: number;
  /** The padding on each side. It is never the maximum, and is at most `size` / 2, so no window is all padding. */
  readonly padding: number;
}

/**
 * Takes the maximum over size × size windows, like `F.max_pool2d` with channels last.
 *
 * @throws OpInputError for an invalid size, stride or padding
 */
export function maxPool(x_BHWC: tf.Tensor4D, options: MaxPoolOptions): tf.Tensor4D {
  const { size, stride, padding } = options;
  if (!(size >= 1 && stride >= 1 && padding >= 0 && 2 * padding <= size)) {
    throw new OpInputError(
      'maxPool',
      `expected size and stride of 1 or more and padding of at most half the size, got ${size}, ${stride} and ${padding}`,
    );
  }
  return tf.maxPool(x_BHWC, size, stride, padding, 'floor');
}
