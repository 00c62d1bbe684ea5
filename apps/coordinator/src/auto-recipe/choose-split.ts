import {
  classSizes,
  countPaired,
  type DatasetSplit,
  type HoldOutRule,
  type ImageDataset,
  splitByParts,
  splitDataset,
  TooFewClassesError,
} from '@circlet/data';
import { NothingToLearnError } from '../errors.ts';

/** With fewer classes, a model needs all of them, and a metric on two or three held-out ones would say little. */
const MIN_CLASSES_TO_HOLD_OUT = 12;
/** More evaluated images make a metric slower but hardly more precise. */
const MAX_HELD_OUT_IMAGES = 4000;
/** From this many training classes on, a tenth of them can be spared to pick the best checkpoint. */
const MIN_CLASSES_FOR_VALIDATION = 100;
const MAX_VALIDATION_IMAGES = 1500;

export interface SplitChoice {
  /** Holds out every `unseenEvery`-th class, folder or image (`unseenBy`). It is empty if the data has its splits. */
  readonly rule: Partial<HoldOutRule>;
  /** The number of images in each class that is not held out. */
  readonly trainSizes: Int32Array;
  readonly numHeldOut: number;
  readonly reason: string;
}

export interface ValidationChoice {
  /** Every n-th training class is set aside for validation. If this is undefined, the held-out images validate. */
  readonly classEvery: number | undefined;
  /** The number of images in each class that is left to train. */
  readonly trainSizes: Int32Array;
  /** The number of images that only validation uses. */
  readonly numSpared: number;
  readonly reason: string;
}

/**
 * Chooses which images are trained, and which are held out (`unseen`) for the final evaluation. A class is "paired" if
 * it has at least two images, and so a positive pair. `splitByParts` returns the data's own train/test split, if any.
 *
 * @param fixed - What the user has decided. Data with splits of its own ignores it, as training does.
 * @throws NothingToLearnError when no split leaves pairs on both sides
 */
export function chooseSplit(dataset: ImageDataset, fixed: Partial<HoldOutRule> = {}): SplitChoice {
  const givenSplit = splitByParts(dataset);
  if (givenSplit !== null) {
    const { train, unseen } = givenSplit;
    const reason = `The data has its own split, with ${describe(unseen)} for evaluation.`;
    return { rule: {}, trainSizes: trainableSizes(train), numHeldOut: unseen?.items.length ?? 0, reason };
  }
  if (fixed.unseenEvery !== undefined || fixed.unseenBy !== undefined) {
    return splitAsGiven(dataset, { unseenEvery: 4, unseenBy: 'class', ...fixed });
  }
  const numPaired = countPaired(classSizes(dataset));
  const sparse = Math.max(4, Math.ceil(dataset.items.length / MAX_HELD_OUT_IMAGES));
  // With many small classes, holding out few may pick only classes of one image, so larger fractions are tried next.
  const rules = (unseenBy: HoldOutRule['unseenBy'], sparsest: number): HoldOutRule[] =>
    halvings(sparsest).map((unseenEvery) => ({ unseenBy, unseenEvery }));
  const byClass = rules('class', Math.max(4, Math.min(sparse, Math.floor(numPaired / 10))));
  const byImage = rules('image', sparse);
  for (const rule of numPaired < MIN_CLASSES_TO_HOLD_OUT ? [...byImage, ...byClass] : [...byClass, ...byImage]) {
    const split = trySplit(() => splitDataset(dataset, rule));
    if (split?.unseen == null || !hasPairs(classSizes(split.unseen))) continue;
    const trainSizes = classSizes(split.train);
    if (!hasPairs(trainSizes)) continue;
    const reason =
      rule.unseenBy === 'class'
        ? `One class in ${rule.unseenEvery} is held out (${describe(split.unseen)}), to show how the model does on new classes.`
        : `There are too few classes to hold any out, so one image in ${rule.unseenEvery} of each class is held out instead (${describe(split.unseen)}).`;
    return { rule, trainSizes, numHeldOut: split.unseen.items.length, reason };
  }
  throw new NothingToLearnError(dataset.name, numPaired);
}

/** @throws TooFewClassesError, NothingToLearnError */
function splitAsGiven(dataset: ImageDataset, rule: HoldOutRule): SplitChoice {
  const split = splitDataset(dataset, rule);
  const reason =
    split.unseen === null
      ? 'Your flags hold out nothing, so the model is neither evaluated nor compared with the pretrained one.'
      : `Your flags hold out ${describe(split.unseen)}.`;
  return { rule, trainSizes: trainableSizes(split.train), numHeldOut: split.unseen?.items.length ?? 0, reason };
}

/** Chooses the images that pick the best checkpoint: training classes if some can be spared, and otherwise the held-out images. */
export function chooseValidation({ trainSizes }: SplitChoice): ValidationChoice {
  const numPaired = countPaired(trainSizes);
  if (numPaired >= MIN_CLASSES_FOR_VALIDATION) {
    const sparse = Math.ceil(countImages(trainSizes) / MAX_VALIDATION_IMAGES);
    const every = Math.max(10, Math.min(sparse, Math.floor(numPaired / 10)));
    // These are the classes that splitClasses picks. Their sizes are known, which saves passes over millions of items.
    const isValidated = (index: number): boolean => index % every === every - 1;
    const validated = trainSizes.filter((_, index) => isValidated(index));
    const trained = trainSizes.filter((_, index) => !isValidated(index));
    if (hasPairs(trained) && hasPairs(validated)) {
      const numSpared = countImages(validated);
      const reason = `Another ${numSpared} images of ${validated.length} classes pick the best checkpoint.`;
      return { classEvery: every, trainSizes: trained, numSpared, reason };
    }
  }
  const reason = 'These images also pick the best checkpoint, because no training class can be spared.';
  return { classEvery: undefined, trainSizes, numSpared: 0, reason };
}

export function countImages(sizes: Int32Array): number {
  return sizes.reduce((sum, size) => sum + size, 0);
}

/** Returns `first`, its half, its quarter and so on down to 4, and then 3 and 2. */
function halvings(first: number): number[] {
  return first <= 4 ? [4, 3, 2] : [first, ...halvings(Math.floor(first / 2))];
}

function trySplit(split: () => DatasetSplit): DatasetSplit | null {
  try {
    return split();
  } catch (error) {
    if (error instanceof TooFewClassesError) return null;
    throw error;
  }
}

function hasPairs(sizes: Int32Array): boolean {
  return countPaired(sizes) >= 2;
}

/** Returns the class sizes of a training split. @throws NothingToLearnError if fewer than two classes have a pair */
function trainableSizes(train: ImageDataset): Int32Array {
  const sizes = classSizes(train);
  if (!hasPairs(sizes)) throw new NothingToLearnError(train.name, countPaired(sizes));
  return sizes;
}

function describe(dataset: ImageDataset | null): string {
  return `${dataset?.items.length ?? 0} images of ${dataset?.classes.length ?? 0} classes`;
}
