import { type Recipe, totalSteps } from '@circlet/recipe';
import type { PositionPlan } from './record.ts';

/** The part of a plan that comes from the data set. The rest comes from the recipe. */
type DatasetInfo = Pick<PositionPlan, 'dataFingerprint' | 'numImages' | 'stepsPerEpoch' | 'offsets'>;

/**
 * Returns the settings that fix a run's order of samples and its length. A position is an index in that order. `circlet
 * audit` compares this plan with the log of trained samples, to prove that each was trained exactly once. One in every
 * `unseenEvery` is held out for evaluation, and `unseenBy` says of what: classes, folders or images.
 */
export function planOf(
  recipe: Recipe,
  { dataFingerprint, numImages, stepsPerEpoch, offsets }: DatasetInfo,
): PositionPlan {
  return {
    seed: recipe.seed,
    sampler: recipe.data.sampler,
    globalBatch: recipe.batch.global,
    unseenEvery: recipe.data.unseenEvery,
    unseenBy: recipe.data.unseenBy,
    dataFingerprint,
    numImages,
    stepsPerEpoch,
    totalSteps: totalSteps(recipe, stepsPerEpoch, offsets?.steps),
    ...(offsets && { offsets: { steps: offsets.steps, samples: offsets.samples } }),
  };
}

/** Returns the position of a batch's first sample. */
export function positionOfBatch({ globalBatch, offsets }: PositionPlan, batch: number): number {
  return batch * globalBatch + (offsets?.samples ?? 0);
}

/** Returns the batch that holds a position. */
export function batchAt({ globalBatch, offsets }: PositionPlan, position: number): number {
  return Math.floor((position - (offsets?.samples ?? 0)) / globalBatch);
}
