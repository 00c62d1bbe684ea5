import { counted } from '@circlet/common';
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
  splitByParts,
  TooFewClassesError,
} from '@circlet/data';
import { NothingToLearnError } from '../../errors.ts';
import { type InheritedSides, ruleByName, rulesByImage, SIDES } from './hold-out-rules.ts';

// A class is "paired" if it has at least two images, and so a positive pair. Its "side" is the split that it is in:
// train, validation or test. It "inherits" the side that it had when the starting model was trained.
// A rule holds out one in `unseenEvery` (0: none) whole classes if `unseenBy` is 'name', or images if it is 'image'.

/** With fewer classes, a model needs all of them, and a metric on two or three held-out ones would say little. */
const MIN_CLASSES_TO_HOLD_OUT = 12;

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
  /** `classEvery` and `by` are keys of the recipe's `validation`. If they are undefined, nothing chooses the model. */
  readonly classEvery: number | undefined;
  readonly by: 'name' | 'image' | undefined;
  /** These keys of the recipe's `data` replace those of the split. */
  readonly rule: Partial<HoldOutRule>;
  /** The number of images in each class that is left to train. */
  readonly trainSizes: Int32Array;
  /** The number of images that only validation uses. */
  readonly numValidationImages: number;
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
  const own = splitByParts(dataset);
  if (own !== null)
    return toChoice(inherited, {}, own, `The data has its own split, with ${describe(own.unseen)} for evaluation.`);
  if (fixed.unseenEvery !== undefined || fixed.unseenBy !== undefined) return userSplit(dataset, fixed, inherited);
  if (isMostlyGroups(dataset)) {
    const rule = { unseenEvery: 0, unseenBy: 'name' } as const;
    const reason =
      'Most images are in unnamed groups, on which the model that made them would look unbeatable. So all are trained, and the trained model is kept. Score it on labeled images with evaluate, or hold groups out with --set=data.unseenEvery=4.';
    return toChoice(inherited, rule, holdOut(dataset, rule, 'test'), reason);
  }
  return automaticSplit(dataset, inherited);
}

function userSplit(dataset: ImageDataset, fixed: Partial<HoldOutRule>, inherited: InheritedSides): SplitChoice {
  const { unseenEvery = SIDES.test.every, unseenBy = 'name' } = fixed;
  const isByName = unseenBy === 'name' && unseenEvery > 0;
  const rule = isByName ? ruleByName(dataset, 'test', inherited, unseenEvery) : { unseenEvery, unseenBy };
  const split = holdOut(dataset, rule, 'test');
  const reason =
    split.unseen === null
      ? 'Your flags hold out nothing, so the model is neither evaluated nor compared with the pretrained one.'
      : `Your flags hold out ${describe(split.unseen)}.`;
  return toChoice(inherited, rule, split, reason);
}

/** Holds out whole classes if there are enough, and otherwise images of each class. Each is the other's fallback. */
function automaticSplit(dataset: ImageDataset, inherited: InheritedSides): SplitChoice {
  const numPaired = countPaired(classSizes(dataset));
  const [byName, byImage] = [ruleByName(dataset, 'test', inherited), rulesByImage(dataset.items.length, 'test')];
  const hasClassesToSpare = numPaired >= MIN_CLASSES_TO_HOLD_OUT || inherited.heldOut.size > 0;
  const found = firstUsable(dataset, 'test', hasClassesToSpare ? [byName, ...byImage] : [...byImage, byName]);
  if (found === null) throw new NothingToLearnError(dataset.name, numPaired);
  const { rule, split } = found;
  const untrained = inherited.trained.size === 0 ? '' : ' The starting model was not trained on them.';
  const reason =
    rule.unseenBy === 'name'
      ? `${describe(split.unseen)} are held out, to show how the model does on new classes.${untrained}`
      : `There are too few ${inherited.trained.size === 0 ? '' : 'new '}classes to hold any out, so one image in ${rule.unseenEvery} of each class is held out instead (${describe(split.unseen)}).`;
  return toChoice(inherited, rule, split, reason);
}

/** Counts a split's images, and adds a warning to the reason if the starting model has trained on held-out classes. */
function toChoice(inherited: InheritedSides, rule: SplitChoice['rule'], split: DatasetSplit, why: string): SplitChoice {
  const { train, unseen } = split;
  const numLeaked = unseen?.classes.filter((name) => inherited.trained.has(name)).length ?? 0;
  const warning = `The starting model was already trained on ${numLeaked} of these classes, which flatters it.`;
  const reason = numLeaked === 0 ? why : `${why} ${warning}`;
  return { rule, train, trainSizes: trainableSizes(train), numHeldOut: unseen?.items.length ?? 0, inherited, reason };
}

/** Without labels there is nothing to score, so all images are trained, unless the data has a split of its own. */
export function unlabeledSplit(dataset: ImageDataset): SplitChoice {
  const { train, unseen } = splitByParts(dataset) ?? { train: dataset, unseen: null };
  const reason =
    unseen === null
      ? 'All images are trained, without labels. Score the model on labeled images with evaluate.'
      : `The data has its own split, with ${describe(unseen)} for evaluation.`;
  const numHeldOut = unseen?.items.length ?? 0;
  const trainSizes = classSizes(train);
  return { rule: { unseenEvery: 0 }, train, trainSizes, numHeldOut, inherited: NO_ANCESTORS, reason };
}

/**
 * Chooses the images that pick the best model: training classes if some can be spared, or else training images. What
 * the starting model was trained on is never among them, because that model would look unbeatable there.
 */
export function chooseValidation({ rule: testRule, train, trainSizes, inherited }: SplitChoice): ValidationChoice {
  const isNew = (name: string): boolean => !inherited.trained.has(name);
  const newSizes = trainSizes.filter((_, index) => isNew(train.classes[index] as string));
  // Classes that the test split's rule pins to training must not validate either.
  const mustTrain = new Set([...inherited.trained, ...(testRule.classSides?.train ?? [])]);
  const pinnedSides = { trained: mustTrain, heldOut: new Set<string>() };
  const areAllClassesNew = newSizes.length === trainSizes.length;
  const byName = countPaired(newSizes) >= MIN_CLASSES_TO_HOLD_OUT ? [ruleByName(train, 'validation', pinnedSides)] : [];
  const ofNewClasses = { classSides: { train: [], validation: train.classes.filter(isNew), test: [] } };
  const byImage = rulesByImage(countImages(newSizes), 'validation').map((rule) =>
    areAllClassesNew ? rule : { ...rule, ...ofNewClasses },
  );
  const found = hasTwoPairedClasses(newSizes) ? firstUsable(train, 'validation', [...byName, ...byImage]) : null;
  if (found === null) {
    const reason = areAllClassesNew
      ? 'No training image can be spared to pick the best model, so the trained one is kept.'
      : 'Picking the best model takes two training classes of four images that the starting model was not trained on, so the trained one is kept. If it scores lower, go on using the starting model.';
    return { classEvery: undefined, by: undefined, rule: testRule, trainSizes, numValidationImages: 0, reason };
  }
  const { unseenEvery, unseenBy, classSides } = found.rule;
  // A recipe has one list of pinned classes, which the test and validation rules share.
  const namesOn = (side: keyof ClassSides): string[] => [
    ...new Set([...(testRule.classSides?.[side] ?? []), ...(classSides?.[side] ?? [])]),
  ];
  const merged = { train: namesOn('train'), validation: namesOn('validation'), test: namesOn('test') };
  return {
    classEvery: unseenEvery,
    by: unseenBy === 'name' ? 'name' : 'image',
    rule: classSides === undefined ? testRule : { ...testRule, classSides: merged },
    trainSizes: classSizes(found.split.train),
    numValidationImages: found.split.unseen?.items.length ?? 0,
    reason: `Another ${describe(found.split.unseen)} pick the best model.`,
  };
}

/** Returns the first rule that leaves pairs on both sides, with its split. */
function firstUsable(
  dataset: ImageDataset,
  side: HeldOutSide,
  rules: readonly HoldOutRule[],
): { readonly rule: HoldOutRule; readonly split: DatasetSplit } | null {
  for (const rule of rules) {
    try {
      const split = holdOut(dataset, rule, side);
      if (split.unseen === null) continue;
      if ([split.unseen, split.train].every((part) => hasTwoPairedClasses(classSizes(part)))) return { rule, split };
    } catch (error) {
      if (!(error instanceof TooFewClassesError)) throw error;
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
  return `${counted(dataset?.items.length ?? 0, 'image')} of ${counted(dataset?.classes.length ?? 0, 'class', 'classes')}`;
}
