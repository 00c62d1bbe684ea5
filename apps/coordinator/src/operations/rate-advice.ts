// Chooses the learning rate and the warm-up for a batch size other than the recipe's own.
// docs/scale/scaling.md#larger-batches-and-accuracy has the evidence.
import type { Recipe, WrittenRecipe } from '@circlet/recipe';
import { optimizerOf } from '@circlet/recipe/internal';

/** The recipe without flags, whose rate and warm-up suit its own batch size. */
export interface OriginalRecipe extends WrittenRecipe {
  /** Whether a flag sets the warm-up steps. They are then the user's own, even if they equal the recipe's. */
  readonly hasWarmupFlag?: boolean;
}

/** The SGD runs that InsightFace has published (recognition/arcface_torch/configs), all of which have 20 epochs. */
const PUBLISHED_RUNS = [
  { batch: 512, rate: 0.1, warmupEpochs: 0 },
  { batch: 1024, rate: 0.1, warmupEpochs: 0 },
  { batch: 2048, rate: 0.2, warmupEpochs: 2 },
  { batch: 4096, rate: 0.4, warmupEpochs: 2 },
  { batch: 8192, rate: 0.6, warmupEpochs: 4 },
] as const;
const PUBLISHED_EPOCHS = 20;
const [SMALLEST_RUN, LARGEST_UNRAISED_RUN, FIRST_RAISED_RUN, , LARGEST_RUN] = PUBLISHED_RUNS;
/** A rate this many times the advised one is no rounding of it. */
const TOO_HIGH = 1.25;

/** Returns the flags that suit a batch of this size, and says what they rest on. */
export function rateAdvice(original: OriginalRecipe, recipe: Recipe, batch: number): string {
  const { optimizer } = recipe;
  // A rate that no flag has changed belongs to the batch that the recipe was written for.
  const isOwnRate = optimizer.learningRate === original.optimizer.learningRate;
  const tunedFor = isOwnRate ? original.batch.global : recipe.batch.global;
  const rate = (optimizer.learningRate * rateScale(original, recipe, batch)) / rateScale(original, recipe, tunedFor);
  const highest = isComparable(original, recipe, batch) ? ownRateFor(original, recipe, batch) : Infinity;
  return describe(original, recipe, batch, Math.min(rate, highest));
}

/** Returns the recipe's own rate, scaled to another batch. */
function ownRateFor(original: OriginalRecipe, recipe: Recipe, batch: number): number {
  const scale = rateScale(original, recipe, batch) / rateScale(original, recipe, original.batch.global);
  return original.optimizer.learningRate * scale;
}

/** Only a large batch has published values to compare with, and only under the recipe's own optimizer. */
function isComparable(original: OriginalRecipe, { optimizer }: Recipe, batch: number): boolean {
  return batch >= LARGEST_UNRAISED_RUN.batch && optimizer.kind === original.optimizer.kind;
}

/** Returns a note if the rate or the warm-up does not suit the batch that `--batch-size` has set, and otherwise null. */
export function rateNote(original: OriginalRecipe, recipe: Recipe): string | null {
  const [batch, ownBatch] = [recipe.batch.global, original.batch.global];
  const [rate, ownRate] = [recipe.optimizer.learningRate, original.optimizer.learningRate];
  if (batch > ownBatch / 2 && batch < 2 * ownBatch) return null;
  const advised = ownRateFor(original, recipe, batch);
  const advice = `For ${batch}, try ${describe(original, recipe, batch, advised)}.`;
  if (rate === ownRate) {
    const suits = rounded(advised) === rounded(rate);
    return suits
      ? null
      : `--batch-size keeps the learning rate ${rate}, which the recipe sets for ${ownBatch} images. ${advice}`;
  }
  if (!isComparable(original, recipe, batch) || rate < ownRate) return null;
  if (rate > TOO_HIGH * advised) return `The learning rate ${rate} is high for a batch of this size. ${advice}`;
  // The length of a warm-up in steps is not known without the data, so one that the user has chosen is trusted.
  const isShort = warmupFlags(original, recipe, batch).length > 0 && !hasOwnWarmupSteps(original, recipe);
  return isShort ? `A raised learning rate needs a longer warm-up. ${advice}` : null;
}

function describe(original: OriginalRecipe, recipe: Recipe, batch: number, rate: number): string {
  const flags = [`--lr=${rounded(rate)}`, ...warmupFlags(original, recipe, batch)].join(' ');
  if (batch <= original.batch.global) return flags;
  const limit = largestKnownBatch(original);
  const ofSgd =
    batch > SMALLEST_RUN.batch
      ? 'The rate follows the batch as in the runs that InsightFace has published, on faces'
      : 'The rate grows in proportion to a batch of this size';
  const evidence =
    recipe.optimizer.kind === 'sgd' ? ofSgd : 'This rule for the rate has not been tested with this optimizer';
  const beyond = `Nothing is known about this recipe with batches above ${limit}, so the rate is raised no further. Compare a short run with one at that size first`;
  return `${flags}. ${batch > limit ? beyond : evidence}`;
}

/** The published runs end at 8,192 images, which is 16 times their smallest batch. */
function largestKnownBatch({ batch }: WrittenRecipe): number {
  const ratio = LARGEST_RUN.batch / SMALLEST_RUN.batch;
  return Math.max(batch.global, Math.min(LARGEST_RUN.batch, ratio * batch.global));
}

/**
 * Returns a number to which the advised rate is proportional. SGD's grows in proportion to a small batch, and then follows the
 * published runs. Adam's grows with the square root of the batch.
 */
function rateScale(original: OriginalRecipe, { optimizer }: Recipe, batch: number): number {
  const known = Math.min(batch, largestKnownBatch(original));
  if (optimizerOf(optimizer).rateScaling === 'sqrt') return Math.sqrt(known);
  const below = PUBLISHED_RUNS.findLast((run) => run.batch < known) ?? { batch: 0, rate: 0 };
  const above = PUBLISHED_RUNS.find((run) => run.batch >= known);
  if (above === undefined) return LARGEST_RUN.rate;
  return below.rate + ((above.rate - below.rate) * (known - below.batch)) / (above.batch - below.batch);
}

/** Returns the flags for the warm-up of a raised rate. They never shorten one that is counted in epochs. */
function warmupFlags(original: OriginalRecipe, recipe: Recipe, batch: number): string[] {
  if (rateScale(original, recipe, batch) <= rateScale(original, recipe, original.batch.global)) return [];
  const nextRun = PUBLISHED_RUNS.find((run) => run.batch >= Math.max(batch, FIRST_RAISED_RUN.batch)) ?? LARGEST_RUN;
  // A run that is shorter than the published ones gives the warm-up the same share of its epochs.
  const epochs = rounded(nextRun.warmupEpochs * Math.min(1, recipe.epochs / PUBLISHED_EPOCHS));
  if (recipe.schedule.warmupEpochs >= epochs) return [];
  // The epochs replace a recipe's steps, but would conflict with steps that another flag has set.
  const noSteps = hasOwnWarmupSteps(original, recipe) ? ['--set=schedule.warmupSteps=0'] : [];
  return [`--set=schedule.warmupEpochs=${epochs}`, ...noSteps];
}

function hasOwnWarmupSteps(original: OriginalRecipe, { schedule }: Recipe): boolean {
  return (
    schedule.warmupSteps > 0 &&
    (original.hasWarmupFlag === true || schedule.warmupSteps !== original.schedule.warmupSteps)
  );
}

function rounded(value: number): number {
  return Number(value.toPrecision(2));
}
