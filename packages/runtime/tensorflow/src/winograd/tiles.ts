import * as tf from '@tensorflow/tfjs-core';
import { F4 } from './cook-toom.ts';

// This file cuts feature maps into tiles, and puts them together again. Both are one `gather` of pixels, which copies
// all channels of a pixel at once. A tile has M × M pixels. With its border, it has N × N and overlaps its neighbours:
//
//     a row of pixels           a b c d e f g
//     tiles                     a b c d | e f g 0
//     tiles with a border     0 a b c d e | d e f g 0 0
//
// Shapes: B = batch size, H × W = feature map, C = channels, T = tiles of all images, S = pixels of a tile.

/** The side of a tile. */
const M = F4.tile;
/** The side of a tile with its border, which a 3 × 3 filter reads too. */
export const N: number = M + 2;

export type MapShape = readonly [images: number, height: number, width: number, channels: number];

/** Returns the result of `make`, which runs only the first time that a graph asks for this key. */
export type Memo = (key: string, make: () => tf.Tensor) => tf.Tensor;

/** Returns the tiles of x with a border of 0 or 1 pixels, [S, T·C]. Pixels outside the map are zeros. */
export function tilesOf(memo: Memo, x: tf.Tensor4D, border: 0 | 1): tf.Tensor2D {
  const [images, height, width, channels] = x.shape;
  const side = M + 2 * border;
  const zeroPixel = images * height * width;
  const indices = memo(`tiles ${border} ${x.shape.join()}`, () => {
    // A pixel's index is the sum of a part for its row and a part for its column.
    const parts = (size: number, stride: number): tf.Tensor =>
      table(side, numTiles(size), (pixel, tile) => {
        const position = tile * M + pixel - border;
        return position >= 0 && position < size ? position * stride : zeroPixel;
      });
    const ofImages = table(1, images, (_, image) => image * height * width);
    const ofRows = tf.add(tf.reshape(ofImages, [images, 1, 1]), tf.reshape(parts(height, width), [side, 1, 1, -1, 1]));
    const sums = tf.add(ofRows, tf.reshape(parts(width, 1), [side, 1, 1, -1]));
    return tf.minimum(tf.reshape(sums, [-1]), tf.scalar(zeroPixel, 'int32'));
  });
  const pixels = tf.reshape(x, [-1, channels]);
  const needsZeros = border > 0 || height % M !== 0 || width % M !== 0;
  const source = needsZeros ? tf.concat([pixels, tf.zeros([1, channels])]) : pixels;
  return tf.reshape(tf.gather(source, indices), [side * side, -1]);
}

/** Puts tiles without a border, [S, T·C], together again, and leaves out their pixels outside the map. */
export function mapsOf(memo: Memo, tiles: tf.Tensor, shape: MapShape): tf.Tensor {
  const [images, height, width, channels] = shape;
  const indices = memo(`maps ${shape.join()}`, () => {
    const [across, perImage] = [numTiles(width), numTiles(height) * numTiles(width)];
    const total = images * perImage;
    const ofRows = table(
      images,
      height,
      (image, y) => (y % M) * M * total + image * perImage + Math.floor(y / M) * across,
    );
    const ofColumns = table(1, width, (_, x) => (x % M) * total + Math.floor(x / M));
    return tf.reshape(tf.add(tf.reshape(ofRows, [-1, 1]), ofColumns), [-1]);
  });
  return tf.reshape(tf.gather(tf.reshape(tiles, [-1, channels]), indices), [...shape]);
}

function numTiles(size: number): number {
  return Math.ceil(size / M);
}

function table(rows: number, columns: number, entry: (row: number, column: number) => number): tf.Tensor2D {
  const values = Int32Array.from({ length: rows * columns }, (_, at) => entry(Math.floor(at / columns), at % columns));
  return tf.tensor2d(values, [rows, columns], 'int32');
}

/** This limits the transformed tiles, which are 2.25 times as large as their feature map. Several exist at once. */
const MAX_TILE_BYTES = 2 ** 24;

/**
 * Splits a batch into groups of images that are convolved one after the other, so that their tiles take little memory.
 *
 * @returns The first image and the number of images of each group.
 */
export function imageGroups(
  [images, height, width]: MapShape,
  [, , channels = 0, outputs = 0]: readonly number[],
): (readonly [begin: number, size: number])[] {
  const bytes =
    Float32Array.BYTES_PER_ELEMENT * N * N * images * numTiles(height) * numTiles(width) * Math.max(channels, outputs);
  const size = Math.ceil(images / Math.ceil(bytes / MAX_TILE_BYTES));
  return Array.from({ length: Math.ceil(images / size) }, (_, group) => {
    const begin = group * size;
    return [begin, Math.min(size, images - begin)] as const;
  });
}
