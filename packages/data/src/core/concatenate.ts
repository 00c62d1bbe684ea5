import type { Item } from '../contract.ts';
import { digestOf, imageDataset, type ImageDataset } from './image-dataset.ts';
import { itemTable, lazyItem } from './item-table.ts';
import { readsOf } from './read-or-skip.ts';

/**
 * Appends data sets to the first, like PyTorch's `ConcatDataset`. Each keeps its own classes and cameras, so equal labels in
 * two sets are different classes. The names in the second set begin with `2:`, and so on.
 */
export function concatenate(first: ImageDataset, more: readonly ImageDataset[]): ImageDataset {
  if (more.length === 0) return first;
  const all = [first, ...more];
  const segments = all.map((dataset, index) => {
    const sumBefore = (key: 'items' | 'classes' | 'sources'): number =>
      all.slice(0, index).reduce((sum, earlier) => sum + earlier[key].length, 0);
    const offsets = {
      firstItem: sumBefore('items'),
      firstClass: sumBefore('classes'),
      firstSource: sumBefore('sources'),
    };
    return { dataset, prefix: index === 0 ? '' : `${index + 1}:`, ...offsets };
  });
  const segmentOf = (index: number) =>
    segments.findLast(({ firstItem }) => firstItem <= index) as (typeof segments)[number];
  const namesOf = (key: 'classes' | 'sources'): string[] =>
    segments.flatMap(({ dataset, prefix }) => dataset[key].map((name) => prefix + name));
  const numItems = all.reduce((sum, { items }) => sum + items.length, 0);
  // Either all items have a predefined split or none has, so the first set decides.
  const part = first.items.at(0)?.part;
  const joined = imageDataset({
    name: all.map(({ name }) => name).join(' + '),
    classes: namesOf('classes'),
    sources: namesOf('sources'),
    items: itemTable(numItems, (index) => {
      const { dataset, prefix, firstItem, firstClass, firstSource } = segmentOf(index);
      const item = dataset.items.at(index - firstItem) as Item;
      return lazyItem(() => prefix + item.id, {
        classIndex: firstClass + item.classIndex,
        ...(item.sourceIndex !== undefined && { sourceIndex: firstSource + item.sourceIndex }),
        ...(part !== undefined && { part }),
      });
    }),
    notes: all.flatMap(({ notes }) => notes),
    caveats: all.flatMap(({ caveats }) => caveats),
    fingerprint: digestOf(`circlet-concatenation-1\n${all.map(({ fingerprint }) => fingerprint).join('\n')}`),
    isBenchmark: first.isBenchmark,
    locate(index) {
      const { dataset, firstItem } = segmentOf(index);
      return dataset.locate(index - firstItem);
    },
  });
  readsOf(joined).shareWith(readsOf(first));
  return joined;
}
