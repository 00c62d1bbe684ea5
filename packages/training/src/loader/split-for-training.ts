import {
  classSizes,
  concatenate,
  countPaired,
  createSampler,
  type DatasetSplit,
  evaluatedParts,
  type EvaluationSplit,
  type ImageDataset,
  holdOut,
  type HoldOutRule,
  type SamplerPlan,
  splitDataset,
  TooFewClassesError,
  withQuarterTurns,
} from '@circlet/data';
import { queryCoverage } from '@circlet/data/internal';
import type { Recipe } from '@circlet/recipe';
import { needsValidationImages, runLengthWarnings } from '@circlet/recipe/internal';
import { TrainingDataError } from '../errors.ts';
import { type CheckedData, checkTrainingData, evaluationProblem } from './check-training-data.ts';

export interface TrainingSplit extends CheckedData {
  /** These images choose the model: the data's `val` split, or the training classes that `validation.classEvery` holds out. */
  readonly validation: ImageDataset | null;
}

/**
 * Splits a data set into training, validation and test images, and creates the sampler, whose batches have
 * `numMicroBatches` micro-batches. `data.quarterTurns` adds each class's rotations by 90°, 180° and 270° as new
 * classes.
 *
 * @param more - The training images of the data sets in `data.more`.
 * @throws DataError, TrainingDataError
 */
export function splitForTraining(
  dataset: ImageDataset,
  recipe: Recipe,
  numMicroBatches: number,
  more: readonly ImageDataset[] = [],
): TrainingSplit {
  const { validation, ...mainSplit } = withValidation(dataset, recipe);
  const withRotations = (images: ImageDataset): ImageDataset =>
    recipe.data.quarterTurns ? withQuarterTurns(images) : images;
  const [mainTrain, extraTrains] = [withRotations(mainSplit.train), more.map(withRotations)];
  const dataRecipes = [recipe.data, ...(recipe.data.more ?? [])];
  const weightedSets = [mainTrain, ...extraTrains].map((images, index) => ({
    images,
    weight: dataRecipes[index]?.weight ?? 1,
  }));
  const allTrain = concatenate(mainTrain, extraTrains);
  const notes = weightedSets.map(
    ({ images: { name, items, classes }, weight }, index) =>
      `data set ${index + 1} is ${name}, which trains ${items.length} images of ${classes.length} classes with the weight ${weight}`,
  );
  const split = {
    ...mainSplit,
    train: more.length === 0 ? allTrain : { ...allTrain, notes: [...allTrain.notes, ...notes] },
  };
  const weights = weightedSets.map(({ images, weight }) => ({ numClasses: images.classes.length, weight }));
  const { global } = recipe.batch;
  // A sampler cuts only equal micro-batches. `rankBatches` cuts any others from the whole batch.
  const plan = samplerPlan(recipe, global % numMicroBatches === 0 ? global / numMicroBatches : global, weights);
  const checked = checkTrainingData(recipe, split, () => createSampler(split.train, plan));
  const validationProblem = validation && queryCoverage(validation).problem;
  const warnings = [
    ...checked.warnings,
    ...(validationProblem === null ? [] : [`no validation will choose the model: ${validationProblem}`]),
    ...runLengthWarnings(recipe, checked.sampler.stepsPerEpoch, validation !== null || checked.split.unseen !== null),
    ...sharedNameWarnings([dataset, ...more]),
    ...(validation === null ? unusedValidationWarnings(recipe, mainSplit.unseen !== null) : []),
  ];
  return { ...checked, validation, warnings };
}

type SetWeight = Readonly<Record<'numClasses' | 'weight', number>>;

/** Translates the recipe's sampler, which is either a name or P classes with K images each. */
function samplerPlan(recipe: Recipe, shardSize: number, weights: SetWeight[]): SamplerPlan {
  const { sampler } = recipe.data;
  const isWeighted = weights.some(({ weight }) => weight > 1);
  const common = { seed: recipe.seed, shardSize, ...(isWeighted && { weights }) };
  if (typeof sampler === 'string') return { ...common, kind: sampler, globalBatch: recipe.batch.global };
  return {
    ...common,
    kind: 'pk',
    classesPerBatch: sampler.P,
    imagesPerClass: sampler.K,
    ...(sampler.cameras === true && { acrossSources: true }),
    ...(sampler.everyImage === true && { everyImage: true }),
    ...(recipe.batch.spreadClasses === true && { spreadClasses: true }),
    shuffleBatch: recipe.batch.shuffle === true,
  };
}

/** Names the keys that have no effect in a run without validation images. */
function unusedValidationWarnings({ validation }: Recipe, hasTestImages: boolean): string[] {
  const hasNothingToWatch = !hasTestImages && (validation.verification ?? []).length === 0;
  const isSetInVain = {
    'everySteps (--validate-every)': hasNothingToWatch && validation.everySteps > 0,
    everyEpochs: hasNothingToWatch && validation.everyEpochs > 0,
    earlyStop: validation.earlyStop !== null,
    metric: validation.metric !== undefined,
    keepPretrained: validation.keepPretrained === true,
    'maxImages.test': !hasTestImages && validation.maxImages?.test !== undefined,
  };
  const keys = Object.entries(isSetInVain).flatMap(([key, value]) => (value ? [`validation.${key}`] : []));
  if (keys.length === 0) return [];
  const why = hasTestImages
    ? 'the reported images never choose the model, and the run has no validation images. A new run holds some out with --set=validation.classEvery=N'
    : 'no class is held out. Hold some out with --set=data.unseenEvery=10';
  const orSets = hasNothingToWatch ? ', or name a verification set with --validate-on' : '';
  return [`${keys.join(' and ')} ${keys.length === 1 ? 'has' : 'have'} no effect, because ${why}${orSets}`];
}

/** Warns if several data sets have classes of the same name. Numeric names are ignored, since they match by chance. */
function sharedNameWarnings(datasets: readonly ImageDataset[]): string[] {
  if (datasets.length === 1) return [];
  const seen = new Set<string>();
  const shared = new Set<string>();
  for (const { classes } of datasets) {
    for (const name of classes) {
      const hasLetterInLastSegment = /\p{L}[^/]*$/u.test(name);
      if (!hasLetterInLastSegment) continue;
      if (seen.has(name)) shared.add(name);
      else seen.add(name);
    }
  }
  const [example] = shared;
  if (example === undefined) return [];
  return [
    `${shared.size} class names, such as ${example}, occur in several data sets, and count as different classes. ` +
      'If they mean the same, merge the sets: training would push such classes apart, and none of them is really held out',
  ];
}

/** Returns the split that a run reports, of data that has both. It is `test` if `val` chooses the model. */
export function reportedSplit(recipe: Recipe): EvaluationSplit {
  const { classEvery, bestCheckpoint, everySteps, everyEpochs } = recipe.validation;
  if (classEvery !== undefined) return classEvery === 'auto' ? 'test' : 'validation';
  return needsValidationImages(recipe) || (bestCheckpoint && everySteps + everyEpochs > 0) ? 'test' : 'validation';
}

/** `validation.classEvery: auto` holds out one class or image in 5 if it can. With `MIN_CLASSES`, it tries classes first. */
const AUTO_EVERY = [5, 4, 3, 2];
const MIN_CLASSES = 10;

/** Splits off the test and the validation images. @throws TrainingDataError if those of `classEvery` cannot be evaluated */
function withValidation(dataset: ImageDataset, recipe: Recipe): DatasetSplit & Pick<TrainingSplit, 'validation'> {
  const { classEvery } = recipe.validation;
  const reported = reportedSplit(recipe);
  const split = splitDataset(dataset, recipe.data, reported);
  const validatingOn = (
    validation: ImageDataset,
    train: ImageDataset,
    what: string,
  ): ReturnType<typeof withValidation> => ({
    ...split,
    train: { ...train, notes: [...split.train.notes, `${what} are held out for validation`] },
    validation,
  });
  if (evaluatedParts(dataset, reported).join() !== evaluatedParts(dataset, 'validation').join()) {
    const own = splitDataset(dataset, recipe.data, 'validation').unseen as ImageDataset;
    if (evaluationProblem(own) === null) return validatingOn(own, split.train, 'the images of the val split');
  }
  if (classEvery === undefined || classEvery === 0) return { ...split, validation: null };
  const { by = 'class', earlyStop, keepPretrained } = recipe.validation;
  const rule = classEvery === 'auto' ? autoRule(split.train, recipe) : { unseenEvery: classEvery, unseenBy: by };
  if (rule === undefined) {
    if (earlyStop === null && keepPretrained !== true) return { ...split, validation: null };
    const text = `validation.earlyStop and validation.keepPretrained need validation images, and ${split.train.name} has none to spare. Add images, or pass --set=validation.earlyStop=null --set=validation.keepPretrained=false`;
    throw new TrainingDataError([{ code: 'CIRCLET_DATA_TOO_FEW_CLASSES', text }], []);
  }
  const { train, unseen } = holdOut(split.train, { ...recipe.data, ...rule }, 'validation');
  const validation = unseen as ImageDataset;
  const problem = evaluationProblem(validation);
  if (problem !== null) {
    const text = `validation.classEvery leaves nothing to validate on: ${problem}, lower the value, or remove the key`;
    throw new TrainingDataError([{ code: 'CIRCLET_DATA_TOO_FEW_CLASSES', text }], []);
  }
  const { items, classes } = validation;
  return validatingOn(
    validation,
    train,
    rule.unseenBy === 'image' ? `${items.length} of the training images` : `${classes.length} of the training classes`,
  );
}

/** Returns the first rule whose validation images can be scored. It prefers one that leaves enough classes for a batch. */
function autoRule(images: ImageDataset, { data, validation }: Recipe): HoldOutRule | undefined {
  const units = images.classes.length < MIN_CLASSES ? (['image', 'class'] as const) : (['class', 'image'] as const);
  const rules = (validation.by === undefined ? units : [validation.by]).flatMap((unseenBy) =>
    AUTO_EVERY.map((unseenEvery) => ({ unseenEvery, unseenBy })),
  );
  const leaves = (numPaired: number) => (rule: HoldOutRule) => {
    try {
      const { train, unseen } = holdOut(images, { ...data, ...rule }, 'validation');
      return evaluationProblem(unseen as ImageDataset) === null && countPaired(classSizes(train)) >= numPaired;
    } catch (error) {
      if (error instanceof TooFewClassesError) return false;
      throw error;
    }
  };
  return rules.find(leaves(typeof data.sampler === 'object' ? data.sampler.P : 0)) ?? rules.find(leaves(0));
}
