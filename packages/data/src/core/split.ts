// Splits a data set into images to train on and images to evaluate on. Some data sets come with predefined splits,
// called parts, such as the folders train/ and test/. From the others, a rule holds out either whole classes or some
// images of each class.
import type { Item, Part } from '../contract.ts';
import { TooFewClassesError } from '../errors.ts';
import { type Known, warnOfUnknown } from '../known-options.ts';
import { classIndicesOf } from './class-index.ts';
import { type ClassSides, type HeldOutSide, isHeldOutByName } from './class-sides.ts';
import { looseClassKey } from './describe.ts';
import { parentOf } from './file-names.ts';
import type { ImageDataset } from './image-dataset.ts';
import { READER_VERSION, type ReaderVersion } from './reader-version.ts';
import { partOfName } from './split-names.ts';
import { subset } from './subset.ts';

export interface DatasetSplit {
  readonly train: ImageDataset;
  /** These images are only evaluated. {@link countTrainedClasses} tells whether their classes are held out too. */
  readonly unseen: ImageDataset | null;
  /** These classes of `unseen` were trained by the model that training starts from. */
  readonly trainedBefore?: ReadonlySet<string>;
  /** Whether that model may have been trained on further classes, of which it has no record. */
  readonly hasUnknownAncestor?: boolean;
}

/** These recipe keys hold out one in every `unseenEvery` classes, folders or images. With 0, nothing is held out. */
export interface HoldOutRule {
  readonly unseenEvery: number;
  /** `class` picks classes by their sorted position, and `name` by a hash of their name. */
  readonly unseenBy: 'class' | 'name' | 'folder' | 'image';
  /** With `name`, this pins some classes to train, validation or test. With `image`, only those of `validation` validate, if it lists any. */
  readonly classSides?: ClassSides | undefined;
  /** Before version 5, `image` holds out the last rows of a table, and not the last names. */
  readonly readerVersion?: ReaderVersion;
}

const HOLD_OUT_RULE: Known<HoldOutRule> = {
  unseenEvery: true,
  unseenBy: ['class', 'name', 'folder', 'image'],
  classSides: true,
  readerVersion: true,
};

/** Training evaluates on `validation`, so that `test` has no part in choosing a checkpoint. */
export type EvaluationSplit = 'validation' | 'test';

/** Splits a data set by its parts, or else holds out a test set. @throws TooFewClassesError if a split is empty */
export function splitDataset(
  dataset: ImageDataset,
  rule: HoldOutRule,
  preferred: EvaluationSplit = 'validation',
): DatasetSplit {
  return splitByParts(dataset, preferred) ?? holdOut(dataset, rule, 'test');
}

/**
 * Splits a data set by its parts: `train`, and its {@link evaluatedParts}.
 *
 * @returns null if the data set has no predefined splits
 * @throws TooFewClassesError when a split would be empty
 */
export function splitByParts(dataset: ImageDataset, preferred: EvaluationSplit = 'validation'): DatasetSplit | null {
  const evaluated = evaluatedParts(dataset, preferred);
  if (evaluated.length === 0) return null;
  const imagesOfParts = (name: string, parts: readonly (Part | undefined)[]): ImageDataset => {
    const note = (count: number): string =>
      `split: ${dataset.name} has its own split: ${count} classes of ${parts.join(', ')}`;
    return imagesWhere(dataset, name, ({ part }) => parts.includes(part), note);
  };
  const split = { train: imagesOfParts('train', ['train']), unseen: imagesOfParts('unseen', evaluated) };
  const numTrained = countTrainedClasses(split);
  const notes = [
    ...split.train.notes,
    ...(evaluated.length === 1 ? [`evaluated split: ${evaluated.join()}, ${split.unseen.classes.length} classes`] : []),
    ...(numTrained > 0 ? [`${numTrained} evaluated classes are also in train, so they are not held out`] : []),
  ];
  return { ...split, train: { ...split.train, notes } };
}

/**
 * Returns the predefined splits (parts) that are evaluated: queries and gallery if the data set has them, or else the
 * preferred split, or else the other one. The list is empty for a data set without predefined splits.
 */
export function evaluatedParts(dataset: ImageDataset, preferred: EvaluationSplit): readonly Part[] {
  if (!hasParts(dataset)) return [];
  const present = new Set<Part | undefined>();
  dataset.items.forEach(({ part }) => present.add(part));
  if (present.has('query') || present.has('gallery')) return ['test', 'query', 'gallery'];
  const other = preferred === 'test' ? 'validation' : 'test';
  return [present.has(other) && !present.has(preferred) ? other : preferred];
}

/**
 * Holds out images by a recipe's `HoldOutRule`, which becomes a `SplitRule` for whole classes. Parts are ignored.
 * @param side - What they are held out for. Names are hashed differently for validation and test.
 * @throws TooFewClassesError
 */
export function holdOut(dataset: ImageDataset, rule: HoldOutRule, side: HeldOutSide): DatasetSplit {
  const isRecipeSection = 'sampler' in rule;
  if (!isRecipeSection) warnOfUnknown('holdOut', rule, HOLD_OUT_RULE);
  const { unseenEvery: every, unseenBy: by, classSides: pinnedClasses } = rule;
  if (every === 0) return splitClasses(dataset, { kind: 'none' });
  if (by === 'name') return splitClasses(dataset, { kind: 'by-name', every, side, sides: pinnedClasses });
  return by === 'image' ? splitImages(dataset, rule, side) : splitClasses(dataset, { kind: 'every-nth', every, by });
}

/** Holds out the last n-th of each class. Neighbouring files are often near-duplicates, so they stay together. */
function splitImages(
  dataset: ImageDataset,
  { unseenEvery: every, classSides, readerVersion = READER_VERSION }: HoldOutRule,
  side: HeldOutSide,
): DatasetSplit {
  const sizes = new Int32Array(dataset.classes.length);
  const classOfItem = classIndicesOf(dataset.items);
  const order = Int32Array.from(classOfItem.keys());
  // A table lists its files in any order, whereas the records of a packed file have a fixed one.
  if (readerVersion >= 5 && dataset.locate(0).kind === 'file') {
    const ids = dataset.items.map(({ id }) => id);
    order.sort((a, b) => ((ids[a] as string) < (ids[b] as string) ? -1 : 1));
  }
  // One pass counts the classes' sizes, and numbers each image within its class from 1.
  const positions = new Int32Array(order.length);
  for (const item of order) {
    const classIndex = classOfItem[item] as number;
    positions[item] = sizes[classIndex] = (sizes[classIndex] as number) + 1;
  }
  const listed = new Set(side === 'validation' ? classSides?.validation : []);
  const counts = sizes.map((size, classIndex) =>
    listed.size === 0 || listed.has(dataset.classes[classIndex] as string) ? Math.floor(size / every) : 0,
  );
  const isHeldOut = ({ classIndex }: Item, index: number): boolean =>
    (positions[index] as number) > (sizes[classIndex] as number) - (counts[classIndex] as number);
  const all = [...sizes.keys()];
  const evaluated = all.filter((classIndex) => (counts[classIndex] as number) > 0);
  const note = `split: one image in ${every} of each class is held out`;
  const isTrained = (item: Item, index: number): boolean => !isHeldOut(item, index);
  return {
    train: subset(dataset, all, `${dataset.name} (train)`, note, isTrained),
    unseen: subset(dataset, evaluated, `${dataset.name} (held out)`, note, isHeldOut),
  };
}

/**
 * This selects the classes that are held out from training, so that metrics are measured on unseen classes:
 *
 * - `every-nth` holds out every n-th of the sorted classes. With `by: 'folder'` it holds out every n-th parent folder,
 * such as an alphabet of Omniglot, with all its classes.
 * - `by-name` holds out about one class in n for `side`, which is validation or test. A hash of the class's name
 * decides, unless `sides` records where the class belongs.
 * - `unseen-folders` holds out the classes at or below the given folders, such as `['test']`.
 * - `none` trains on everything.
 */
export type SplitRule =
  | { readonly kind: 'every-nth'; readonly every: number; readonly by: 'class' | 'folder' }
  | {
      readonly kind: 'by-name';
      readonly every: number;
      readonly side: HeldOutSide;
      readonly sides?: ClassSides | undefined;
    }
  | { readonly kind: 'unseen-folders'; readonly folders: readonly string[] }
  | { readonly kind: 'none' };

const SPLIT_RULES: { readonly [Rule in SplitRule as Rule['kind']]: Known<Rule> } = {
  'every-nth': { kind: true, every: true, by: ['class', 'folder'] },
  'by-name': { kind: true, every: true, side: true, sides: true },
  'unseen-folders': { kind: true, folders: true },
  none: { kind: true },
};

/**
 * Splits a data set into disjoint training and held-out classes. Each split numbers its classes from 0.
 *
 * @throws TooFewClassesError when a split would be empty
 */
export function splitClasses(dataset: ImageDataset, rule: SplitRule): DatasetSplit {
  warnOfUnknown('splitClasses', rule, SPLIT_RULES[rule.kind] ?? { kind: Object.keys(SPLIT_RULES) });
  if (rule.kind === 'none') return { train: dataset, unseen: null };
  if (rule.kind === 'unseen-folders' && hasParts(dataset)) {
    // The image `test/cat/1.jpg` has the class `cat` here, so only its path shows the folder.
    const note = (): string => `split: ${describe(rule)}`;
    return {
      train: imagesWhere(dataset, 'train', ({ id }) => !isBelowAny(id, rule.folders), note),
      unseen: imagesWhere(dataset, 'unseen', ({ id }) => isBelowAny(id, rule.folders), note),
    };
  }
  const isHeldOut = heldOutPredicate(dataset.classes, rule);
  const all = dataset.classes.map((_, classIndex) => classIndex);
  const unseen = all.filter((classIndex) => isHeldOut(dataset.classes[classIndex] as string, classIndex));
  const heldOutSet = new Set(unseen);
  const train = all.filter((classIndex) => !heldOutSet.has(classIndex));
  if (train.length === 0 || unseen.length === 0) {
    const remedy = 'add classes, or choose another rule with --set=data.unseenBy=class or --set=data.unseenBy=image';
    throw new TooFewClassesError(
      `split of ${dataset.name} (${describe(rule)}), on each side`,
      /* needed */ 1,
      /* found */ 0,
      remedy,
    );
  }
  const note = `split: ${describe(rule)}: ${train.length} classes to train, ${unseen.length} held out`;
  return {
    train: subset(dataset, train, `${dataset.name} (train)`, note),
    unseen: subset(dataset, unseen, `${dataset.name} (unseen)`, note),
  };
}

type RuleOtherThanNone = Exclude<SplitRule, { kind: 'none' }>;

function heldOutPredicate(
  classes: readonly string[],
  rule: RuleOtherThanNone,
): (name: string, index: number) => boolean {
  if (rule.kind === 'unseen-folders') return (name) => isBelowAny(name, rule.folders);
  if (rule.kind === 'by-name') return isHeldOutByName(rule.side, rule.every, rule.sides);
  const isNth = (_: unknown, index: number): boolean => index % rule.every === rule.every - 1;
  if (rule.by === 'class') return isNth;
  const folders = [...new Set(classes.map(parentOf))].sort();
  const unseen = new Set(folders.filter(isNth));
  return (name) => unseen.has(parentOf(name));
}

function isBelowAny(path: string, folders: readonly string[]): boolean {
  return folders.some((folder) => path === folder || path.startsWith(`${folder.replace(/\/+$/, '')}/`));
}

function describe(rule: RuleOtherThanNone): string {
  if (rule.kind === 'unseen-folders') return `classes below ${rule.folders.join(', ')} are held out`;
  if (rule.kind === 'by-name') return `about one class in ${rule.every} is held out, by its name`;
  return `one ${rule.by === 'class' ? 'class' : 'folder of classes'} in ${rule.every} of the sorted names is held out`;
}

function imagesWhere(
  dataset: ImageDataset,
  name: string,
  isKept: (item: Item) => boolean,
  noteFor: (numClasses: number) => string,
): ImageDataset {
  const hasImages = new Uint8Array(dataset.classes.length);
  dataset.items.forEach((item) => {
    if (isKept(item)) hasImages[item.classIndex] = 1;
  });
  const classIndices = [...hasImages.keys()].filter((classIndex) => hasImages[classIndex] === 1);
  const remedy = 'add images to that split, or use other data';
  if (classIndices.length === 0)
    throw new TooFewClassesError(`${name} images of ${dataset.name}`, /* needed */ 1, /* found */ 0, remedy);
  return subset(dataset, classIndices, `${dataset.name} (${name})`, noteFor(classIndices.length), isKept);
}

/**
 * Counts the evaluated classes that are also trained. A metric is on held-out classes only if this is 0. Where split
 * folders were read as classes, `train/cat` and `val/cat` count as the same class.
 */
export function countTrainedClasses({ train, unseen, trainedBefore = new Set() }: DatasetSplit): number {
  return unseen === null ? 0 : new Set([...trainedBefore, ...sharedClasses(train, unseen)]).size;
}

/** Returns the classes of `unseen` that `train` has too. */
export function sharedClasses(train: ImageDataset, unseen: ImageDataset): string[] {
  if (!hasParts(unseen)) {
    const trained = new Set(train.classes.map(withoutSplitFolders));
    return unseen.classes.filter((name) => trained.has(withoutSplitFolders(name)));
  }
  // Parts may spell a class differently, or divide it into subfolders: `Cat/day1` in train matches `cat` in val.
  const trained = new Set(train.classes.map(looseClassKey));
  const trainedAndParents = new Set([...trained].flatMap(pathPrefixes));
  return unseen.classes.filter((name) => {
    const key = looseClassKey(name);
    return trainedAndParents.has(key) || pathPrefixes(key).some((parent) => trained.has(parent));
  });
}

/** Turns `train/cat` into `cat`. A class that is only called `train` keeps its name. */
function withoutSplitFolders(className: string): string {
  const folders = className.normalize('NFC').split('/');
  return folders.filter((folder) => folders.length === 1 || partOfName(folder) === undefined).join('/');
}

/** Turns `cat/day1` into `cat` and `cat/day1`. */
function pathPrefixes(path: string): string[] {
  return path.split('/').map((_, depth, folders) => folders.slice(0, depth + 1).join('/'));
}

function hasParts({ items }: ImageDataset): boolean {
  return items.at(0)?.part !== undefined;
}
