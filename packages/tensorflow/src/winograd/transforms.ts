import * as tf from '@tensorflow/tfjs-core';
import { type Matrix, type MinimalFiltering, transposed } from './cook-toom.ts';

/**
 * The linear transforms before and after the matrix products of Winograd's fast 3×3 convolution, which cuts a feature
 * map into overlapping tiles. Each handles one axis, and is applied to the height and then to the width. XLA compiles
 * each into one pass over memory. A cell is one position along that axis.
 *
 * Shapes: M = outputs of a tile (`tile`), N = M + 2 = its inputs, T = tiles along the axis, K = 3 or N. The axes before
 * it are flattened into X (`outer`) and L (`lines`), with N placed between them, and those after it into Y (`inner`).
 */

/** Returns Σ_k matrix[:, k] · parts[k], laid out along an axis on which each part has size 1. */
function linearCombination(matrix: Matrix, parts: readonly tf.Tensor[], axis: number): tf.Tensor {
  const rank = parts[0]?.rank ?? 0;
  const shape = Array.from({ length: rank }, (_, other) => (other === axis ? matrix.length : 1));
  const columns = transposed(matrix);
  const column = (k: number) => tf.tensor(columns[k] as number[], shape);
  return parts.map((part, k) => tf.mul(part, column(k))).reduce((sum, term) => tf.add(sum, term));
}

/** Splits a tensor into slices of size 1 along axis 1. */
function slices(x: tf.Tensor): tf.Tensor[] {
  const size = x.shape.map((length, axis) => (axis === 1 ? 1 : length));
  const beginOf = (index: number) => size.map((_, axis) => (axis === 1 ? index : 0));
  return Array.from({ length: x.shape[1] ?? 0 }, (_, index) => tf.slice(x, beginOf(index), size));
}

/** Transforms filters, [X, 3, Y] → [X, N, Y]. With the transposed matrix it transforms their gradients, [X, N, Y] → [X, 3, Y]. */
export function alongAxis(matrix: Matrix, x_XKY: tf.Tensor): tf.Tensor {
  return linearCombination(matrix, slices(x_XKY), 1);
}

/**
 * Transforms feature maps that are cut into blocks of M cells. A tile has the M cells of its block and the first two of
 * the next one.
 *
 * @param blocks - [X, 1, L, T + 1, M·Y]
 * @returns [X, N, L, T, Y]
 */
export function inputAxis({ tile, input }: MinimalFiltering, blocks: tf.Tensor): tf.Tensor {
  const [outer = 0, , lines = 0, numBlocks = 0, width = 0] = blocks.shape;
  const inner = width / tile;
  const cells = input.map((_, k) =>
    tf.slice(blocks, [0, 0, 0, k < tile ? 0 : 1, (k % tile) * inner], [outer, 1, lines, numBlocks - 1, inner]),
  );
  return linearCombination(input, cells, 1);
}

/**
 * Computes the gradient of feature maps. It is the transpose of {@link inputAxis}, with the padding removed.
 *
 * @param x - [X, N, L, T, Y]
 * @param size - The map's length along this axis. The map starts at the second cell of the first tile.
 * @returns [X, L, size, Y]
 */
export function inputGradientAxis({ tile, input }: MinimalFiltering, x: tf.Tensor, size: number): tf.Tensor {
  const [outer = 0, , lines = 0, tiles = 0, inner = 0] = x.shape;
  const parts = slices(x).map((part) => tf.reshape(part, [outer, lines, tiles, 1, inner]));
  const cells = transposed(input);
  const none: [number, number] = [0, 0];
  // Tiles overlap, so a tile's first M cells go to its own block, and its last two are added to the next block.
  const ofThisBlock = tf.pad(linearCombination(cells.slice(0, tile), parts, 3), [none, none, [0, 1], none, none]);
  const ofNextBlock = tf.pad(linearCombination(cells.slice(tile), parts, 3), [none, none, [1, 0], [0, tile - 2], none]);
  const blocks = tf.reshape(tf.add(ofThisBlock, ofNextBlock), [outer, lines, (tiles + 1) * tile, inner]);
  return tf.slice(blocks, [0, 0, 1, 0], [outer, lines, size, inner]);
}

/** Turns the summed products [X, N, L, Y] into outputs [X, L, M, Y]. */
export function outputAxis({ output }: MinimalFiltering, x: tf.Tensor): tf.Tensor {
  const [outer = 0, , lines = 0, inner = 0] = x.shape;
  const parts = slices(x).map((part) => tf.reshape(part, [outer, lines, 1, inner]));
  return linearCombination(output, parts, 2);
}

/** Transforms the outputs' gradient, [X, 1, L, M·Y] → [X, N, L, Y]. It is the transpose of {@link outputAxis}. */
export function outputGradientAxis({ tile, output }: MinimalFiltering, blocks: tf.Tensor): tf.Tensor {
  const [outer = 0, , lines = 0, width = 0] = blocks.shape;
  const inner = width / tile;
  const cells = Array.from({ length: tile }, (_, cell) =>
    tf.slice(blocks, [0, 0, 0, cell * inner], [outer, 1, lines, inner]),
  );
  return linearCombination(transposed(output), cells, 1);
}
