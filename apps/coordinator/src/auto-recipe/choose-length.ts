import { type ModelRecipe, type ValidationRecipe, whitensAgain } from '@circlet/recipe';
import { inputShapes, relativeCost } from './choose-resolution.ts';
import type { Mode, Situation } from './situation.ts';

/** A run validates this often, and stops when half as many validations in a row bring no improvement. */
const NUM_VALIDATIONS = { probe: 10, quick: 4, 'fine-tune': 10 };
/** A linear probe trains for this many steps, unless there is no time to embed the images that they draw. */
const PROBE_STEPS = 400;
const FINE_TUNING_EPOCHS = 10;
const MIN_FINE_TUNING_STEPS = 200;
/** Most of fine-tuning's gain comes from the first images, so the input shrinks only until this many can be trained. */
const WANTED_IMAGES = 640;
/** A step costs about this many times as much when the lower layers are trained too. */
const UNFROZEN_COST = 2;
/** One pass over a split gets at most this fraction of the time. A linear probe needs fewer passes. */
const SHARES = {
  probe: { train: 0.5, validation: 0.08, test: 0.2 },
  trained: { train: 0.15, validation: 0.025, test: 0.08 },
};
/** Fewer images of a split would say too little, so these are embedded however short the time is. */
const MIN_IMAGES = 120;
/** Starting processes and saving take about this many times as long as the trial took to start. */
const STARTS_PER_RUN = 3;
/** The report's plots are drawn on one core, in about this time. */
const REPORT_SECONDS = 35;
/** All whitenings of a run together take this many seconds times the cube of the dimension. */
const WHITENING_SECONDS = 7e-9;

interface Workload {
  readonly mode: Mode;
  readonly numImages: number;
  readonly batchSize: number;
  readonly numWorkers: number;
  readonly dimension: number;
  /** The number of training images that are set aside for validation. With 0, validation uses the held-out images. */
  readonly numSpared: number;
}

export interface Length {
  readonly inputShape: ModelRecipe['inputShape'];
  readonly steps: number;
  readonly epochs: number;
  /** Whether the lower layers are frozen to save time. */
  readonly freezes: boolean;
  readonly validation: Pick<ValidationRecipe, 'everySteps' | 'earlyStop' | 'maxImages'>;
  /** The time that the run is expected to need. */
  readonly seconds: number;
}

/**
 * Divides the time budget, at the speed that the trial measured, among the input size, the images that are embedded and
 * the training steps. `situation.fixed` holds the values that the user set with flags, which the budget cannot change.
 */
export function chooseLength(situation: Situation, workload: Workload): Length {
  const { pretrained, imageSize, fixed } = situation;
  const shapes = fixed.inputShape === undefined ? inputShapes(pretrained.model, imageSize) : [fixed.inputShape];
  const plans = shapes.map((inputShape) => planAt(situation, workload, inputShape));
  return plans.find(({ fits }) => fits) ?? (plans.at(-1) as Length);
}

function planAt(
  { split, pretrained, speed, numGpus, budgetSeconds, fixed }: Situation,
  { mode, numImages, batchSize, numWorkers, dimension, numSpared }: Workload,
  inputShape: ModelRecipe['inputShape'],
): Length & { readonly fits: boolean } {
  const isProbe = mode === 'probe';
  const devices = numGpus === 0 ? 1 : Math.min(numGpus, numWorkers);
  const secondsOf = (seconds: number, shape = inputShape): number =>
    (seconds * relativeCost(pretrained.model, shape, speed.inputShape) + speed.decodeSeconds) / devices;
  const passSeconds = secondsOf(speed.embedSeconds);
  const overhead = STARTS_PER_RUN * speed.startSeconds + REPORT_SECONDS + WHITENING_SECONDS * dimension ** 3;
  const available = budgetSeconds - overhead;

  const limitOf = (share: number, size: number): number =>
    Math.min(size, Math.max(MIN_IMAGES, Math.floor((share * available) / passSeconds)));
  const shares = SHARES[isProbe ? 'probe' : 'trained'];
  // The probe's batches come from all training images, so they need passes of their own if the whitening takes a sample.
  const isSampled = limitOf(shares.train, numImages) < numImages;
  const train = limitOf(isProbe && isSampled ? shares.train / 2 : shares.train, numImages);
  const [validation, test] = [limitOf(shares.validation, numSpared), limitOf(shares.test, split.numHeldOut)];
  const numValidated = numSpared === 0 ? test : validation;
  // Fine-tuning validates the pretrained and the interpolated model too, and embeds the held-out images with two backbones.
  const numPasses = isProbe ? train + validation + test : train + 2 * test + (NUM_VALIDATIONS[mode] + 2) * numValidated;
  const evaluationSeconds =
    numPasses * passSeconds +
    numValidated * secondsOf(speed.embedSeconds, pretrained.model.inputShape) +
    // The search for copies, the raw-pixel baseline and the report decode images without embedding them.
    (Math.min(numImages, 4 * train) + validation + 3 * test) * speed.decodeSeconds;

  const stepsPerEpoch = Math.max(1, Math.floor(numImages / batchSize));
  const fullSteps = isProbe ? PROBE_STEPS : Math.max(MIN_FINE_TUNING_STEPS, FINE_TUNING_EPOCHS * stepsPerEpoch);
  const timedStep = isProbe
    ? Number(isSampled) * batchSize * passSeconds
    : batchSize * secondsOf(speed.gradientSeconds) + speed.applySeconds;
  const trainingSeconds = Math.max(1e-9, available - evaluationSeconds);
  const freezes = mode === 'quick' && trainingSeconds < UNFROZEN_COST * timedStep * fullSteps;
  const stepSeconds = mode === 'quick' && !freezes ? UNFROZEN_COST * timedStep : timedStep;
  const stepsIn = (seconds: number): number => Math.min(fullSteps, Math.floor(seconds / stepSeconds));
  const refitSeconds = !isProbe && whitensAgain(stepsIn(trainingSeconds) * batchSize, train) ? train * passSeconds : 0;
  const affordable = stepsIn(trainingSeconds - refitSeconds);
  // The last validation then falls on the last step, whose evaluation it shares.
  const rounded = Math.max(
    1,
    affordable - (affordable < NUM_VALIDATIONS[mode] ? 0 : affordable % NUM_VALIDATIONS[mode]),
  );
  const steps =
    fixed.epochs === undefined
      ? Math.max(rounded, fixed.steps ?? 0)
      : Math.max(1, Math.round(fixed.epochs * stepsPerEpoch));
  const stepsRun = Math.min(steps, fixed.steps ?? Infinity);
  const isLengthFixed = fixed.epochs !== undefined || fixed.steps !== undefined;
  const wantedSteps = isProbe ? 1 : Math.min(fullSteps, isLengthFixed ? stepsRun : WANTED_IMAGES / batchSize);
  const limits = {
    train: [train, numImages],
    validation: [validation, numSpared],
    test: [test, split.numHeldOut],
  } as const;
  const maxImages = Object.entries(limits).flatMap(([name, [limit, size]]) =>
    limit < size ? [[name, limit] as const] : [],
  );
  return {
    inputShape,
    steps,
    epochs: Number((steps / stepsPerEpoch).toPrecision(6)),
    freezes,
    validation: {
      everySteps: Math.max(1, Math.round(steps / NUM_VALIDATIONS[mode])),
      // A length that the user has set is kept.
      earlyStop: isLengthFixed ? null : { patience: NUM_VALIDATIONS[mode] / 2 },
      ...(maxImages.length > 0 && { maxImages: Object.fromEntries(maxImages) }),
    },
    seconds: overhead + evaluationSeconds + refitSeconds + stepsRun * stepSeconds,
    fits: evaluationSeconds < available && affordable >= wantedSteps,
  };
}
