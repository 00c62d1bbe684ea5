import { matrixProduct } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { F4, type Matrix, transposed } from './cook-toom.ts';
import { mapsOf, type Memo, N, tilesOf } from './tiles.ts';

// This file computes 3 × 3 convolutions of stride 1 by Winograd's minimal filtering in tiles of 4 × 4 outputs. That takes
// (4 + 2)² / 4² = 2.25 multiplications for each output and channel instead of 9 (Lavin and Gray, CVPR 2016):
//
// 1. Constant matrices transform each tile with its border, and each 3 × 3 filter, to 36 values.
// 2. One batched matrix product multiplies them at each of the 36 positions, and sums over the input channels.
// 3. A third constant matrix transforms each tile's 36 sums to its 4 × 4 output pixels.
//
// The input's gradient is such a convolution of dy with the filter turned by 180°. It is linear in the filter, so the
// filter's gradient runs the same steps backwards. Both gradients therefore use the same transformed tiles of dy.
//
// Shapes: B = batch size, H × W = feature map, T = tiles of all images, C or I = input channels, K or O = output channels.

/** Returns the matrix that transforms both axes of a flattened square, which is the Kronecker product. */
function onBothAxes(matrix: Matrix): Matrix {
  return matrix.flatMap((down) => matrix.map((across) => down.flatMap((a) => across.map((b) => a * b))));
}

const TURNED_FILTER = onBothAxes(F4.filter).map((row) => row.toReversed());
const MATRICES = {
  input: onBothAxes(F4.input),
  filter: onBothAxes(F4.filter),
  output: onBothAxes(F4.output),
  turnedFilter: TURNED_FILTER,
  outputGradient: transposed(onBothAxes(F4.output)),
  turnedFilterGradient: transposed(TURNED_FILTER),
};

/** What a convolution needs from the graph that is being traced. */
export interface Tracer {
  readonly memo: Memo;
  /** Returns `body(x)`, which waits until the convolution is due. Convolutions that are due together share the result. */
  whenDue<X extends tf.Tensor>(name: string, x: X, body: (x: X) => tf.Tensor): tf.Tensor;
}

/** Returns the output, [B, H, W, K]. */
export function convolution(tracer: Tracer, x_BHWC: tf.Tensor4D, filter_HWIO: tf.Tensor4D): tf.Tensor {
  const [images, height, width] = x_BHWC.shape;
  const sums = tf.matMul(inputTiles(tracer, x_BHWC), filterTiles(tracer, 'filter', filter_HWIO));
  return mapsOf(tracer.memo, transform(tracer, 'output', sums), [images, height, width, filter_HWIO.shape[3]]);
}

/** Returns the gradient of the input, [B, H, W, C]. */
export function inputGradient(tracer: Tracer, dy_BHWK: tf.Tensor4D, filter_HWIO: tf.Tensor4D): tf.Tensor {
  const [images, height, width] = dy_BHWK.shape;
  const sums = tf.matMul(inputTiles(tracer, dy_BHWK), filterTiles(tracer, 'turnedFilter', filter_HWIO), false, true);
  return mapsOf(tracer.memo, transform(tracer, 'output', sums), [images, height, width, filter_HWIO.shape[2]]);
}

/** Returns the gradient of the filter, [3, 3, C, K]. */
export function filterGradient(tracer: Tracer, x_BHWC: tf.Tensor4D, dy_BHWK: tf.Tensor4D): tf.Tensor {
  const channels = x_BHWC.shape[3];
  const xTiles = tracer.whenDue('outputGradient', x_BHWC, (x) =>
    tf.reshape(transform(tracer, 'outputGradient', tilesOf(tracer.memo, x, 0)), [N * N, -1, channels]),
  );
  const sums = tf.matMul(xTiles, inputTiles(tracer, dy_BHWK), true, false);
  return tf.reshape(transform(tracer, 'turnedFilterGradient', sums), [3, 3, channels, dy_BHWK.shape[3]]);
}

/** Cuts the maps into tiles with a border, and transforms them to [N², T, C]. */
function inputTiles(tracer: Tracer, maps: tf.Tensor4D): tf.Tensor {
  return tracer.whenDue('input', maps, (x) =>
    tf.reshape(transform(tracer, 'input', tilesOf(tracer.memo, x, 1)), [N * N, -1, x.shape[3]]),
  );
}

/** Transforms the filters to [N², C, K]. */
function filterTiles(tracer: Tracer, name: 'filter' | 'turnedFilter', filter: tf.Tensor4D): tf.Tensor {
  return tracer.whenDue(name, filter, (w) => tf.reshape(transform(tracer, name, w), [N * N, ...w.shape.slice(2)]));
}

/**
 * Multiplies x's leading axes by a constant matrix. One dense product takes more multiplications than a pass along each
 * axis, but it reads and writes memory only once, and that decides its time.
 */
function transform({ memo }: Tracer, name: keyof typeof MATRICES, x: tf.Tensor): tf.Tensor {
  const matrix = memo(name, () => tf.tensor2d(MATRICES[name] as number[][])) as tf.Tensor2D;
  return matrixProduct(matrix, tf.reshape<tf.Rank.R2>(x, [matrix.shape[1], -1]));
}
