import * as tf from '@tensorflow/tfjs-core';
import { type MinimalFiltering, minimalFiltering, transposed } from './cook-toom.ts';
import { alongAxis, inputAxis, inputGradientAxis, outputAxis, outputGradientAxis } from './transforms.ts';

/**
 * Computes 3 × 3 convolutions of stride 1 by Winograd's minimal filtering in tiles of 4 × 4 outputs. That takes (4 +
 * 2)² / 4² = 2.25 multiplications for each output and channel instead of 9 (Lavin and Gray, CVPR 2016).
 *
 * For example, an 8 × 8 map is padded and cut into 2 × 2 overlapping tiles of 6 × 6 pixels. Then:
 *
 * 1. `inputTiles` and `filterTiles` transform each tile and each 3 × 3 filter to 36 values, by constant matrices.
 * 2. One batched matrix product multiplies them at each of the 36 positions, and sums over the input channels.
 * 3. `outputOf` transforms each tile's 36 sums to its 4 × 4 output pixels.
 *
 * Each step is linear, so the gradients apply the transposed transforms, and need as few multiplications.
 *
 * Shapes: B = batch size, H × W = feature map, P × Q = tiles down and across, M = 4 and N = 6 are the sides of an
 * output and an input tile, C or I = input channels, K or O = output channels.
 *
 * Like a 2D FFT, a transform takes one pass for each spatial axis, with `halfTransformed` between them. The reshapes
 * only fit a tensor to these 1D passes, which treat `outer`, `lines` and `inner` as batch axes:
 *
 *     alongAxis           [outer, 3, inner]                     → [outer, N, inner], or the reverse
 *     inputAxis           [outer, 1, lines, tiles + 1, M·inner] → [outer, N, lines, tiles, inner]
 *     inputGradientAxis   [outer, N, lines, tiles, inner]       → [outer, lines, H or W, inner]
 *     outputAxis          [outer, N, lines, inner]              → [outer, lines, M, inner]
 *     outputGradientAxis  [outer, 1, lines, M·inner]            → [outer, N, lines, inner]
 */

/**
 * These are the constant matrices. With these interpolation points the rounding error is 3.4 times that of a direct
 * convolution. With Lavin's 0, ±1 and ±2 it is 7 times (docs/contribute/design-notes.md#winograd-convolutions).
 */
const F4: MinimalFiltering = minimalFiltering([0, 3 / 4, -3 / 4, 3 / 2, -3 / 2]);
const M = F4.tile;
const N = M + 2;

/** Applies elementwise ops to x, compiled into one loop if possible. The loop is cached by `name` and x's shape. */
export type Fused = (name: string, x: tf.Tensor, body: (x: tf.Tensor) => tf.Tensor) => tf.Tensor;

/** Returns the output, [B, H, W, K]. */
export function convolution(fused: Fused, x_BHWC: tf.Tensor4D, filter_HWIO: tf.Tensor4D): tf.Tensor {
  const [images, height, width] = x_BHWC.shape;
  const products = tf.matMul(inputTiles(fused, x_BHWC), filterTiles(fused, filter_HWIO));
  return outputOf(fused, products, [images, height, width, filter_HWIO.shape[3]]);
}

/** Returns the gradient of the input, [B, H, W, C]. */
export function inputGradient(fused: Fused, dy_BHWK: tf.Tensor4D, filter_HWIO: tf.Tensor4D): tf.Tensor {
  const [images, height, width] = dy_BHWK.shape;
  const channels = filter_HWIO.shape[2];
  const [tilesDown, tilesAcross] = numTiles(height, width);
  const tiles = tf.matMul(outputGradientTiles(fused, dy_BHWK), filterTiles(fused, filter_HWIO), false, true);
  // [N, N, B·P, Q, C] → [N, B·P, W, C] → [B, H, W, C]
  const halfTransformed = fused(`input_gradient_columns_${height}x${width}`, tiles, (x) =>
    inputGradientAxis(F4, tf.reshape(x, [N, N, images * tilesDown, tilesAcross, channels]), width),
  );
  return fused(`input_gradient_rows_${height}x${width}`, halfTransformed, (x) => {
    const dx = inputGradientAxis(F4, tf.reshape(x, [1, N, images, tilesDown, width * channels]), height);
    return tf.reshape(dx, [images, height, width, channels]);
  });
}

/** Returns the gradient of the filter, [3, 3, C, K]. */
export function filterGradient(fused: Fused, x_BHWC: tf.Tensor4D, dy_BHWK: tf.Tensor4D): tf.Tensor {
  const channels = x_BHWC.shape[3];
  const outputs = dy_BHWK.shape[3];
  const tiles = tf.matMul(inputTiles(fused, x_BHWC), outputGradientTiles(fused, dy_BHWK), true, false);
  const matrix = transposed(F4.filter);
  // [N, N, C·K] → [3, N, C·K] → [3, 3, C, K]
  const halfTransformed = fused('filter_gradient_rows', tiles, (x) =>
    alongAxis(matrix, tf.reshape(x, [1, N, N * channels * outputs])),
  );
  return fused(`filter_gradient_columns_${channels}x${outputs}`, halfTransformed, (x) =>
    tf.reshape(alongAxis(matrix, tf.reshape(x, [3, N, channels * outputs])), [3, 3, channels, outputs]),
  );
}

function numTiles(height: number, width: number): [tilesDown: number, tilesAcross: number] {
  return [Math.ceil(height / M), Math.ceil(width / M)];
}

/** Cuts the input into tiles and transforms them, to [N², B·P·Q, C]. */
function inputTiles(fused: Fused, x: tf.Tensor4D): tf.Tensor3D {
  const [images, height, width, channels] = x.shape;
  const [tilesDown, tilesAcross] = numTiles(height, width);
  // A tile reads its own M pixels and 2 of the next M. So an axis is padded to (tiles + 1) · M, with one zero in front.
  const paddingAfter = (tiles: number, size: number) => (tiles + 1) * M - 1 - size;
  // [B, (P + 1)·M, (Q + 1)·M, C] → [N, B·P, (Q + 1)·M, C] → [N, N, B·P, Q, C]
  const halfTransformed = fused('input_rows', x, (values) => {
    const padded = tf.pad4d(values as tf.Tensor4D, [
      [0, 0],
      [1, paddingAfter(tilesDown, height)],
      [1, paddingAfter(tilesAcross, width)],
      [0, 0],
    ]);
    const valuesPerRow = (tilesAcross + 1) * M * channels;
    return inputAxis(F4, tf.reshape(padded, [1, 1, images, tilesDown + 1, M * valuesPerRow]));
  });
  return fused(`input_columns_${channels}`, halfTransformed, (values) => {
    const tiles = inputAxis(F4, tf.reshape(values, [N, 1, images * tilesDown, tilesAcross + 1, M * channels]));
    return tf.reshape(tiles, [N * N, images * tilesDown * tilesAcross, channels]);
  }) as tf.Tensor3D;
}

/** Transforms the filters, to [N², C, K]. */
function filterTiles(fused: Fused, filter: tf.Tensor4D): tf.Tensor3D {
  const [, , channels, outputs] = filter.shape;
  // [3, 3, C·K] → [N, 3, C·K] → [N, N, C·K]
  const halfTransformed = fused('filter_rows', filter, (w) =>
    alongAxis(F4.filter, tf.reshape(w, [1, 3, 3 * channels * outputs])),
  );
  return fused(`filter_columns_${channels}x${outputs}`, halfTransformed, (w) =>
    tf.reshape(alongAxis(F4.filter, tf.reshape(w, [N, 3, channels * outputs])), [N * N, channels, outputs]),
  ) as tf.Tensor3D;
}

/** Transforms the products to output tiles, and assembles the feature maps from them. */
function outputOf(
  fused: Fused,
  products: tf.Tensor,
  [images, height, width, outputs]: readonly [number, number, number, number],
): tf.Tensor {
  const [tilesDown, tilesAcross] = numTiles(height, width);
  // [N, N, B·P·Q, K] → [N, B·P, Q·M, K] → [B, P·M, Q·M, K], which is cropped to H × W.
  const halfTransformed = fused('output_columns', products, (m) =>
    outputAxis(F4, tf.reshape(m, [N, N, images * tilesDown * tilesAcross, outputs])),
  );
  return fused(`output_rows_${height}x${width}`, halfTransformed, (m) => {
    const blocks = outputAxis(F4, tf.reshape(m, [1, N, images * tilesDown, tilesAcross * M * outputs]));
    const padded = tf.reshape(blocks, [images, tilesDown * M, tilesAcross * M, outputs]);
    return tf.slice(padded, [0, 0, 0, 0], [images, height, width, outputs]);
  });
}

/** Backpropagates through {@link outputOf}, to [N², B·P·Q, K]. */
function outputGradientTiles(fused: Fused, dy: tf.Tensor4D): tf.Tensor3D {
  const [images, height, width, outputs] = dy.shape;
  const [tilesDown, tilesAcross] = numTiles(height, width);
  // [B, P·M, Q·M, K] → [N, B·P, Q·M, K] → [N, N, B·P·Q, K]
  const halfTransformed = fused('output_gradient_rows', dy, (values) => {
    const padded = tf.pad4d(values as tf.Tensor4D, [
      [0, 0],
      [0, tilesDown * M - height],
      [0, tilesAcross * M - width],
      [0, 0],
    ]);
    const valuesPerRow = tilesAcross * M * outputs;
    return outputGradientAxis(F4, tf.reshape(padded, [1, 1, images * tilesDown, M * valuesPerRow]));
  });
  return fused(`output_gradient_columns_${outputs}`, halfTransformed, (values) => {
    const tiles = outputGradientAxis(F4, tf.reshape(values, [N, 1, images * tilesDown * tilesAcross, M * outputs]));
    return tf.reshape(tiles, [N * N, images * tilesDown * tilesAcross, outputs]);
  }) as tf.Tensor3D;
}

/** This limits the transformed tiles, which are 2.25 times as large as their feature map. Several exist at once. */
const MAX_TILE_BYTES = 2 ** 24;

/**
 * Splits a batch into groups of images that are convolved one after the other, so that their tiles take little memory.
 *
 * @returns The first image and the number of images of each group.
 */
export function imageGroups(
  [images, height, width]: readonly [number, number, number, number],
  [, , channels = 0, outputs = 0]: readonly number[],
): (readonly [begin: number, size: number])[] {
  const [tilesDown, tilesAcross] = numTiles(height, width);
  const bytes = Float32Array.BYTES_PER_ELEMENT * N * N * images * tilesDown * tilesAcross * Math.max(channels, outputs);
  const size = Math.ceil(images / Math.ceil(bytes / MAX_TILE_BYTES));
  return Array.from({ length: Math.ceil(images / size) }, (_, group) => {
    const begin = group * size;
    return [begin, Math.min(size, images - begin)] as const;
  });
}
