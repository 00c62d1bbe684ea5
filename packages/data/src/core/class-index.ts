import type { Dataset } from '../contract.ts';

/** The items of every class: those of class c are `items[starts[c]] … items[starts[c + 1] − 1]`, ascending. */
export interface ClassIndex {
  readonly starts: Int32Array;
  readonly items: Int32Array;
}

/** Returns the number of images in each class. */
export function classSizes({ classes, items }: Pick<Dataset, 'classes' | 'items'>): Int32Array {
  const sizes = new Int32Array(classes.length);
  items.forEach(({ classIndex }) => (sizes[classIndex] = (sizes[classIndex] as number) + 1));
  return sizes;
}

/** Counts the classes that have a positive pair, given their sizes. */
export function countPaired(sizes: Int32Array): number {
  return sizes.reduce((count, size) => count + Number(size >= 2), 0);
}

/** Two arrays instead of one list per class: 10 million images cost 40 MB. */
export function indexByClass(dataset: Pick<Dataset, 'classes' | 'items'>): ClassIndex {
  const starts = new Int32Array(dataset.classes.length + 1);
  classSizes(dataset).forEach((size, c) => (starts[c + 1] = (starts[c] as number) + size));
  const items = new Int32Array(dataset.items.length);
  const next = starts.slice();
  dataset.items.forEach((item, itemIndex) => {
    const at = next[item.classIndex] as number;
    items[at] = itemIndex;
    next[item.classIndex] = at + 1;
  });
  return { starts, items };
}

export function itemsOfClass({ starts, items }: ClassIndex, classIndex: number): Int32Array {
  return items.subarray(starts[classIndex], starts[classIndex + 1]);
}
