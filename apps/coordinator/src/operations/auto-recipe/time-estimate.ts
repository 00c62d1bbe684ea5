import type { ModelRecipe } from '@circlet/recipe';
import { type ImageCosts, imageCosts, type LowerLayers } from './image-costs.ts';
import { phaseSeconds, type RunShape } from './run-phases.ts';
import type { Mode, Situation } from './situation.ts';

// `circlet train` must fit a time budget, so it predicts a run's duration from the trial, a short benchmark. The mode
// `probe` trains only a linear layer, `quick` fine-tunes in few steps, and `fine-tune` trains the whole network.
//
// Besides training, a run embeds validation and test (held-out) images to score them, and training images to fit the
// whitening, which decorrelates embeddings. Each split gets a fraction of the time. For example, with 200 s available,
// a fraction of 0.1 and 0.05 s for each image, at most 400 of its images are embedded.

const NUM_VALIDATIONS = { probe: 10, quick: 4, 'fine-tune': 10 };
/** A shorter quick run validates only twice. */
const MIN_STEPS_TO_VALIDATE_OFTEN = 40;
/** One pass over a split gets at most this fraction of the time, in a linear probe and in fine-tuning. */
const PROBE_FRACTIONS = { train: 0.5, validation: 0.08, test: 0.2 };
const FINE_TUNING_FRACTIONS = {
  cached: { train: 0.25, validation: 0.05, test: 0.1 },
  uncached: { train: 0.15, validation: 0.025, test: 0.16 },
};
/** A split's sample is never cut below this size, because its statistics would be too noisy. */
const MIN_IMAGES = 120;
/** Starting processes and saving take about this many times as long as the trial took to start. */
const STARTS_PER_RUN = 3;
/** All whitenings of a run together take this many seconds times the cube of the dimension. */
const WHITENING_SECONDS = 7e-9;

export interface Workload {
  readonly mode: Mode;
  readonly numImages: number;
  readonly batchSize: number;
  readonly numWorkers: number;
  readonly dimension: number;
  /** The number of training images that are set aside for validation. */
  readonly numValidationImages: number;
}

export interface TimeEstimate {
  readonly overheadSeconds: number;
  /** The time budget without the overhead. */
  readonly availableSeconds: number;
  /** The number of images of each split that there is time to embed. */
  readonly embedded: RunShape['embedded'];
  /** Returns the duration of a run of this many steps, without the overhead. */
  secondsFor(steps: number): number;
}

/**
 * Subtracts the fixed overhead from the budget, and chooses how many images to embed in the remaining time.
 *
 * @param lower - Whether the backbone's lower layers are `trained`, `frozen`, or frozen with their output `cached`.
 */
export function estimateTime(
  situation: Situation,
  workload: Workload,
  inputShape: ModelRecipe['inputShape'],
  lower: LowerLayers,
): TimeEstimate {
  const { speed, budgetSeconds } = situation;
  const cost = imageCosts(situation, workload, inputShape, lower);
  const overheadSeconds = STARTS_PER_RUN * speed.startSeconds + WHITENING_SECONDS * workload.dimension ** 3;
  const availableSeconds = budgetSeconds - overheadSeconds;
  const embedded = imagesToEmbed(situation, workload, lower, cost, availableSeconds);
  const secondsFor = (steps: number): number => {
    const numValidations = numValidationsOf(situation, workload.mode, steps);
    const run = { ...workload, isProbe: workload.mode === 'probe', lower, embedded, steps, numValidations };
    return Object.values(phaseSeconds(run, cost, speed)).reduce((sum, seconds) => sum + seconds);
  };
  return { overheadSeconds, availableSeconds, embedded, secondsFor };
}

function imagesToEmbed(
  { split }: Situation,
  { mode, numImages, numValidationImages }: Workload,
  lower: LowerLayers,
  cost: ImageCosts,
  availableSeconds: number,
): RunShape['embedded'] {
  const caching = lower === 'cached' ? 'cached' : 'uncached';
  const fractions = mode === 'probe' ? PROBE_FRACTIONS : FINE_TUNING_FRACTIONS[caching];
  const imagesWithin = (fraction: number, secondsPerImage: number): number =>
    Math.max(MIN_IMAGES, Math.floor((fraction * availableSeconds) / secondsPerImage));
  // An image takes `cost.once` seconds in the cached layers, and `cost.pass` in the others. A test image takes
  // `cost.heldOut`, because both the pretrained and the trained model are scored on it.
  const forwardSeconds = cost.once + cost.pass;
  // A probe trains on cached embeddings. If the whitening has no time to embed all training images, the training steps
  // will have cache misses, so half of the split's time is reserved for those.
  const hasCacheMisses = mode === 'probe' && imagesWithin(fractions.train, forwardSeconds) < numImages;
  const trainFraction = hasCacheMisses ? fractions.train / 2 : fractions.train;
  return {
    train: Math.min(numImages, imagesWithin(trainFraction, forwardSeconds)),
    validation: Math.min(numValidationImages, imagesWithin(fractions.validation, forwardSeconds)),
    test: Math.min(split.numHeldOut, imagesWithin(fractions.test, cost.heldOut)),
  };
}

function numValidationsOf({ fixed: { validateEvery } }: Situation, mode: Mode, steps: number): number {
  if (validateEvery === undefined) return defaultNumValidations(mode, steps);
  return validateEvery > 0 ? Math.ceil(steps / validateEvery) : 1;
}

/** Returns how many times a run validates without --validate-every. */
export function defaultNumValidations(mode: Mode, steps: number): number {
  return mode === 'quick' && steps < MIN_STEPS_TO_VALIDATE_OFTEN ? 2 : NUM_VALIDATIONS[mode];
}
