// Finds settings with which a run would spend its time without showing or reaching what it is for.
import { swappedMarginWarning } from '@circlet/loss/internal';
import { memoryOf } from './cross-checks.ts';
import type { Recipe } from './recipe.ts';
import { scheduledSteps, totalSteps } from './training-length.ts';

const LONG_RUN_STEPS = 10_000;
/** A run counts as long by its epochs if the size of its data is not known. */
const LONG_RUN_EPOCHS = 10;

const HOW_TO_VALIDATE =
  'so nothing will show whether it learns. Name a verification set with --validate-on, or hold classes out with --set=data.unseenEvery=100';

/** Warns of a start phase that outlasts the run, and of a long run that is never evaluated. */
export function runLengthWarnings(recipe: Recipe, stepsPerEpoch: number, hasHeldOutImages: boolean): string[] {
  const { warmupSteps, warmupEpochs } = recipe.schedule;
  const numSteps = totalSteps(recipe, stepsPerEpoch);
  const phases = [
    {
      key: warmupSteps > 0 ? 'schedule.warmupSteps' : 'schedule.warmupEpochs',
      steps: warmupSteps || Math.round(warmupEpochs * stepsPerEpoch),
      what: 'the warm-up',
      result: 'the learning rate never reaches its peak',
    },
    {
      key: 'freezeBackbone.steps',
      steps: recipe.freezeBackbone.steps,
      what: 'the frozen start',
      result: 'the backbone never trains',
    },
    {
      key: "the memory's warmupSteps",
      steps: memoryOf(recipe)?.warmupSteps ?? 0,
      what: 'the warm-up of the cross-batch memory',
      result: 'the memory stays empty',
    },
  ];
  const warnings = phases
    .filter(({ steps }) => steps >= numSteps)
    .map(({ key, steps, what, result }) => {
      const limit = steps < scheduledSteps(recipe, stepsPerEpoch) ? '--steps' : '--epochs';
      return `${what} takes ${steps} steps and the run has ${numSteps}, so ${result}. Lower ${key}, or raise ${limit}`;
    });
  const isBlind = !hasHeldOutImages && !hasVerificationSets(recipe) && numSteps >= LONG_RUN_STEPS;
  return isBlind ? [...warnings, `this run of ${numSteps} steps validates on nothing, ${HOW_TO_VALIDATE}`] : warnings;
}

/** Returns the warnings that can be given without opening the data. */
export function dryRunWarnings(recipe: Recipe): string[] {
  const { data, validation, epochs, maxSteps, schedule } = recipe;
  const holdsNothingOut = data.unseenEvery === 0 && (validation.classEvery ?? 0) === 0;
  const isLong = epochs >= LONG_RUN_EPOCHS && (maxSteps ?? Infinity) >= LONG_RUN_STEPS;
  return [
    schedule.warmupSteps >= (maxSteps ?? Infinity) &&
      `The warm-up takes ${schedule.warmupSteps} steps, and the run stops after ${maxSteps}. Lower schedule.warmupSteps, or raise --steps.`,
    holdsNothingOut &&
      !hasVerificationSets(recipe) &&
      isLong &&
      `Unless the data has its own split, this run of ${epochs} epochs validates on nothing, ${HOW_TO_VALIDATE}.`,
  ].filter((warning) => warning !== false);
}

/** Returns what `@circlet/loss` would say of the options of the recipe's built-in losses. */
export function lossWarnings({ losses }: Recipe): string[] {
  return losses.flatMap((loss, index) => {
    const options: Partial<Record<string, unknown>> = { ...loss };
    const scaleName = ['gamma', 'scale', 'alpha'].find((name) => name in options) ?? '';
    const [scale, margin] = [options[scaleName], options['margin']];
    if (typeof scale !== 'number' || typeof margin !== 'number') return [];
    const warning = swappedMarginWarning(scale, margin, scaleName);
    return warning === null ? [] : [`losses.${index} (${loss.kind}): ${warning}`];
  });
}

function hasVerificationSets({ validation }: Recipe): boolean {
  return (validation.verification ?? []).length > 0;
}
