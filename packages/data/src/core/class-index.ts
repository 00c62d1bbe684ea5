import type { Dataset, Items } from '../contract.ts';

/** This groups the items by class, in CSR form. Those of class c are `items[starts[c]] … items[starts[c + 1] − 1]`, in ascending order. */
export interface ClassIndex {
  readonly starts: Int32Array;
  readonly items: Int32Array;
}

/** Returns the class of each item. */
export function classIndicesOf(items: Items): Int32Array {
  if (items.classIndices !== undefined) return items.classIndices;
  const classIndices = new Int32Array(items.length);
  items.forEach(({ classIndex }, index) => (classIndices[index] = classIndex));
  return classIndices;
}

/** Returns the number of images in each class. */
export function classSizes({ classes, items }: Pick<Dataset, 'classes' | 'items'>): Int32Array {
  const sizes = new Int32Array(classes.length);
  classIndicesOf(items).forEach((classIndex) => (sizes[classIndex] = (sizes[classIndex] as number) + 1));
  return sizes;
}

/** Counts the classes that have a positive pair, given their sizes. */
export function countPaired(sizes: Int32Array): number {
  return sizes.reduce((count, size) => count + Number(size >= 2), 0);
}

/** Groups the items by class. With two flat arrays instead of a list for each class, 10 million images cost 40 MB. */
export function indexByClass(dataset: Pick<Dataset, 'classes' | 'items'>): ClassIndex {
  const starts = new Int32Array(dataset.classes.length + 1);
  classSizes(dataset).forEach((size, c) => (starts[c + 1] = (starts[c] as number) + size));
  const items = new Int32Array(dataset.items.length);
  const next = starts.slice();
  classIndicesOf(dataset.items).forEach((classIndex, itemIndex) => {
    const position = next[classIndex] as number;
    items[position] = itemIndex;
    next[classIndex] = position + 1;
  });
  return { starts, items };
}

export function itemsOfClass({ starts, items }: ClassIndex, classIndex: number): Int32Array {
  return items.subarray(starts[classIndex], starts[classIndex + 1]);
}
