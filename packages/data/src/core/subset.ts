import type { Item } from '../contract.ts';
import { classIndicesOf } from './class-index.ts';
import { column } from './columns.ts';
import { digestOf, imageDataset, type ImageDataset } from './image-dataset.ts';
import { labelsOfItem, itemTable, lazyItem } from './item-table.ts';

/**
 * Returns a view of the images of some classes, with dense labels: `classIndices[k]` becomes class k. The class names
 * stay sorted if the indices ascend.
 *
 * @param note A sentence for the user that says which images were kept.
 * @param isKept Filters the images of those classes. By default all are kept.
 */
export function subset(
  dataset: ImageDataset,
  classIndices: readonly number[],
  name: string,
  note: string,
  isKept?: (item: Item, index: number) => boolean,
): ImageDataset {
  const newIndexOf = new Int32Array(dataset.classes.length).fill(-1);
  classIndices.forEach((classIndex, k) => (newIndexOf[classIndex] = k));
  const classOfItem = classIndicesOf(dataset.items);
  const kept = column(Int32Array);
  classOfItem.forEach((classIndex, item) => {
    if (newIndexOf[classIndex] !== -1 && (isKept?.(dataset.items.at(item) as Item, item) ?? true)) kept.push(item);
  });
  const originalIndex = kept.values().slice();
  const items = itemTable(originalIndex.length, (index) => {
    const item = dataset.items.at(originalIndex[index] as number) as Item;
    // The id is read lazily, because it may need a file read.
    return lazyItem(() => item.id, { ...labelsOfItem(item), classIndex: newIndexOf[item.classIndex] as number });
  });
  return imageDataset({
    name,
    classes: classIndices.map((classIndex) => dataset.classes[classIndex] as string),
    items: { ...items, classIndices: originalIndex.map((item) => newIndexOf[classOfItem[item] as number] as number) },
    notes: [...dataset.notes, note],
    caveats: dataset.caveats,
    // The original's fingerprint already covers the items, so only their indices are added.
    fingerprint: digestOf(`circlet-subset-1\n${dataset.fingerprint}\n`, originalIndex),
    ignored: dataset.ignored,
    sources: dataset.sources,
    isBenchmark: dataset.isBenchmark,
    usesCameras: dataset.usesCameras,
    reads: dataset.reads,
    locate: (itemIndex) => dataset.locate(originalIndex[itemIndex] as number),
  });
}
