import type { CheckpointsRecipe } from './recipe.ts';

/**
 * Tells whether the checkpoint of a step is never deleted.
 *
 * @param schedule - After a resume with another batch size, the epochs are `stepOffset` ahead of the step count.
 */
export function isPermanentCheckpoint(
  { keepEverySteps, keepEveryEpochs }: CheckpointsRecipe,
  step: number,
  { stepsPerEpoch, stepOffset }: { readonly stepsPerEpoch: number; readonly stepOffset: number },
): boolean {
  // The remainder is NaN for an interval of 0.
  return step % keepEverySteps === 0 || (step + stepOffset) % (keepEveryEpochs * stepsPerEpoch) === 0;
}
