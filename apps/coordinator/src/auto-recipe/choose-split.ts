import { groupNumber } from '@circlet/common/group-label';
import {
  type ClassSides,
  classSizes,
  countPaired,
  type DatasetSplit,
  type HeldOutSide,
  holdOut,
  type HoldOutRule,
  type ImageDataset,
  nameRank,
  splitByParts,
  TooFewClassesError,
} from '@circlet/data';
import { NothingToLearnError } from '../errors.ts';

// A class is "paired" if it has at least two images, and so a positive pair. Its "side" is the split that it is in:
// train, validation or test. It "inherits" the side that it had when the starting model was trained.

/** With fewer classes, a model needs all of them, and a metric on two or three held-out ones would say little. */
const MIN_CLASSES_TO_HOLD_OUT = 12;
/** A held-out fraction is halved only while it covers at least this many paired classes. */
const MIN_CLASSES_TO_HALVE = 20;

/**
 * Each side takes one class or image in `every`, and at least `minClasses` paired classes. It takes a smaller fraction
 * beyond `maxImages`, where a metric gets slower but hardly more precise.
 */
const SIDES = {
  test: { every: 4, minClasses: 3, maxImages: 4000 },
  validation: { every: 5, minClasses: 5, maxImages: 1000 },
} as const;

/** These are the classes of the data that the starting model and its ancestors trained, and that they held out. */
export interface InheritedSides {
  readonly trained: ReadonlySet<string>;
  readonly heldOut: ReadonlySet<string>;
}

export interface SplitChoice {
  /** These are keys of the recipe's `data`. There are none if the data has splits of its own. */
  readonly rule: Partial<HoldOutRule>;
  /** The images that are not held out, and their number in each class. */
  readonly train: ImageDataset;
  readonly trainSizes: Int32Array;
  readonly numHeldOut: number;
  readonly inherited: InheritedSides;
  readonly reason: string;
}

export interface ValidationChoice {
  /** `classEvery` and `by` are keys of the recipe's `validation`. If they are undefined, the held-out images validate. */
  readonly classEvery: number | undefined;
  readonly by: 'name' | 'image' | undefined;
  /** These keys of the recipe's `data` replace those of the split. */
  readonly rule: Partial<HoldOutRule>;
  /** The number of images in each class that is left to train. */
  readonly trainSizes: Int32Array;
  /** The number of images that only validation uses. */
  readonly numSpared: number;
  readonly reason: string;
}

export const NO_ANCESTORS: InheritedSides = { trained: new Set(), heldOut: new Set() };

/**
 * Chooses which images are trained, and which are held out (`unseen`) for the final evaluation. Classes are held out by
 * name, so that each keeps its side when the data grows, and never against the side that they inherit.
 *
 * @param fixed - What the user has decided. Data with splits of its own ignores it, as training does.
 * @throws NothingToLearnError when no split leaves pairs on both sides; TooFewClassesError
 */
export function chooseSplit(
  dataset: ImageDataset,
  fixed: Partial<HoldOutRule> = {},
  inherited: InheritedSides = NO_ANCESTORS,
): SplitChoice {
  const choice = (rule: SplitChoice['rule'], { train, unseen }: DatasetSplit, reason: string): SplitChoice => {
    const numTrained = unseen?.classes.filter((name) => inherited.trained.has(name)).length ?? 0;
    const bias =
      numTrained === 0
        ? ''
        : ` The starting model was already trained on ${numTrained} of these classes, which flatters it.`;
    const numHeldOut = unseen?.items.length ?? 0;
    return { rule, train, trainSizes: trainableSizes(train), numHeldOut, inherited, reason: reason + bias };
  };
  const own = splitByParts(dataset);
  if (own !== null) return choice({}, own, `The data has its own split, with ${describe(own.unseen)} for evaluation.`);
  const isSetByUser = fixed.unseenEvery !== undefined || fixed.unseenBy !== undefined;
  if (!isSetByUser && isMostlyGroups(dataset)) {
    const rule = { unseenEvery: 0, unseenBy: 'name' } as const;
    const reason =
      'Most images are in unnamed groups, on which the model that made them would look unbeatable. So all are trained, and the trained model is kept. Score it on labeled images with evaluate, or hold groups out with --set=data.unseenEvery=4.';
    return choice(rule, holdOut(dataset, rule, 'test'), reason);
  }
  if (isSetByUser) {
    const { unseenEvery = SIDES.test.every, unseenBy = 'name' } = fixed;
    const isByName = unseenBy === 'name' && unseenEvery > 0;
    const rule = isByName ? ruleByName(dataset, 'test', inherited, unseenEvery) : { unseenEvery, unseenBy };
    const split = holdOut(dataset, rule, 'test');
    const reason =
      split.unseen === null
        ? 'Your flags hold out nothing, so the model is neither evaluated nor compared with the pretrained one.'
        : `Your flags hold out ${describe(split.unseen)}.`;
    return choice(rule, split, reason);
  }
  const numPaired = countPaired(classSizes(dataset));
  const [byName, byImage] = [ruleByName(dataset, 'test', inherited), rulesByImage(dataset, 'test')];
  const hasClassesToSpare = numPaired >= MIN_CLASSES_TO_HOLD_OUT || inherited.heldOut.size > 0;
  const found = firstUsable(dataset, 'test', hasClassesToSpare ? [byName, ...byImage] : [...byImage, byName]);
  if (found === null) throw new NothingToLearnError(dataset.name, numPaired);
  const { rule, split } = found;
  const untrained = inherited.trained.size === 0 ? '' : ' The starting model was not trained on them.';
  const reason =
    rule.unseenBy === 'name'
      ? `${describe(split.unseen)} are held out, to show how the model does on new classes.${untrained}`
      : `There are too few ${inherited.trained.size === 0 ? '' : 'new '}classes to hold any out, so one image in ${rule.unseenEvery} of each class is held out instead (${describe(split.unseen)}).`;
  return choice(rule, split, reason);
}

/** Without labels there is nothing to score, so all images are trained, unless the data has a split of its own. */
export function unlabeledSplit(dataset: ImageDataset): SplitChoice {
  const { train, unseen } = splitByParts(dataset) ?? { train: dataset, unseen: null };
  const reason =
    unseen === null
      ? 'All images are trained, without labels. Score the model on labeled images with evaluate.'
      : `The data has its own split, with ${describe(unseen)} for evaluation.`;
  const numHeldOut = unseen?.items.length ?? 0;
  return {
    rule: { unseenEvery: 0 },
    train,
    trainSizes: classSizes(train),
    numHeldOut,
    inherited: NO_ANCESTORS,
    reason,
  };
}

/**
 * Chooses the images that pick the best model: training classes if some can be spared, or else training images. What
 * the starting model was trained on is never among them, because that model would look unbeatable there.
 */
export function chooseValidation({ rule, train, trainSizes, inherited }: SplitChoice): ValidationChoice {
  const isNew = (index: number): boolean => !inherited.trained.has(train.classes[index] as string);
  const newSizes = trainSizes.filter((_, index) => isNew(index));
  // Classes that the test split's rule pins to training must not validate either.
  const sides = {
    trained: new Set([...inherited.trained, ...(rule.classSides?.train ?? [])]),
    heldOut: new Set<string>(),
  };
  const found = firstUsable(train, 'validation', [
    ...(countPaired(newSizes) >= MIN_CLASSES_TO_HOLD_OUT ? [ruleByName(train, 'validation', sides)] : []),
    ...(newSizes.length === trainSizes.length ? rulesByImage(train, 'validation') : []),
  ]);
  if (found === null) {
    const reason = 'These images also pick the best model, because no training image can be spared.';
    return { classEvery: undefined, by: undefined, rule, trainSizes, numSpared: 0, reason };
  }
  const { unseenEvery, unseenBy, classSides } = found.rule;
  const namesOn = (side: keyof ClassSides): string[] => [
    ...new Set([...(rule.classSides?.[side] ?? []), ...(classSides?.[side] ?? [])]),
  ];
  const merged = { train: namesOn('train'), validation: namesOn('validation'), test: namesOn('test') };
  return {
    classEvery: unseenEvery,
    by: unseenBy === 'name' ? 'name' : 'image',
    rule: classSides === undefined ? rule : { ...rule, classSides: merged },
    trainSizes: classSizes(found.split.train),
    numSpared: found.split.unseen?.items.length ?? 0,
    reason: `Another ${describe(found.split.unseen)} pick the best model.`,
  };
}

/**
 * Returns a rule that holds out the classes whose name has a `hash` below 1 / `every`. Its `classSides` lists the
 * exceptions: classes that inherit the other side, classes that are added to reach `minClasses`, and classes that are
 * trained so that at most half of the free paired classes (those that inherit no side) are held out.
 */
function ruleByName(
  dataset: ImageDataset,
  side: HeldOutSide,
  { trained, heldOut }: InheritedSides,
  givenEvery?: number,
): HoldOutRule {
  const { minClasses, maxImages } = SIDES[side];
  const sizes = classSizes(dataset);
  const numPaired = countPaired(sizes);
  // The fraction only ever halves as the data grows, so that no trained class becomes held out.
  let every: number = givenEvery ?? SIDES[side].every;
  while (
    givenEvery === undefined &&
    dataset.items.length / every > maxImages &&
    numPaired / every >= MIN_CLASSES_TO_HALVE
  )
    every *= 2;

  const classes = dataset.classes
    .map((name, index) => ({ name, hash: nameRank(name, side), isPaired: (sizes[index] as number) >= 2 }))
    .sort((a, b) => a.hash - b.hash);
  const isHeldOutByHash = (hash: number): boolean => hash < 1 / every;
  const free = classes.filter(({ name }) => !trained.has(name) && !heldOut.has(name));
  const heldOutNames = new Set(heldOut);
  let numPairedHeldOut = classes.filter(({ name, isPaired }) => isPaired && heldOut.has(name)).length;
  const maxPairedHeldOut = numPairedHeldOut + Math.floor(free.filter(({ isPaired }) => isPaired).length / 2);
  for (const { name, hash, isPaired } of free) {
    const isWanted = isHeldOutByHash(hash) || (isPaired && numPairedHeldOut < minClasses);
    if (!isWanted || (isPaired && numPairedHeldOut >= maxPairedHeldOut)) continue;
    heldOutNames.add(name);
    numPairedHeldOut += Number(isPaired);
  }
  const exceptions = classes
    .filter(({ name, hash }) => heldOutNames.has(name) !== isHeldOutByHash(hash))
    .map(({ name }) => name)
    .sort();
  const classSides = {
    train: exceptions.filter((name) => !heldOutNames.has(name)),
    validation: [],
    test: [],
    [side]: exceptions.filter((name) => heldOutNames.has(name)),
  };
  return { unseenEvery: every, unseenBy: 'name', ...(exceptions.length > 0 && { classSides }) };
}

/** Returns rules that hold out ever more images of each class, because a small fraction of small classes has no pairs. */
function rulesByImage({ items }: ImageDataset, side: HeldOutSide): HoldOutRule[] {
  const { every, maxImages } = SIDES[side];
  // With `every` = 5, halvings(24) is [24, 12, 6, 5, 4, 3, 2].
  const halvings = (first: number): number[] =>
    first <= every ? [...new Set([every, 4, 3, 2])] : [first, ...halvings(Math.floor(first / 2))];
  return halvings(Math.ceil(items.length / maxImages)).map((unseenEvery) => ({ unseenEvery, unseenBy: 'image' }));
}

/** Returns the first rule that leaves pairs on both sides, with its split. */
function firstUsable(
  dataset: ImageDataset,
  side: HeldOutSide,
  rules: readonly HoldOutRule[],
): { readonly rule: HoldOutRule; readonly split: DatasetSplit } | null {
  for (const rule of rules) {
    const split = trySplit(() => holdOut(dataset, rule, side));
    if (
      split?.unseen != null &&
      hasTwoPairedClasses(classSizes(split.unseen)) &&
      hasTwoPairedClasses(classSizes(split.train))
    ) {
      return { rule, split };
    }
  }
  return null;
}

export function countImages(sizes: Int32Array): number {
  return sizes.reduce((sum, size) => sum + size, 0);
}

/** Tells whether most labels are still those that `circlet group` gave. */
function isMostlyGroups(dataset: ImageDataset): boolean {
  const sizes = classSizes(dataset).filter((_, index) => groupNumber(dataset.classes[index] as string) !== null);
  return 2 * countImages(sizes) > dataset.items.length;
}

function trySplit(split: () => DatasetSplit): DatasetSplit | null {
  try {
    return split();
  } catch (error) {
    if (error instanceof TooFewClassesError) return null;
    throw error;
  }
}

function hasTwoPairedClasses(sizes: Int32Array): boolean {
  return countPaired(sizes) >= 2;
}

/** Returns the class sizes of a training split. @throws NothingToLearnError if fewer than two classes have a pair */
function trainableSizes(train: ImageDataset): Int32Array {
  const sizes = classSizes(train);
  if (!hasTwoPairedClasses(sizes)) throw new NothingToLearnError(train.name, countPaired(sizes));
  return sizes;
}

function describe(dataset: ImageDataset | null): string {
  return `${dataset?.items.length ?? 0} images of ${dataset?.classes.length ?? 0} classes`;
}
