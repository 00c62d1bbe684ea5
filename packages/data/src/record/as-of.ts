import { type Stats, statSync } from 'node:fs';
import type { Item } from '../contract.ts';
import { systemPath } from '../core/file-names.ts';
import { fingerprintOf, imageDataset, type ImageDataset } from '../core/image-dataset.ts';

/**
 * Yields guesses of what a data set of files was at an earlier time: without the files that were modified since, and
 * without those that were moved there since. A guess is right if it has the fingerprint that was stored then.
 */
export function* datasetsAsOf(dataset: ImageDataset, timeMs: number): Generator<ImageDataset> {
  if (dataset.locate(0).kind !== 'file') return;
  const files = dataset.items.map((item, index) => {
    const { size, mtimeMs, ctimeMs }: Stats = statSync(systemPath(dataset.locate(index).path));
    return { item, index, size, mtimeMs, ctimeMs };
  });
  for (const time of ['mtimeMs', 'ctimeMs'] as const) {
    const kept = files.filter((file) => file[time] <= timeMs);
    if (kept.length === 0 || kept.length === files.length) continue;
    const classIndices = [...new Set(kept.map(({ item }) => item.classIndex))].sort((a, b) => a - b);
    const newIndexOf = new Map(classIndices.map((classIndex, index) => [classIndex, index]));
    const classes = classIndices.map((classIndex) => dataset.classes[classIndex] as string);
    const items = kept.map(({ item }): Item => ({ ...item, classIndex: newIndexOf.get(item.classIndex) as number }));
    const fingerprint = fingerprintOf(classes, items, (index) => kept[index]?.size as number);
    const locate = (index: number) => dataset.locate(kept[index]?.index as number);
    yield imageDataset({
      name: dataset.name,
      notes: [],
      sources: dataset.sources,
      classes,
      items,
      fingerprint,
      locate,
      reads: dataset.reads,
    });
  }
}
