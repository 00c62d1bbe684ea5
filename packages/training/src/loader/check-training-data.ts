import { CircletError } from '@circlet/common';
import { classSizes, countPaired, type DatasetSplit, type ImageDataset, type PlannedSampler } from '@circlet/data';
import { queryCoverage } from '@circlet/data/internal';
import { isPairLevel, memoryOf, type Recipe } from '@circlet/recipe';
import { type DataProblem, TrainingDataError } from '../errors.ts';

// A recipe's sampler is either a name, such as 'shuffled', or an object { P, K }, which draws P classes with K images
// each. A pair-level loss needs a positive for each image (anchor): another image of its class in the batch.

/** The sampler's first batches are searched for positive pairs, up to this many. */
const MAX_SAMPLED_STEPS = 200;
/** A pair-level loss gets a warning if a smaller fraction of its anchors has a positive. */
const MIN_ANCHOR_FRACTION = 0.1;

/** The result of the checks when none of them has failed. */
export interface CheckedData {
  readonly sampler: PlannedSampler;
  /** Its `unseen` is null if no metric can be computed on them. */
  readonly split: DatasetSplit;
  readonly warnings: readonly string[];
}

/**
 * Checks from the labels alone, without decoding an image, that batches can be drawn, that the losses find positives
 * and negatives in them, and that the held-out images can be evaluated.
 *
 * @param createSampler It is called only if the data fills a batch.
 * @throws TrainingDataError with all problems, if training cannot start or cannot learn
 */
export function checkTrainingData(
  recipe: Recipe,
  split: DatasetSplit,
  createSampler: () => PlannedSampler,
): CheckedData {
  const evaluationIssue = split.unseen && (evaluationProblem(split.unseen) ?? queryCoverage(split.unseen).problem);
  const warnings = evaluationIssue === null ? [] : [`the run will not be evaluated: ${evaluationIssue}`];
  const problems = batchProblems(recipe, split);
  if (problems.length > 0) throw new TrainingDataError(problems, warnings);

  const sampler = createSampler();
  const pairLoss = recipe.losses.find(isPairLevel);
  // P×K batches always have positives, and a cross-batch memory finds them in earlier batches.
  if (pairLoss !== undefined && typeof recipe.data.sampler === 'string' && memoryOf(recipe) === null) {
    const fraction = fractionWithPositive(split.train, sampler, recipe.batch.global);
    const howMany = fraction === 0 ? 'no anchor has' : `only ${(100 * fraction).toFixed(1)}% of the anchors have`;
    const text =
      `${howMany} a positive (another image of its class) in the ${recipe.data.sampler} batches, which ${pairLoss.kind} needs. ` +
      positivesAdvice(split.train, recipe.batch.global);
    if (fraction === 0 && recipe.losses.every(isPairLevel)) {
      const code = 'CIRCLET_DATA_NO_POSITIVES';
      throw new TrainingDataError([{ code, text }], warnings);
    }
    if (fraction < MIN_ANCHOR_FRACTION) warnings.push(text);
  }
  return { sampler, split: evaluationIssue === null ? split : { ...split, unseen: null }, warnings };
}

/** Rethrows an error of opening the data. With a teacher and no labeled image, it suggests --unlabeled. */
export function suggestUnlabeled(error: unknown, hasTeacher: boolean): never {
  if (hasTeacher && error instanceof CircletError && error.code === 'CIRCLET_DATA_NO_IMAGES') {
    error.message += ' To learn from the teacher alone, pass --unlabeled.';
  }
  throw error;
}

const CLASS_LEVEL_ADVICE =
  "Add a second image to the classes, or train a class-level loss: --set=data.sampler=shuffled '--set=losses=[{kind: class-circle, gamma: 64, margin: 0.25}]'";

function batchProblems({ data, batch, losses, teacher }: Recipe, { train, unseen }: DatasetSplit): DataProblem[] {
  const problems: DataProblem[] = [];
  const numImages = train.items.length;
  const numClassesWithPairs = countPaired(classSizes(train));
  // An item's `part` is its predefined split. Without those, every `data.unseenEvery`-th class is held out.
  const isSplitByClass = unseen !== null && train.items.at(0)?.part === undefined;
  const orTrainHeldOut = isSplitByClass
    ? `, or also train the ${unseen.classes.length} held-out classes with --set=data.unseenEvery=0`
    : '';
  const orTeacher = teacher == null ? '' : ', or learn from the teacher alone with --unlabeled';
  const addTooFewClasses = (text: string): number => problems.push({ code: 'CIRCLET_DATA_TOO_FEW_CLASSES', text });
  const isPK = typeof data.sampler === 'object';
  if (train.classes.length < 2 && (losses.length > 0 || isPK)) {
    addTooFewClasses(
      `${train.name} has one class, so no image has a negative. Add classes${orTrainHeldOut}${orTeacher}`,
    );
  }
  const hasOnlyPairLosses = losses.length > 0 && losses.every(isPairLevel) && memoryOf({ losses }) === null;
  const needsPairs = isPK || hasOnlyPairLosses;
  if (needsPairs && numClassesWithPairs === 0) {
    problems.push({
      code: 'CIRCLET_DATA_ONE_IMAGE_PER_CLASS',
      text: `every class of ${train.name} has one image, so no anchor has a positive. ${CLASS_LEVEL_ADVICE}`,
    });
  }
  if (typeof data.sampler === 'object') {
    const { P, K } = data.sampler;
    if (numClassesWithPairs > 0 && numClassesWithPairs < P && train.classes.length >= 2) {
      const advice =
        numClassesWithPairs < 2
          ? CLASS_LEVEL_ADVICE
          : `Pass --batch-size=${powerOfTwoUpTo(numClassesWithPairs) * K} or add classes${orTrainHeldOut}`;
      addTooFewClasses(
        `a P×K batch takes ${P} classes (data.sampler.P) with at least 2 images each, ` +
          `and ${train.name} has ${numClassesWithPairs}. ${advice}`,
      );
    }
  } else if (numImages < batch.global) {
    problems.push({
      code: 'CIRCLET_DATA_TOO_FEW_IMAGES',
      text: `a global batch takes ${batch.global} images, and ${train.name} has ${numImages}. Pass --batch-size=${powerOfTwoUpTo(numImages)} or add images${orTrainHeldOut}`,
    });
  }
  return problems;
}

/** Such a batch size can be divided evenly among the usual numbers of workers. */
function powerOfTwoUpTo(limit: number): number {
  return 2 ** Math.floor(Math.log2(limit));
}

function positivesAdvice(train: ImageDataset, globalBatch: number): string {
  const P = Math.min(countPaired(classSizes(train)), Math.floor(globalBatch / 2));
  if (P < 2) return CLASS_LEVEL_ADVICE;
  const batch = 2 * P === globalBatch ? '' : ` --batch-size=${2 * P}`;
  return `Draw P×K batches with '--set=data.sampler={P: ${P}, K: 2}'${batch}, or train a class-level loss`;
}

/** Returns the fraction of the images in the first batches that share their batch with another image of their class. */
function fractionWithPositive({ items }: ImageDataset, sampler: PlannedSampler, globalBatch: number): number {
  let numWithPositive = 0;
  for (let position = 0; position < MAX_SAMPLED_STEPS; position++) {
    const [epoch, step] = [Math.floor(position / sampler.stepsPerEpoch), position % sampler.stepsPerEpoch];
    const sizes = new Map<number | undefined, number>();
    for (let microBatch = 0; microBatch < globalBatch / sampler.shardSize; microBatch++) {
      for (const item of sampler.shard(epoch, step, microBatch)) {
        const label = items.at(item)?.classIndex;
        sizes.set(label, (sizes.get(label) ?? 0) + 1);
      }
    }
    for (const size of sizes.values()) if (size >= 2) numWithPositive += size;
  }
  return numWithPositive / (MAX_SAMPLED_STEPS * globalBatch);
}

/** Returns why these held-out images give no metric at all, or null if they do. */
export function evaluationProblem(heldOut: ImageDataset): string | null {
  if (heldOut.classes.length < 2) return `${heldOut.name} has one class, on which every model scores 100%. Add classes`;
  const { numCovered, problem } = queryCoverage(heldOut);
  return numCovered === 0 ? problem : null;
}
