import type { Recipe, WrittenRecipe } from '@circlet/recipe';
import { needsValidationImages } from '@circlet/recipe/internal';
import { withBatchOrder } from './batch-order.ts';
import { withSampleSeed } from './sample-seed.ts';

/**
 * Decides the keys whose default applies only to new runs, if the recipe leaves them out. The plugins' losses must be resolved.
 *
 * @param resumed - The stored recipe of a resumed run, which keeps its order, sample, training images and rates.
 */
export function withRunDefaults<R extends WrittenRecipe>(recipe: R, resumed: Recipe | null): R {
  const rules = [withBatchOrder, withSampleSeed, withValidationSplit, withMilestoneRule];
  return rules.reduce((draft, rule) => rule(draft, resumed), recipe);
}

/** Gives a run validation images if it must choose, because the reported images may not do that. */
function withValidationSplit<R extends WrittenRecipe>(recipe: R, resumed: Recipe | null): R {
  const isWanted = resumed === null ? needsValidationImages(recipe) : resumed.validation.classEvery === 'auto';
  if (!isWanted || recipe.validation.classEvery !== undefined || recipe.data.unlabeled === true) return recipe;
  return { ...recipe, validation: { ...recipe.validation, classEvery: 'auto' } };
}

function withMilestoneRule<R extends WrittenRecipe>(recipe: R, resumed: Recipe | null): R {
  const { schedule } = recipe;
  if (!hasWarmupAndMilestones(schedule) || schedule.dropsInWarmup !== undefined) return recipe;
  const dropsInWarmup =
    resumed !== null && hasWarmupAndMilestones(resumed.schedule) ? resumed.schedule.dropsInWarmup : true;
  return dropsInWarmup === true ? { ...recipe, schedule: { ...schedule, dropsInWarmup } } : recipe;
}

function hasWarmupAndMilestones(schedule: Recipe['schedule']): schedule is Recipe['schedule'] & { kind: 'step' } {
  return schedule.kind === 'step' && schedule.warmupEpochs + schedule.warmupSteps > 0;
}
