import * as tf from '@tensorflow/tfjs-core';
import { type Matrix, type MinimalFiltering, transposed } from './cook-toom.ts';

// Winograd's algorithm convolves a tile d of N = 6 pixels with a filter g of 3 taps, and gets M = 4 outputs:
//
//     y = A ((G g) ⊙ (B d))    with the constant matrices B [N, N], G [N, 3] and A [M, N]
//
// Each function here multiplies by one of these matrices along one spatial axis, or by its transpose for the gradient.
// A 3×3 convolution calls it once for the height and once for the width.
//
// Tiles overlap. A padded row is cut into blocks of M pixels, and a tile is one block and two pixels of the next:
//
//     blocks   0 a b c | d e f g | h 0 0 0
//     tile 0   0 a b c   d e
//     tile 1             d e f g   h 0
//
// In the shapes, `outer`, `lines` and `inner` are batch axes. For the width, `outer` is the N of the height's
// transform, `lines` counts the rows of tiles in all images, and `inner` the channels.

/** Computes G g, [outer, 3, inner] → [outer, N, inner]. With Gᵀ as the matrix, it computes the gradient. */
export function alongAxis(matrix: Matrix, x: tf.Tensor): tf.Tensor {
  return matrixTimesVector(matrix, splitAxis1(x), 1);
}

/** Computes B d for every tile, [outer, 1, lines, tiles + 1, M·inner] → [outer, N, lines, tiles, inner]. */
export function inputAxis({ tile: M, input: B }: MinimalFiltering, blocks: tf.Tensor): tf.Tensor {
  const [outer = 0, , lines = 0, numBlocks = 0, blockSize = 0] = blocks.shape;
  const inner = blockSize / M;
  const tiles = numBlocks - 1;
  // d[k] holds pixel k of every tile. In the example, d[1] is (a, e), and d[4] is (d, h).
  const d = B.map((_, k) => {
    const firstBlock = k < M ? 0 : 1;
    const pixelInBlock = k % M;
    return tf.slice(blocks, [0, 0, 0, firstBlock, pixelInBlock * inner], [outer, 1, lines, tiles, inner]);
  });
  return matrixTimesVector(B, d, 1);
}

/**
 * Backpropagates through {@link inputAxis}, [outer, N, lines, tiles, inner] → [outer, lines, size, inner].
 *
 * @param size - The number of pixels without the padding, which is 8 in the example.
 */
export function inputGradientAxis({ tile: M, input: B }: MinimalFiltering, x: tf.Tensor, size: number): tf.Tensor {
  const [outer = 0, , lines = 0, tiles = 0, inner = 0] = x.shape;
  const gradients = splitAxis1(x).map((part) => tf.reshape(part, [outer, lines, tiles, 1, inner]));
  const transposedB = transposed(B);
  const none: [number, number] = [0, 0];
  // A tile's first M pixels go to its own block. The last block begins no tile, and gets zeros.
  const firstPixels = matrixTimesVector(transposedB.slice(0, M), gradients, 3);
  const inOwnBlock = tf.pad(firstPixels, [none, none, [0, 1], none, none]);
  // Its last two pixels are shifted to the next block, and padded to M pixels.
  const lastPixels = matrixTimesVector(transposedB.slice(M), gradients, 3);
  const inNextBlock = tf.pad(lastPixels, [none, none, [1, 0], [0, M - 2], none]);
  const paddedRows = tf.reshape(tf.add(inOwnBlock, inNextBlock), [outer, lines, (tiles + 1) * M, inner]);
  return tf.slice(paddedRows, [0, 0, 1, 0], [outer, lines, size, inner]);
}

/** Multiplies by A, [outer, N, lines, inner] → [outer, lines, M, inner]. Here each tile is a line of its own. */
export function outputAxis({ output: A }: MinimalFiltering, x: tf.Tensor): tf.Tensor {
  const [outer = 0, , lines = 0, inner = 0] = x.shape;
  const products = splitAxis1(x).map((part) => tf.reshape(part, [outer, lines, 1, inner]));
  return matrixTimesVector(A, products, 2);
}

/** Backpropagates through {@link outputAxis}, [outer, 1, lines, M·inner] → [outer, N, lines, inner]. */
export function outputGradientAxis({ tile: M, output: A }: MinimalFiltering, blocks: tf.Tensor): tf.Tensor {
  const [outer = 0, , lines = 0, blockSize = 0] = blocks.shape;
  const inner = blockSize / M;
  const dy = Array.from({ length: M }, (_, k) => tf.slice(blocks, [0, 0, 0, k * inner], [outer, 1, lines, inner]));
  return matrixTimesVector(transposed(A), dy, 1);
}

/**
 * Returns Σ_k matrix[:, k] · vector[k]. Each vector[k] is a tensor of size 1 on `axis`, where the result has one entry
 * for each row of the matrix. The ops are elementwise, so XLA fuses them into one pass over memory.
 */
function matrixTimesVector(matrix: Matrix, vector: readonly tf.Tensor[], axis: number): tf.Tensor {
  const rank = vector[0]?.rank ?? 0;
  const columnShape = Array.from({ length: rank }, (_, other) => (other === axis ? matrix.length : 1));
  const columns = transposed(matrix);
  const terms = vector.map((entry, k) => tf.mul(entry, tf.tensor(columns[k] as number[], columnShape)));
  return terms.reduce((sum, term) => tf.add(sum, term));
}

/** Splits a tensor into slices of size 1 along axis 1. */
function splitAxis1(x: tf.Tensor): tf.Tensor[] {
  const size = x.shape.map((length, axis) => (axis === 1 ? 1 : length));
  const beginOf = (index: number) => size.map((_, axis) => (axis === 1 ? index : 0));
  return Array.from({ length: x.shape[1] ?? 0 }, (_, index) => tf.slice(x, beginOf(index), size));
}
