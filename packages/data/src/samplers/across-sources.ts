import type { Dataset } from '../contract.ts';
import { DataOptionsError } from '../errors.ts';

/** Returns the source of every item. @throws DataOptionsError if an item has none */
export function sourcesOf({ name, items }: Pick<Dataset, 'name' | 'items'>): Int32Array {
  return Int32Array.from(items, ({ id, sourceIndex }) => {
    if (sourceIndex !== undefined && sourceIndex >= 0) return sourceIndex;
    throw new DataOptionsError([
      `sampler: sampling across cameras needs the camera of every image of ${name}, but ${id} has none; sample without cameras, or use data that has them`,
    ]);
  });
}

/**
 * Orders a class's images so that each group of K covers as many sources (cameras) as possible. Of the sources that the
 * group lacks, the one with the most remaining images comes next, since it would otherwise be left alone at the end.
 *
 * @param images The images in random order, which breaks ties.
 * @param sources The source of every item in the data set.
 */
export function acrossSources(images: Int32Array, sources: Int32Array, imagesPerClass: number): Int32Array {
  const remaining = new Map<number, number[]>();
  for (const image of images) {
    const source = sources[image] as number;
    const list = remaining.get(source);
    if (list === undefined) remaining.set(source, [image]);
    else list.push(image);
  }
  let used = new Set<number>();
  return Int32Array.from(images, (_, position) => {
    if (position % imagesPerClass === 0 || used.size >= remaining.size) used = new Set();
    let next = largestUnusedSource(remaining, used);
    if (next === undefined) {
      used = new Set();
      next = largestUnusedSource(remaining, used);
    }
    const source = next as number;
    used.add(source);
    return (remaining.get(source) as number[]).shift() as number;
  });
}

/** Returns the first unused source with the most remaining images, or undefined if all unused sources are empty. */
function largestUnusedSource(remaining: Map<number, number[]>, used: Set<number>): number | undefined {
  let best: number | undefined;
  let maxLength = 0;
  for (const [source, { length }] of remaining) {
    if (!used.has(source) && length > maxLength) [best, maxLength] = [source, length];
  }
  return best;
}
