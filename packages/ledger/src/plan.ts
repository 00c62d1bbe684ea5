import { type Recipe, totalSteps } from '@circlet/recipe';
import type { PositionPlan } from './record.ts';

/** The part of a plan that comes from the data set. The rest comes from the recipe. */
type DatasetInfo = Pick<PositionPlan, 'dataFingerprint' | 'numImages' | 'stepsPerEpoch'>;

/**
 * Returns the settings that fix a run's order of samples and its length. A position is an index in that order. `circlet
 * audit` compares this plan with the log of trained samples, to prove that each was trained exactly once. One in every
 * `unseenEvery` is held out for evaluation, and `unseenBy` says of what: classes, folders or images.
 */
export function planOf(recipe: Recipe, { dataFingerprint, numImages, stepsPerEpoch }: DatasetInfo): PositionPlan {
  return {
    seed: recipe.seed,
    sampler: recipe.data.sampler,
    globalBatch: recipe.batch.global,
    unseenEvery: recipe.data.unseenEvery,
    unseenBy: recipe.data.unseenBy,
    dataFingerprint,
    numImages,
    stepsPerEpoch,
    totalSteps: totalSteps(recipe, stepsPerEpoch),
  };
}
