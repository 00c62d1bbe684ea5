import { BUDGET_SECONDS, chooseResolution, passSeconds, type Resolution } from './choose-resolution.ts';
import type { Mode, Situation } from './situation.ts';

/** A run validates this many times, unless it is a quick one. */
const NUM_VALIDATIONS = 10;
/** A linear probe trains for this many steps on any data. That also bounds the images that the backbone embeds. */
const PROBE_STEPS = 400;
const FINE_TUNING_EPOCHS = 10;
const MIN_FINE_TUNING_STEPS = 200;
/** A quick run lowers the resolution until this many images can be trained, and trains at least half as many. */
const QUICK_IMAGES = 2400;
/** The run's closing report embeds up to this many held-out images again, for its plots. */
const NUM_REPORTED = 512;
/** Training on an image costs as much as three forward passes, because the backward pass costs two. */
const PASSES_TO_TRAIN = 3;

interface Workload {
  readonly mode: Mode;
  readonly numImages: number;
  readonly batchSize: number;
  /** The number of training images that are set aside for validation. With 0, validation uses the held-out images. */
  readonly numSpared: number;
}

export interface Length {
  readonly steps: number;
  readonly epochs: number;
  /** The steps between validations, or 0 for none. */
  readonly everySteps: number;
  readonly resolution: Resolution;
  /** The time that a CPU is expected to need. */
  readonly minutes: number;
}

/**
 * Chooses the number of training steps and the input resolution together, because on a CPU they share one time budget.
 * The mode `probe` trains a linear layer on a frozen backbone, `fine-tune` trains the whole network, and `quick`
 * fine-tunes only for as long as the budget allows. `situation.fixed` holds the values that the user set with flags.
 */
export function chooseLength(situation: Situation, workload: Workload): Length {
  const { split, pretrained, imageSize, numGpus, fixed } = situation;
  const { mode, numImages, batchSize, numSpared } = workload;
  const numValidated = numSpared === 0 ? split.numHeldOut : numSpared;
  const stepsPerEpoch = Math.max(1, Math.floor(numImages / batchSize));
  const validationInterval = (steps: number): number =>
    mode === 'quick' ? 0 : Math.max(1, Math.round(steps / NUM_VALIDATIONS));
  const applyLengthFlags = (steps: number): number =>
    fixed.epochs === undefined
      ? Math.max(steps, fixed.steps ?? 0)
      : Math.max(1, Math.round(fixed.epochs * stepsPerEpoch));
  const numEvaluated = split.numHeldOut + Math.min(split.numHeldOut, NUM_REPORTED);
  const countForwardPasses = (steps: number): number => {
    const stepsRun = Math.min(steps, fixed.steps ?? Infinity);
    if (mode === 'probe') return Math.min(numImages, stepsRun * batchSize) + split.numHeldOut + numSpared;
    const numValidations = mode === 'quick' ? 0 : Math.floor(stepsRun / validationInterval(steps));
    // The trained and the pretrained model are both evaluated.
    return PASSES_TO_TRAIN * stepsRun * batchSize + numValidations * numValidated + 2 * numEvaluated;
  };

  const fullSteps = Math.max(MIN_FINE_TUNING_STEPS, FINE_TUNING_EPOCHS * stepsPerEpoch);
  const targetSteps = { probe: PROBE_STEPS, quick: Math.ceil(QUICK_IMAGES / batchSize), 'fine-tune': fullSteps }[mode];
  const hasBudget = mode === 'quick' || (mode === 'probe' && numGpus === 0);
  const budget = hasBudget
    ? { numPasses: countForwardPasses(applyLengthFlags(targetSteps)), cpu: situation, isFrozen: mode === 'probe' }
    : null;
  const resolution = chooseResolution(pretrained, imageSize, budget, fixed.inputShape);
  const seconds = passSeconds({ ...pretrained.model, inputShape: resolution.inputShape }, situation);
  const affordableSteps = Math.floor((BUDGET_SECONDS / seconds - 2 * numEvaluated) / (PASSES_TO_TRAIN * batchSize));
  const steps = applyLengthFlags(
    mode === 'quick' ? Math.min(fullSteps, Math.max(Math.ceil(targetSteps / 2), affordableSteps)) : targetSteps,
  );
  return {
    steps,
    epochs: Number((steps / stepsPerEpoch).toPrecision(6)),
    everySteps: validationInterval(steps),
    resolution,
    minutes: Math.ceil((countForwardPasses(steps) * seconds) / 60) + 1,
  };
}
