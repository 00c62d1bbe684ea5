import {
  createSampler,
  type DatasetSplit,
  type ImageDataset,
  holdOut,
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
  const { validation, ...unrotated } = withValidation(splitDataset(dataset, recipe.data), recipe);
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

/** Holds out every n-th training class or image for validation. @throws TrainingDataError if those classes cannot be evaluated */
function withValidation(
  split: DatasetSplit,
  { data: { classSides }, validation: { classEvery: every, by = 'class' } }: Recipe,
): DatasetSplit & { readonly validation: ImageDataset | null } {
  if (every === undefined) return { ...split, validation: null };
  const { train, unseen: validation } = holdOut(
    split.train,
    { unseenEvery: every, unseenBy: by, classSides },
    'validation',
  );
  const problem = evaluationProblem(validation as ImageDataset);
  if (problem !== null) {
    const text = `validation.classEvery leaves nothing to validate on: ${problem}, lower the value, or remove the key`;
    throw new TrainingDataError([{ code: 'CIRCLET_DATA_TOO_FEW_CLASSES', text }], []);
  }
  const spared =
    by === 'image'
      ? `${validation?.items.length} of the training images`
      : `${validation?.classes.length} of the training classes`;
  const note = `${spared} are held out for validation`;
  return { ...split, train: { ...train, notes: [...split.train.notes, note] }, validation };
}
