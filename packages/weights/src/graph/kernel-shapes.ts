import { numElements } from '@circlet/common';
import type { Constant, Padding, Sides } from './graph.ts';

// Shape arithmetic for tracing a network into a graph for export. Feature maps are BHWC, and a side is the size of one
// axis.

export function isPerChannel(constant: Constant): boolean {
  return sizeOf(constant) === (constant.shape.at(-1) ?? 1);
}

/** Counts a constant's elements by its shape, because a network that is traced to import ONNX has no values yet. */
export function sizeOf({ shape }: Constant): number {
  return numElements(shape);
}

/** Turns an op's axis or list of axes, which may be negative, into a sorted key for comparisons, such as `1,2`. */
export function axesOf(given: unknown, rank: number): string {
  return ([given ?? []].flat() as number[])
    .map((axis) => (axis + rank) % rank)
    .sort()
    .join();
}

export function allSides(pixels: number): Padding {
  return [pixels, pixels, pixels, pixels];
}

/** Returns TensorFlow's SAME padding, which puts an odd pixel at the bottom and on the right. */
export function samePadding([, h = 0, w = 0]: readonly number[], size: Sides, stride: Sides): Padding {
  const sides = (side: number, axis: 0 | 1): [number, number] => {
    const total = Math.max(0, (Math.ceil(side / stride[axis]) - 1) * stride[axis] + size[axis] - side);
    return [Math.floor(total / 2), Math.ceil(total / 2)];
  };
  return [...sides(h, 0), ...sides(w, 1)];
}

/** Expands a single number to [height, width], like PyTorch's `_pair`. */
export function sidesOf(given: unknown): Sides {
  return Array.isArray(given) ? (given as unknown as Sides) : [given as number, given as number];
}

export function windowedShape(
  [b = 0, h = 0, w = 0, c = 0]: readonly number[],
  size: Sides,
  stride: Sides,
  [top, bottom, left, right]: Padding,
): number[] {
  const pixels = (side: number, axis: 0 | 1): number => Math.floor((side - size[axis]) / stride[axis]) + 1;
  return [b, pixels(h + top + bottom, 0), pixels(w + left + right, 1), c];
}

/** Returns the size that the -1 in a reshape's `wanted` stands for. */
export function missingSide(shape: readonly number[], wanted: readonly number[]): number {
  return numElements(shape) / numElements(wanted.filter((side) => side !== -1));
}

export function withoutOnes(shape: readonly number[]): string {
  return shape.filter((side) => side !== 1).join();
}
