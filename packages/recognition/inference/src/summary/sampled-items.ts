import type { ImageDataset, Item } from '@circlet/data';
import { matchRules } from '../evaluate/match-rules.ts';

/** Groups the images by class, in the order of the class indices. */
function byClass(dataset: ImageDataset, items: Int32Array): readonly (readonly number[])[] {
  const classes = new Map<number, number[]>();
  for (const item of items) {
    const { classIndex } = dataset.items.at(item) as Item;
    const members = classes.get(classIndex);
    if (members === undefined) classes.set(classIndex, [item]);
    else members.push(item);
  }
  return [...classes].sort(([a], [b]) => a - b).map(([, members]) => members);
}

export function withoutDistractors(dataset: ImageDataset, items: Int32Array): Int32Array {
  const { classes } = matchRules(dataset, items);
  return items.filter((item) => classes.has((dataset.items.at(item) as Item).classIndex));
}

/** Samples at most `maxImages` images as complete classes, at least one, spread evenly over those with a query. */
export function itemsOfWholeClasses(dataset: ImageDataset, items: Int32Array, maxImages: number): Int32Array {
  if (items.length <= maxImages) return items;
  const ofQueries = withoutDistractors(dataset, items);
  if (ofQueries.length <= maxImages) return ofQueries;
  const classes = byClass(dataset, ofQueries);
  const numClasses = Math.max(1, Math.floor((classes.length * maxImages) / ofQueries.length));
  const chosen = Array.from(
    { length: numClasses },
    (_, index) => classes[Math.floor(((index + 0.5) * classes.length) / numClasses)] ?? [],
  );
  return Int32Array.from(chosen.flat()).subarray(0, maxImages).sort();
}
