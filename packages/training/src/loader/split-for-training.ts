import {
  createSampler,
  type DatasetSplit,
  type ImageDataset,
  splitClasses,
  splitDataset,
  withQuarterTurns,
} from '@circlet/data';
import type { Recipe } from '@circlet/recipe';
import { TrainingDataError } from '../errors.ts';
import { type CheckedData, checkTrainingData, evaluationProblem } from './check-training-data.ts';

export interface TrainingSplit extends CheckedData {
  /** These are the training classes that `validation.classEvery` holds out. */
  readonly validation: ImageDataset | null;
}

/**
 * Splits a data set into training, validation and test (`unseen`) images, and creates the sampler, whose batches have
 * `numShards` micro-batches. `data.quarterTurns` adds each class's rotations by 90°, 180° and 270° as new classes.
 *
 * @throws DataError, TrainingDataError
 */
export function splitForTraining(dataset: ImageDataset, recipe: Recipe, numShards: number): TrainingSplit {
  const { validation, ...unrotated } = withValidation(splitDataset(dataset, recipe.data), recipe.validation.classEvery);
  const split = recipe.data.quarterTurns ? { ...unrotated, train: withQuarterTurns(unrotated.train) } : unrotated;
  const { global } = recipe.batch;
  const { sampler: kind } = recipe.data;
  const shared = { seed: recipe.seed, shardSize: global / numShards };
  const checked = checkTrainingData(recipe, split, () =>
    createSampler(
      split.train,
      // Any other sampler draws P classes with K images each. `acrossSources` spreads those over different cameras.
      typeof kind === 'string'
        ? { ...shared, kind, globalBatch: global }
        : {
            ...shared,
            kind: 'pk',
            classesPerBatch: kind.P,
            imagesPerClass: kind.K,
            ...(kind.cameras === true && { acrossSources: true }),
            ...(kind.everyImage === true && { everyImage: true }),
          },
    ),
  );
  return { ...checked, validation };
}

/** Holds out every n-th training class for validation. @throws TrainingDataError if those classes cannot be evaluated */
function withValidation(
  split: DatasetSplit,
  every: number | undefined,
): DatasetSplit & { readonly validation: ImageDataset | null } {
  if (every === undefined) return { ...split, validation: null };
  const { train, unseen: validation } = splitClasses(split.train, { kind: 'every-nth', every, by: 'class' });
  const problem = evaluationProblem(validation as ImageDataset);
  if (problem !== null) {
    const text = `validation.classEvery leaves nothing to validate on: ${problem}, lower the value, or remove the key`;
    throw new TrainingDataError([{ code: 'CIRCLET_DATA_TOO_FEW_CLASSES', text }], []);
  }
  const note = `${validation?.classes.length} of the training classes are held out for validation`;
  return { ...split, train: { ...train, notes: [...split.train.notes, note] }, validation };
}
