// A benchmark's person numbers keep their meaning when its files are sorted into other folders or listed in a table.
// The files' names tell the benchmark.
import type { Item } from '../../contract.ts';
import { classSizes } from '../../core/class-index.ts';
import type { ClassLevel } from '../../core/class-level.ts';
import { fileNameOf } from '../../core/file-names.ts';
import { digestOf, type ImageDataset } from '../../core/image-dataset.ts';
import { itemTable, labelsOfItem, lazyItem } from '../../core/item-table.ts';
import { MSMT17_NAME } from '../../core/name-labels.ts';
import { SkipLog } from '../../core/skipped-files.ts';
import { subset } from '../../core/subset.ts';
import { DataLayoutError } from '../../errors.ts';

const PERSON_ZERO_FILE = /^0+_c\d/;
const MARKET_NAME = /^\d+_c\d/;
/** This many evenly spread file names tell the naming scheme. */
const NUM_SAMPLED_NAMES = 15;

/**
 * MSMT17 numbers its training people and its test people from 0 each, so they get the names `train/N` and `test/N`.
 * Under Market-1501's file names, that looks like test people who were trained, so `classLevel` must say which it is.
 *
 * @throws DataLayoutError
 */
export function withSplitsApart(dataset: ImageDataset, path: string, classLevel?: ClassLevel): ImageDataset {
  const { items } = dataset;
  if (items.at(0)?.part === undefined) return dataset;
  const sample = Array.from({ length: NUM_SAMPLED_NAMES }, (_, at) =>
    fileNameOf(items.at(Math.floor((at * items.length) / NUM_SAMPLED_NAMES))?.id ?? ''),
  );
  const follows = (scheme: RegExp): boolean => sample.filter((name) => scheme.test(name)).length > sample.length / 2;
  const usesClassLevel = follows(MARKET_NAME) && mayBeNumberedAnew(dataset);
  if (!usesClassLevel && !follows(MSMT17_NAME)) return dataset;
  if (usesClassLevel && classLevel === 'name') return { ...dataset, usesClassLevel };
  if (usesClassLevel && classLevel !== 'last') {
    throw new DataLayoutError(path, 'has the same person numbers in its training split and in its queries', [
      'If they are different people, as in MSMT17, pass --class-level=last',
      'If they are the same people, pass --class-level=name',
    ]);
  }
  const names = items.map(({ part, classIndex }) => {
    const side = part === 'train' || part === 'validation' ? 'train' : 'test';
    return `${side}/${dataset.classes[classIndex]?.replace(/^(train|test)\//, '')}`;
  });
  const classes = [...new Set(names)].sort();
  const indexOf = new Map(classes.map((name, index) => [name, index]));
  return {
    ...dataset,
    usesClassLevel,
    classes,
    items: itemTable(items.length, (index) => {
      const item = items.at(index) as Item;
      const classIndex = indexOf.get(names[index] as string) as number;
      return lazyItem(() => item.id, { ...labelsOfItem(item), classIndex });
    }),
    notes: [
      ...dataset.notes,
      `${dataset.name}: as in MSMT17, the test people are not the training people, so there are ${classes.length} classes`,
    ],
    fingerprint: digestOf(`circlet-splits-apart-1\n${dataset.fingerprint}`),
  };
}

/** Tells whether the training people and the queries both have most of the numbers from 1 to the lower of their highest. */
function mayBeNumberedAnew({ items, classes }: ImageDataset): boolean {
  const numberOf = classes.map((name) => Number(fileNameOf(name)));
  const numbersIn = (wanted: Item['part']): Set<number> =>
    new Set(items.map(({ part, classIndex }) => (part === wanted && numberOf[classIndex]) || 0));
  const [trained, queried] = [numbersIn('train'), numbersIn('query')];
  const highest = Math.min(...[trained, queried].map((numbers) => numbers.values().reduce((a, b) => Math.max(a, b))));
  const numShared = [...trained.intersection(queried)].filter((number) => number > 0).length;
  return numShared > Math.max(1, highest / 2);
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
