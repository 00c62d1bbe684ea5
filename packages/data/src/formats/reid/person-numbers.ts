// A benchmark's person numbers keep their meaning when its files are sorted into other folders or listed in a table.
// The files' names tell the benchmark.
import type { Item } from '../../contract.ts';
import { classSizes } from '../../core/class-index.ts';
import { fileNameOf } from '../../core/file-names.ts';
import { digestOf, type ImageDataset } from '../../core/image-dataset.ts';
import { itemTable, labelsOfItem, lazyItem } from '../../core/item-table.ts';
import { MSMT17_NAME } from '../../core/name-labels.ts';
import { SkipLog } from '../../core/skipped-files.ts';
import { subset } from '../../core/subset.ts';

const PERSON_ZERO_FILE = /^0+_c\d/;
/** This many evenly spread file names tell whether the images are MSMT17's. */
const NUM_SAMPLED_NAMES = 15;

/** MSMT17 numbers its training people and its test people from 0 each, so they get the names `train/N` and `test/N`. */
export function withSplitsApart(dataset: ImageDataset): ImageDataset {
  const { items } = dataset;
  if (items.at(0)?.part === undefined) return dataset;
  const sample = Array.from({ length: NUM_SAMPLED_NAMES }, (_, at) =>
    items.at(Math.floor((at * items.length) / NUM_SAMPLED_NAMES)),
  );
  const numFitting = sample.filter((item) => MSMT17_NAME.test(fileNameOf(item?.id ?? ''))).length;
  if (numFitting < NUM_SAMPLED_NAMES / 2) return dataset;
  const names = items.map(({ part, classIndex }) => {
    const side = part === 'train' || part === 'validation' ? 'train' : 'test';
    return `${side}/${dataset.classes[classIndex]}`;
  });
  const classes = [...new Set(names)].sort();
  const indexOf = new Map(classes.map((name, index) => [name, index]));
  return {
    ...dataset,
    classes,
    items: itemTable(items.length, (index) => {
      const item = items.at(index) as Item;
      const classIndex = indexOf.get(names[index] as string) as number;
      return lazyItem(() => item.id, { ...labelsOfItem(item), classIndex });
    }),
    notes: [
      ...dataset.notes,
      `${dataset.name}: the file names are MSMT17's, whose test people are not its training people, so there are ${classes.length} classes`,
    ],
    fingerprint: digestOf(`circlet-splits-apart-1\n${dataset.fingerprint}`),
  };
}

/**
 * Market-1501 gives its false detections the number 0, so those images are kept only in a gallery. Other data may have
 * a person 0, who shows by having a query, or by being a class like the others in data without junk.
 */
export function withoutDistractorClass(dataset: ImageDataset): ImageDataset {
  const { classes, items, skipped = [] } = dataset;
  const zeroClasses = new Set([...classes.keys()].filter((index) => /(^|\/)0+$/.test(classes[index] as string)));
  if (zeroClasses.size === 0) return dataset;
  const isZero = (item: Item): boolean =>
    zeroClasses.has(item.classIndex) && PERSON_ZERO_FILE.test(fileNameOf(item.id));
  const images = [...items].filter(isZero);
  const isIn = (wanted: Item['part']): boolean => images.some(({ part }) => part === wanted);
  const isLargest = classSizes(dataset).every((size, index) => zeroClasses.has(index) || size < images.length / 2);
  const hasJunk = skipped.some(({ reason }) => reason === 'junk');
  const misplaced = images.filter(({ part }) => part !== 'gallery');
  if (misplaced.length === 0 || isIn('query') || !(isIn('gallery') || hasJunk || isLargest)) return dataset;
  const skipLog = new SkipLog();
  for (const { id } of misplaced) skipLog.add('distractor', id);
  const isKept = (item: Item): boolean => item.part === 'gallery' || !isZero(item);
  const keptClasses = new Set(items.map((item) => (isKept(item) ? item.classIndex : -1)));
  const remaining = [...classes.keys()].filter((index) => keptClasses.has(index));
  return {
    ...dataset,
    ...subset(dataset, remaining, dataset.name, `${dataset.name}: person 0 holds distractors`, isKept),
    caveats: [...dataset.caveats, ...skipLog.lines],
    skipped: [...skipped, ...skipLog.skipped],
  };
}
