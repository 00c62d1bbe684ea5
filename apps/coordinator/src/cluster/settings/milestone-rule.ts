import type { Recipe, WrittenRecipe } from '@circlet/recipe';

/**
 * Decides `schedule.dropsInWarmup` if the recipe leaves it out.
 *
 * @param resumed - The stored recipe of a resumed run, which keeps its rates.
 */
export function withMilestoneRule<R extends WrittenRecipe>(recipe: R, resumed: Recipe | null): R {
  const { schedule } = recipe;
  if (!hasWarmupAndMilestones(schedule) || schedule.dropsInWarmup !== undefined) return recipe;
  const dropsInWarmup =
    resumed !== null && hasWarmupAndMilestones(resumed.schedule) ? resumed.schedule.dropsInWarmup : true;
  return dropsInWarmup === true ? { ...recipe, schedule: { ...schedule, dropsInWarmup } } : recipe;
}

function hasWarmupAndMilestones(schedule: Recipe['schedule']): schedule is Recipe['schedule'] & { kind: 'step' } {
  return schedule.kind === 'step' && schedule.warmupEpochs + schedule.warmupSteps > 0;
}
