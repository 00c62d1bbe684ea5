import { type Recipe } from './recipe.ts';

/** Returns the number of steps that the learning rate schedule spans: those of all epochs, rounded, at least one. */
export function scheduledSteps({ epochs }: Pick<Recipe, 'epochs'>, stepsPerEpoch: number): number {
  return Math.max(1, Math.round(epochs * stepsPerEpoch));
}

/**
 * Returns the number of steps to train, which `maxSteps` may make fewer than the schedule's.
 * @param stepOffset - How far the schedule is ahead of the applied steps, after a resume with another batch size.
 */
export function totalSteps(recipe: Pick<Recipe, 'epochs' | 'maxSteps'>, stepsPerEpoch: number, stepOffset = 0): number {
  return Math.min(scheduledSteps(recipe, stepsPerEpoch) - stepOffset, recipe.maxSteps ?? Infinity);
}

/** Returns a sentence that names the limits which end a run at or before `step`, and so must be raised. */
export function howToTrainFurther(
  recipe: Pick<Recipe, 'epochs' | 'maxSteps'>,
  { step, stepsPerEpoch, stepOffset = 0 }: { step: number; stepsPerEpoch: number; stepOffset?: number | undefined },
): string {
  const epochsTrained = Number(((step + stepOffset) / stepsPerEpoch).toFixed(2));
  const limits = [
    scheduledSteps(recipe, stepsPerEpoch) - stepOffset <= step &&
      `--epochs above ${epochsTrained} (an epoch has ${stepsPerEpoch} steps)`,
    (recipe.maxSteps ?? Infinity) <= step && `--steps above ${step}`,
  ].filter((limit) => limit !== false);
  // Early stopping has ended a run that has reached neither limit.
  return `To train further, raise ${limits.join(' and ') || '--epochs'}.`;
}

/**
 * Tells whether whitening is computed again after training through it. That costs a pass over its
 * images, so a run does it only if it has trained on several times as many, or if their lower layers' output is cached.
 */
export function whitensAgain(numTrained: number, numWhitened: number, isCached: boolean): boolean {
  return isCached || numTrained >= 4 * numWhitened;
}
