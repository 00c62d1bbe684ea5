import type { Item, Part } from '../contract.ts';
import { TooFewClassesError } from '../errors.ts';
import { type ClassSides, type HeldOutSide, isHeldOutByName } from './class-sides.ts';
import { looseClassKey } from './describe.ts';
import { parentOf } from './file-names.ts';
import type { ImageDataset } from './image-dataset.ts';
import { partOfName } from './split-names.ts';
import { subset } from './subset.ts';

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

export interface DatasetSplit {
  readonly train: ImageDataset;
  /** These images are only evaluated. {@link countTrainedClasses} tells whether their classes are held out too. */
  readonly unseen: ImageDataset | null;
  /** These classes of `unseen` were trained by the model that training starts from. */
  readonly trainedBefore?: ReadonlySet<string>;
  /** Whether that model may have been trained on further classes, of which it has no record. */
  readonly hasUnknownAncestor?: boolean;
}

/**
 * Splits a data set into disjoint training and held-out classes. Both sides have dense labels.
 *
 * @throws TooFewClassesError when one side would be empty
 */
export function splitClasses(dataset: ImageDataset, rule: SplitRule): DatasetSplit {
  if (rule.kind === 'none') return { train: dataset, unseen: null };
  if (rule.kind === 'unseen-folders' && dataset.items.at(0)?.part !== undefined) {
    // Folders of predefined splits (`part`) are not in the class names, so the images' own paths (`id`) decide.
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
    throw new TooFewClassesError(`split of ${dataset.name} (${describe(rule)}), on each side`, 1, 0);
  }
  const note = `split: ${describe(rule)}: ${train.length} classes to train, ${unseen.length} held out`;
  return {
    train: subset(dataset, train, `${dataset.name} (train)`, note),
    unseen: subset(dataset, unseen, `${dataset.name} (unseen)`, note),
  };
}

/** Training evaluates on `validation`, so that `test` has no part in choosing a checkpoint. */
export type EvaluationSplit = 'validation' | 'test';

/**
 * Returns the predefined splits (parts) that are evaluated: queries and gallery if the data set has them, or else the
 * preferred split, or else the other one. The list is empty for a data set without predefined splits.
 */
export function evaluatedParts({ items }: ImageDataset, preferred: EvaluationSplit): readonly Part[] {
  if (items.at(0)?.part === undefined) return [];
  const present = new Set<Part | undefined>();
  items.forEach(({ part }) => present.add(part));
  if (present.has('query') || present.has('gallery')) return ['test', 'query', 'gallery'];
  const other = preferred === 'test' ? 'validation' : 'test';
  return [present.has(other) && !present.has(preferred) ? other : preferred];
}

/**
 * Splits a data set by its predefined splits, which the code calls parts: `train`, and its {@link evaluatedParts}.
 *
 * @returns null if the data set has no predefined splits
 * @throws TooFewClassesError when one side would be empty
 */
export function splitByParts(dataset: ImageDataset, preferred: EvaluationSplit = 'validation'): DatasetSplit | null {
  const evaluated = evaluatedParts(dataset, preferred);
  if (evaluated.length === 0) return null;
  const side = (name: string, parts: readonly (Part | undefined)[]): ImageDataset => {
    const note = (count: number): string =>
      `split: ${dataset.name} has its own split: ${count} classes of ${parts.join(', ')}`;
    return imagesWhere(dataset, name, ({ part }) => parts.includes(part), note);
  };
  const split = { train: side('train', ['train']), unseen: side('unseen', evaluated) };
  const numTrained = countTrainedClasses(split);
  const notes = [
    ...split.train.notes,
    ...(evaluated.length === 1 ? [`evaluated split: ${evaluated.join()}, ${split.unseen.classes.length} classes`] : []),
    ...(numTrained > 0 ? [`${numTrained} evaluated classes are also in train, so they are not held out`] : []),
  ];
  return { ...split, train: { ...split.train, notes } };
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
  const withoutSplit = (name: string): string => {
    const parts = name.normalize('NFC').split('/');
    return parts.length === 1 ? (parts[0] as string) : parts.filter((part) => partOfName(part) === undefined).join('/');
  };
  const hasPredefinedSplits = unseen.items.at(0)?.part !== undefined;
  const keyOf = hasPredefinedSplits ? looseClassKey : withoutSplit;
  const trained = new Set(train.classes.map(keyOf));
  if (!hasPredefinedSplits) return unseen.classes.filter((name) => trained.has(keyOf(name)));
  // One split may divide a class into subfolders: `cat/day1` in train and `cat` in val.
  const pathPrefixes = (key: string): string[] => key.split('/').map((_, at, all) => all.slice(0, at + 1).join('/'));
  const trainedParents = new Set([...trained].flatMap(pathPrefixes));
  return unseen.classes.filter(
    (name) => trainedParents.has(keyOf(name)) || pathPrefixes(keyOf(name)).some((parent) => trained.has(parent)),
  );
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
  if (classIndices.length === 0) throw new TooFewClassesError(`${name} images of ${dataset.name}`, 1, 0, remedy);
  return subset(dataset, classIndices, `${dataset.name} (${name})`, noteFor(classIndices.length), isKept);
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

/** These settings hold out one in every `unseenEvery` classes, folders of classes or images, as `unseenBy` says. */
export interface HoldOutRule {
  readonly unseenEvery: number;
  readonly unseenBy: 'class' | 'name' | 'folder' | 'image';
  readonly classSides?: ClassSides | undefined;
}

/**
 * Splits a data set as training does: by its own splits if it has any, or else by holding out every n-th class, folder of classes, or
 * image of each class. An `unseenEvery` of 0 holds out nothing.
 *
 * @throws TooFewClassesError when one side would be empty
 */
export function splitDataset(
  dataset: ImageDataset,
  rule: HoldOutRule,
  preferred: EvaluationSplit = 'validation',
): DatasetSplit {
  return splitByParts(dataset, preferred) ?? holdOut(dataset, rule, 'test');
}

/** Holds out images by a rule, whether or not the data set has splits of its own. @throws TooFewClassesError */
export function holdOut(dataset: ImageDataset, rule: HoldOutRule, side: HeldOutSide): DatasetSplit {
  const { unseenEvery: every, unseenBy: by, classSides: sides } = rule;
  if (every === 0) return splitClasses(dataset, { kind: 'none' });
  if (by === 'name') return splitClasses(dataset, { kind: 'by-name', every, side, sides });
  return by === 'image' ? splitImages(dataset, every) : splitClasses(dataset, { kind: 'every-nth', every, by });
}

/** Holds out the last n-th of each class. Neighbouring files are often near-duplicates, so they stay on the same side. */
function splitImages(dataset: ImageDataset, every: number): DatasetSplit {
  const sizes = new Int32Array(dataset.classes.length);
  // One pass counts the classes' sizes, and numbers each image within its class from 1.
  const positions = dataset.items.map(({ classIndex }) => {
    const position = (sizes[classIndex] as number) + 1;
    sizes[classIndex] = position;
    return position;
  });
  const isHeldOut = ({ classIndex }: Item, index: number): boolean => {
    const size = sizes[classIndex] as number;
    return (positions[index] as number) > size - Math.floor(size / every);
  };
  const all = [...sizes.keys()];
  const evaluated = all.filter((classIndex) => (sizes[classIndex] as number) >= every);
  const note = `split: one image in ${every} of each class is held out`;
  const isTrained = (item: Item, index: number): boolean => !isHeldOut(item, index);
  return {
    train: subset(dataset, all, `${dataset.name} (train)`, note, isTrained),
    unseen: subset(dataset, evaluated, `${dataset.name} (held out)`, note, isHeldOut),
  };
}
