import type { ModelRecipe, ValidationRecipe } from '@circlet/recipe';
import { inputShapes } from './choose-resolution.ts';
import type { LowerLayers } from './image-costs.ts';
import type { Situation } from './situation.ts';
import { defaultNumValidations, estimateTime, type TimeEstimate, type Workload } from './time-estimate.ts';

// `circlet train` must end within a time budget. This file chooses the input size and the number of steps to fit it.
// The modes are `probe` (a linear probe), `fine-tune`, and `quick` (fine-tuning in few steps). The backbone's lower
// layers are `trained`, `frozen` (faster), or `cached` (frozen and run once for each image, so without augmentation).

/** A linear probe trains for this many steps, unless there is no time to embed the images that they draw. */
const PROBE_STEPS = 400;
const FINE_TUNING_EPOCHS = 10;
const MIN_FINE_TUNING_STEPS = 200;
/** Most of fine-tuning's gain comes from the first images, so the input shrinks only until this many can be trained. */
const WANTED_IMAGES = 640;
/** Below this many epochs, more steps help more than augmentation, so the frozen layers' output is cached. */
const MIN_AUGMENTED_EPOCHS = 4;
/** Fewer epochs do not overfit, so a small validation split would only prefer an earlier step by chance. */
const MIN_EPOCHS_TO_OVERFIT = 4;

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

interface Plan extends Length {
  /** Whether the budget allows enough steps at this input size. */
  readonly fits: boolean;
  readonly affordableEpochs: number;
}

/** Returns the plan of the largest input size that fits. The user's flags override the budget. */
export function chooseLength(situation: Situation, workload: Workload): Length {
  const { pretrained, imageSize, fixed } = situation;
  const shapes = fixed.inputShape === undefined ? inputShapes(pretrained.model, imageSize) : [fixed.inputShape];
  const plans = shapes.map((inputShape) => planAt(situation, workload, inputShape));
  // The sizes go from the largest to the smallest, which is the fallback.
  return plans.find(({ fits }) => fits) ?? (plans.at(-1) as Length);
}

/** A quick run trains all layers only if the time is ample, and gives up augmentation if it is short. */
function planAt(situation: Situation, workload: Workload, inputShape: ModelRecipe['inputShape']): Plan {
  const planWith = (lower: LowerLayers): Plan => planRun(situation, workload, inputShape, lower);
  if (workload.mode !== 'quick') return planWith(workload.mode === 'probe' ? 'cached' : 'trained');
  const unfrozen = planWith('trained');
  const epochsWithAmpleTime = stepsWithAmpleTime(workload) / stepsPerEpochOf(workload);
  if (unfrozen.affordableEpochs >= epochsWithAmpleTime) return unfrozen;
  const frozen = planWith('frozen');
  const epochs = situation.fixed.epochs ?? frozen.affordableEpochs;
  return canCache(situation) && epochs < MIN_AUGMENTED_EPOCHS ? planWith('cached') : frozen;
}

function planRun(
  situation: Situation,
  workload: Workload,
  inputShape: ModelRecipe['inputShape'],
  lower: LowerLayers,
): Plan {
  const time = estimateTime(situation, workload, inputShape, lower);
  const affordableSteps = mostStepsWithin(time, workload);
  const steps = scheduleLength(situation, workload, affordableSteps);
  // --steps may stop the run before its schedule ends.
  const lastStep = Math.min(steps, situation.fixed.steps ?? Infinity);
  const stepsPerEpoch = stepsPerEpochOf(workload);
  const isProbe = workload.mode === 'probe';
  return {
    inputShape,
    steps,
    epochs: Number((steps / stepsPerEpoch).toPrecision(6)),
    freezes: !isProbe && lower !== 'trained',
    caches: !isProbe && lower === 'cached',
    validation: validationSettings(situation, workload, steps, time),
    seconds: time.overheadSeconds + time.secondsFor(lastStep),
    fits: affordableSteps >= requiredSteps(situation, workload, lastStep),
    affordableEpochs: affordableSteps / stepsPerEpoch,
  };
}

/** More steps never take less time, so a binary search finds the most that fit. */
function mostStepsWithin(time: TimeEstimate, workload: Workload): number {
  let [fitting, tooMany] = [0, stepsWithAmpleTime(workload) + 1];
  while (tooMany - fitting > 1) {
    const steps = Math.floor((fitting + tooMany) / 2);
    if (time.secondsFor(steps) > time.availableSeconds) tooMany = steps;
    else fitting = steps;
  }
  return fitting;
}

/** Returns the steps of the learning-rate schedule. --epochs sets them, whereas --steps can only raise them. */
function scheduleLength({ fixed }: Situation, workload: Workload, affordableSteps: number): number {
  if (fixed.epochs !== undefined) return Math.max(1, Math.round(fixed.epochs * stepsPerEpochOf(workload)));
  // The last validation should fall on the last step, so 207 steps with 10 validations become 200.
  const numValidations = defaultNumValidations(workload.mode, affordableSteps);
  const remainder = affordableSteps < numValidations ? 0 : affordableSteps % numValidations;
  return Math.max(1, affordableSteps - remainder, fixed.steps ?? 0);
}

/** Returns the steps that the budget must allow for an input size to fit. */
function requiredSteps(situation: Situation, workload: Workload, lastStep: number): number {
  if (workload.mode === 'probe') return 1;
  const wanted = isLengthFixed(situation) ? lastStep : WANTED_IMAGES / workload.batchSize;
  return Math.min(stepsWithAmpleTime(workload), wanted);
}

function validationSettings(
  situation: Situation,
  workload: Workload,
  steps: number,
  { embedded: numToEmbed }: TimeEstimate,
): Length['validation'] {
  const numValidations = defaultNumValidations(workload.mode, steps);
  const mayStopEarly = !isLengthFixed(situation) && situation.fixed.validateEvery !== 0;
  const maxImages: { train?: number; validation?: number; test?: number } = {};
  if (numToEmbed.train < workload.numImages) maxImages.train = numToEmbed.train;
  if (numToEmbed.validation < workload.numValidationImages) maxImages.validation = numToEmbed.validation;
  if (numToEmbed.test < situation.split.numHeldOut) maxImages.test = numToEmbed.test;
  return {
    // This also spaces the checkpoints. The flags are applied later, so --validate-every replaces it for validation.
    everySteps: Math.max(1, Math.round(steps / numValidations)),
    bestCheckpoint: workload.mode !== 'quick' || steps >= MIN_EPOCHS_TO_OVERFIT * stepsPerEpochOf(workload),
    earlyStop: mayStopEarly ? { patience: numValidations / 2 } : null,
    ...(Object.keys(maxImages).length > 0 && { maxImages }),
  };
}

/** Tells whether the output of the frozen layers can be cached. That needs a ViT or an ONNX graph. */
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

function isLengthFixed({ fixed }: Situation): boolean {
  return fixed.epochs !== undefined || fixed.steps !== undefined;
}
