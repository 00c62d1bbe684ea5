// Carries a checkpoint's progress over to the recipe that resumes it, as the recipe's resume rules say.
import { isDeepStrictEqual } from 'node:util';
import { parseWrittenRecipe, type Recipe, totalSteps } from '@circlet/recipe';
import { howToTrainFurther, resumeChanges } from '@circlet/recipe/internal';
import { backboneUpdates, type StepClock, UNSHIFTED_CLOCK } from '@circlet/training/internal';
import { TrainedFurtherError } from '../errors.ts';
import type { Progress } from '../loop/progress.ts';
import { hasStalled } from '../loop/validation.ts';

export interface SavedRun {
  readonly recipe: Recipe;
  readonly step: number;
  readonly epoch: number;
  readonly progress: Progress;
  /** Whether the checkpoint lacks some of Adam's moments, so that all start with zeros. */
  readonly hasNewMoments: boolean;
}

/** Returns the progress from which `recipe` continues a saved run. */
export function resumedProgress(saved: SavedRun, recipe: Recipe, stepsPerEpoch: number): Progress {
  const { position, clock } = convertedPosition(saved, recipe, stepsPerEpoch);
  const progress = { ...saved.progress, position };
  const withStarts = withAdamCounts(clock, saved, recipe);
  if (saved.progress.clock !== undefined || !isDeepStrictEqual(withStarts, UNSHIFTED_CLOCK))
    progress.clock = withStarts;
  const trainsAgain =
    hasStalled(recipe.validation, progress) &&
    resumeChanges(saved.recipe, recipe).some(({ rule }) => rule.restartsPatience);
  return trainsAgain ? { ...progress, validationsSinceBest: 0 } : progress;
}

/** Keeps the position in the data and in the schedule when an epoch gets another number of steps. */
function convertedPosition(
  { recipe: before, step, epoch, progress }: SavedRun,
  recipe: Recipe,
  stepsPerEpoch: number,
): { position: number; clock: StepClock } {
  const { clock = UNSHIFTED_CLOCK } = progress;
  const oldStepsPerEpoch = epoch > 0 ? Math.round(progress.position / epoch) || stepsPerEpoch : stepsPerEpoch;
  const [oldBatch, batch] = [before.batch.global, recipe.batch.global];
  // If the epoch has the same images but for its dropped last batch, rounding down by images skips none of them.
  const isSameEpoch = Math.abs(oldStepsPerEpoch * oldBatch - stepsPerEpoch * batch) < Math.max(oldBatch, batch);
  const [times, over] = isSameEpoch ? [oldBatch, batch] : [stepsPerEpoch, oldStepsPerEpoch];
  const convert = (numBatches: number): number =>
    Math.floor(numBatches / oldStepsPerEpoch) * stepsPerEpoch +
    Math.floor(((numBatches % oldStepsPerEpoch) * times) / over);
  const position = convert(progress.position);
  // A warm-up that is set anew counts steps of the new size.
  const keepsWarmup = recipe.schedule.warmupSteps === before.schedule.warmupSteps;
  return {
    position,
    clock: {
      ...clock,
      stepOffset: convert(step + clock.stepOffset) - step,
      sampleOffset: clock.sampleOffset + progress.position * oldBatch - position * batch,
      warmupScale: keepsWarmup ? clock.warmupScale * (stepsPerEpoch / oldStepsPerEpoch) : 1,
    },
  };
}

/** Keeps Adam's counts of updates in agreement with its moments. */
function withAdamCounts(
  clock: StepClock,
  { recipe: before, step, hasNewMoments }: SavedRun,
  recipe: Recipe,
): StepClock {
  if (hasNewMoments) return { ...clock, headStart: step, backboneStart: step, earlierBackboneUpdates: 0 };
  const oldFrozenSteps = before.freezeBackbone.steps;
  if (recipe.freezeBackbone.steps === oldFrozenSteps) return clock;
  return { ...clock, backboneStart: step, earlierBackboneUpdates: backboneUpdates(clock, oldFrozenSteps, step) };
}

/**
 * Returns a note if a resumed run has nothing left to train, or if it ends before the `maxSteps` that it was given.
 * @throws TrainedFurtherError if the checkpoint is past the run's last step
 */
export function remainingStepsNote(
  { recipe: before, step, progress }: Pick<SavedRun, 'recipe' | 'step' | 'progress'>,
  recipe: Recipe,
  stepsPerEpoch: number,
): string | null {
  const stepOffset = progress.clock?.stepOffset;
  const lastStep = totalSteps(recipe, stepsPerEpoch, stepOffset);
  const advice = howToTrainFurther(recipe, { step, stepsPerEpoch, stepOffset });
  if (step > lastStep) throw new TrainedFurtherError(step, lastStep, advice);
  if (step === lastStep || hasStalled(recipe.validation, progress)) {
    const reason = step === lastStep ? `The checkpoint has all ${lastStep} steps` : 'The run has stopped early';
    return `${reason}, so nothing is left to train. Its model is evaluated and saved. ${advice}`;
  }
  const isCutShort = recipe.maxSteps !== before.maxSteps && (recipe.maxSteps ?? 0) > lastStep;
  return isCutShort
    ? `The last epoch ends the run at step ${lastStep}. To reach step ${recipe.maxSteps}, raise --epochs.`
    : null;
}

/**
 * Returns a note if `head.sharded: auto` has come out differently than for the checkpoint.
 * @param written - The run's recipe as YAML, before `auto` was resolved.
 */
export function headLayoutNote(before: Recipe, { head }: Recipe, written: string): string | null {
  if (before.head.sharded === head.sharded || parseWrittenRecipe(written).head.sharded !== 'auto') return null;
  const [old, next] = head.sharded ? ['replicated', 'sharded'] : ['sharded', 'replicated'];
  return `Changed on resuming: head.sharded is auto, and the class weights that were ${old} are now ${next}.`;
}
