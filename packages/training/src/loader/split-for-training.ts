import {
  concatenate,
  createSampler,
  type DatasetSplit,
  type ImageDataset,
  holdOut,
  type SamplerPlan,
  splitDataset,
  withQuarterTurns,
} from '@circlet/data';
import type { Recipe } from '@circlet/recipe';
import { runLengthWarnings } from '@circlet/recipe/internal';
import { TrainingDataError } from '../errors.ts';
import { type CheckedData, checkTrainingData, evaluationProblem } from './check-training-data.ts';

export interface TrainingSplit extends CheckedData {
  /** These are the training classes that `validation.classEvery` holds out. */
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
  const { validation, ...mainSplit } = withValidation(splitDataset(dataset, recipe.data), recipe);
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
  const warnings = [
    ...checked.warnings,
    ...runLengthWarnings(recipe, checked.sampler.stepsPerEpoch, validation !== null || checked.split.unseen !== null),
    ...sharedNameWarnings([dataset, ...more]),
    ...(validation === null && mainSplit.unseen === null ? unusedValidationWarnings(recipe) : []),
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

/** Names the keys that have no effect in a run without held-out images. */
function unusedValidationWarnings({ validation }: Recipe): string[] {
  const hasVerificationSets = (validation.verification ?? []).length > 0;
  const isSetInVain = {
    'everySteps (--validate-every)': !hasVerificationSets && validation.everySteps > 0,
    everyEpochs: !hasVerificationSets && validation.everyEpochs > 0,
    earlyStop: validation.earlyStop !== null,
    metric: validation.metric !== undefined,
    keepPretrained: validation.keepPretrained === true,
    'maxImages.test': validation.maxImages?.test !== undefined,
  };
  const keys = Object.entries(isSetInVain).flatMap(([key, value]) => (value ? [`validation.${key}`] : []));
  if (keys.length === 0) return [];
  const orSets = hasVerificationSets ? '' : ', or name a verification set with --validate-on';
  return [
    `${keys.join(' and ')} ${keys.length === 1 ? 'has' : 'have'} no effect, because no class is held out. Hold some out with --set=data.unseenEvery=10${orSets}`,
  ];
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

/** Holds out every n-th training class or image for validation. @throws TrainingDataError if those classes cannot be evaluated */
function withValidation(
  split: DatasetSplit,
  { data: { classSides, readerVersion }, validation: { classEvery: every, by = 'class' } }: Recipe,
): DatasetSplit & { readonly validation: ImageDataset | null } {
  if (every === undefined) return { ...split, validation: null };
  const { train, unseen: validation } = holdOut(
    split.train,
    { unseenEvery: every, unseenBy: by, classSides, readerVersion },
    'validation',
  );
  const problem = evaluationProblem(validation as ImageDataset);
  if (problem !== null) {
    const text = `validation.classEvery leaves nothing to validate on: ${problem}, lower the value, or remove the key`;
    throw new TrainingDataError([{ code: 'CIRCLET_DATA_TOO_FEW_CLASSES', text }], []);
  }
  const heldOut =
    by === 'image'
      ? `${validation?.items.length} of the training images`
      : `${validation?.classes.length} of the training classes`;
  const note = `${heldOut} are held out for validation`;
  return { ...split, train: { ...train, notes: [...split.train.notes, note] }, validation };
}
