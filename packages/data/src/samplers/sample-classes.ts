import type { Dataset, Item } from '../contract.ts';
import { classSizes } from '../core/class-index.ts';
import { sampleEachClass } from './sample-each-class.ts';

/** Rather than keep fewer images of each class than this, a sample leaves out classes. */
const MIN_PER_CLASS = 6;

/**
 * Samples at most `maxImages` items that still have positive pairs, in ascending order. It first takes fewer images of
 * the large classes, which hardly changes mAP@R, and then fewer classes.
 */
export function sampleClasses(
  dataset: Pick<Dataset, 'classes' | 'items'>,
  maxImages: number,
  seed: number,
): Int32Array {
  if (dataset.items.length <= maxImages) return Int32Array.from(dataset.items.keys());
  const sizes = classSizes(dataset);
  const totalWith = (limit: number): number => sizes.reduce((sum, size) => sum + Math.min(size, limit), 0);
  const largest = sizes.reduce((max, size) => Math.max(max, size), 0);
  let perClass = MIN_PER_CLASS;
  while (perClass < largest && totalWith(perClass + 1) <= maxImages) perClass++;
  const shuffled = sampleEachClass(dataset, perClass, seed);
  const classOf = (item: number): number => (dataset.items.at(item) as Item).classIndex;
  const chosen = new Set<number>();
  let room = maxImages;
  for (const classIndex of new Set(shuffled.map(classOf))) {
    const size = Math.min(sizes[classIndex] as number, perClass);
    if (size > room) continue;
    chosen.add(classIndex);
    room -= size;
  }
  return shuffled.filter((item) => chosen.has(classOf(item))).sort();
}
