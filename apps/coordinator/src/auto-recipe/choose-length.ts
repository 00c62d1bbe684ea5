import type { ModelRecipe, ValidationRecipe } from '@circlet/recipe';
import { inputShapes } from './choose-resolution.ts';
import { imageCosts, type LowerLayers } from './image-costs.ts';
import { phaseSeconds } from './run-phases.ts';
import type { Mode, Situation } from './situation.ts';

// The modes are `probe` (a linear probe), `fine-tune`, and `quick` (fine-tuning in few steps). The trial is a short
// benchmark on this machine. Whitening decorrelates the embeddings, and is fitted on training images.

/** A run validates this many times, and stops when half as many validations in a row bring no improvement. */
const NUM_VALIDATIONS = { probe: 10, quick: 4, 'fine-tune': 10 };
/** A shorter quick run validates only twice. */
const MIN_STEPS_TO_VALIDATE_OFTEN = 40;
/** A linear probe trains for this many steps, unless there is no time to embed the images that they draw. */
const PROBE_STEPS = 400;
const FINE_TUNING_EPOCHS = 10;
const MIN_FINE_TUNING_STEPS = 200;
/** Most of fine-tuning's gain comes from the first images, so the input shrinks only until this many can be trained. */
const WANTED_IMAGES = 640;
/** In fewer epochs, the further steps that a cache of the frozen layers allows gain more than augmentation does. */
const MIN_AUGMENTED_EPOCHS = 4;
/** One pass over a split gets at most this fraction of the time. A linear probe needs fewer passes. */
const TIME_FRACTIONS = {
  probe: { train: 0.5, validation: 0.08, test: 0.2 },
  cached: { train: 0.25, validation: 0.05, test: 0.1 },
  trained: { train: 0.15, validation: 0.025, test: 0.16 },
};
/** Fewer images of a split would say too little, so these are embedded however short the time is. */
const MIN_IMAGES = 120;
/** Starting processes and saving take about this many times as long as the trial took to start. */
const STARTS_PER_RUN = 3;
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
  /** Whether their output is computed once for each image, which rules out augmentation. */
  readonly caches: boolean;
  readonly validation: Pick<ValidationRecipe, 'everySteps' | 'earlyStop' | 'bestCheckpoint' | 'maxImages'>;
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
  // The sizes go from the largest to the smallest, which is the fallback.
  return plans.find(({ fits }) => fits) ?? (plans.at(-1) as Length);
}

/** `fits` tells whether the budget allows enough steps at this input size. */
type Plan = Length & { readonly fits: boolean; readonly affordableEpochs: number };

/** A quick run trains all layers only if the time is ample, and gives up augmentation if it is short. */
function planAt(situation: Situation, workload: Workload, inputShape: ModelRecipe['inputShape']): Plan {
  const planWith = (lower: LowerLayers): Plan => divideTime(situation, workload, inputShape, lower);
  if (workload.mode !== 'quick') return planWith(workload.mode === 'probe' ? 'cached' : 'trained');
  const unfrozen = planWith('trained');
  if (unfrozen.affordableEpochs >= stepsWithAmpleTime(workload) / stepsPerEpochOf(workload)) return unfrozen;
  const frozen = planWith('frozen');
  const epochs = situation.fixed.epochs ?? frozen.affordableEpochs;
  return canCache(situation) && epochs < MIN_AUGMENTED_EPOCHS ? planWith('cached') : frozen;
}

/** Tells whether the output of the frozen layers (the stem) can be cached. That needs a ViT or an ONNX graph. */
function canCache({ pretrained, graph, speed, fixed }: Situation): boolean {
  const canCut = pretrained.model.backbone === 'vit' || graph !== undefined;
  return canCut && speed.stem !== null && fixed.uncached !== true;
}

function stepsPerEpochOf({ numImages, batchSize }: Workload): number {
  return Math.max(1, Math.floor(numImages / batchSize));
}

function stepsWithAmpleTime(workload: Workload): number {
  if (workload.mode === 'probe') return PROBE_STEPS;
  return Math.max(MIN_FINE_TUNING_STEPS, FINE_TUNING_EPOCHS * stepsPerEpochOf(workload));
}

/**
 * Divides the time budget for one input size. It first limits the images that are embedded for whitening, validation and
 * testing, and then takes the largest number of steps with which all phases (`phaseSeconds`) still fit.
 */
function divideTime(
  situation: Situation,
  workload: Workload,
  inputShape: ModelRecipe['inputShape'],
  lower: LowerLayers,
): Plan {
  const { split, speed, budgetSeconds, fixed } = situation;
  const { mode, numImages, batchSize, dimension, numSpared } = workload;
  const isProbe = mode === 'probe';
  const cost = imageCosts(situation, workload, inputShape, lower);
  const overhead = STARTS_PER_RUN * speed.startSeconds + WHITENING_SECONDS * dimension ** 3;
  const available = budgetSeconds - overhead;

  // This counts how many of a split's `size` images can be embedded in a share of the time. An image takes `cost.once`
  // seconds in the cached layers, and `cost.pass` in the others.
  const numImagesWithin = (share: number, size: number, seconds = cost.once + cost.pass): number =>
    Math.min(size, Math.max(MIN_IMAGES, Math.floor((share * available) / seconds)));
  const fineTuningShares = lower === 'cached' ? TIME_FRACTIONS.cached : TIME_FRACTIONS.trained;
  const shares = isProbe ? TIME_FRACTIONS.probe : fineTuningShares;
  // The probe's batches come from all training images, so they need passes of their own if the whitening takes a sample.
  const isSampled = numImagesWithin(shares.train, numImages) < numImages;
  const train = numImagesWithin(isProbe && isSampled ? shares.train / 2 : shares.train, numImages);
  const validation = numImagesWithin(shares.validation, numSpared);
  const test = numImagesWithin(shares.test, split.numHeldOut, cost.heldOut);
  const usualValidations = (steps: number): number =>
    mode === 'quick' && steps < MIN_STEPS_TO_VALIDATE_OFTEN ? 2 : NUM_VALIDATIONS[mode];
  const { validateEvery } = fixed;
  const numValidations = (steps: number): number => {
    if (validateEvery === undefined) return usualValidations(steps);
    return validateEvery > 0 ? Math.ceil(steps / validateEvery) : 1;
  };
  const secondsFor = (steps: number): number => {
    const embedded = { train, validation, test };
    const run = { ...workload, isProbe, lower, embedded, steps, numValidations: numValidations(steps) };
    return Object.values(phaseSeconds(run, cost, speed)).reduce((sum, seconds) => sum + seconds);
  };

  const [stepsPerEpoch, fullSteps] = [stepsPerEpochOf(workload), stepsWithAmpleTime(workload)];
  let affordableSteps = fullSteps;
  while (affordableSteps > 0 && secondsFor(affordableSteps) > available) affordableSteps--;
  // The steps are rounded down so that the last validation falls on the last step, and shares its evaluation.
  const numIntervals = usualValidations(affordableSteps);
  const rounded = Math.max(1, affordableSteps - (affordableSteps < numIntervals ? 0 : affordableSteps % numIntervals));
  // `steps` is the schedule's length. --steps lengthens it unless --epochs is set, and stops the run at `stepsRun`.
  const steps =
    fixed.epochs === undefined
      ? Math.max(rounded, fixed.steps ?? 0)
      : Math.max(1, Math.round(fixed.epochs * stepsPerEpoch));
  const stepsRun = Math.min(steps, fixed.steps ?? Infinity);
  const isLengthFixed = fixed.epochs !== undefined || fixed.steps !== undefined;
  const wantedSteps = isProbe ? 1 : Math.min(fullSteps, isLengthFixed ? stepsRun : WANTED_IMAGES / batchSize);
  const maxImages = {
    ...(train < numImages && { train }),
    ...(validation < numSpared && { validation }),
    ...(test < split.numHeldOut && { test }),
  };
  return {
    inputShape,
    steps,
    epochs: Number((steps / stepsPerEpoch).toPrecision(6)),
    freezes: !isProbe && lower !== 'trained',
    caches: !isProbe && lower === 'cached',
    validation: {
      // This also spaces the checkpoints. The flags are applied later, so --validate-every replaces it for validation.
      everySteps: Math.max(1, Math.round(steps / usualValidations(steps))),
      // So few epochs do not overfit, and a small validation split would only pick an earlier step by chance.
      bestCheckpoint: mode !== 'quick' || steps >= MIN_AUGMENTED_EPOCHS * stepsPerEpoch,
      // A length that the user has set is kept.
      earlyStop: isLengthFixed || validateEvery === 0 ? null : { patience: usualValidations(steps) / 2 },
      ...(Object.keys(maxImages).length > 0 && { maxImages }),
    },
    seconds: overhead + secondsFor(stepsRun),
    fits: affordableSteps >= wantedSteps,
    affordableEpochs: affordableSteps / stepsPerEpoch,
  };
}
