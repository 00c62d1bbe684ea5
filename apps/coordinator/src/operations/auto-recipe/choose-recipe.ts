import { counted, duration } from '@circlet/common';
import { formatSpeed } from '@circlet/common/format';
import type { Length } from './choose-length.ts';
import { inputShapes } from './choose-resolution.ts';
import { countImages } from './choose-split.ts';
import { type DerivedSettings, deriveSettings, planRun, type RunPlan } from './run-plan.ts';
import type { Mode, Situation } from './situation.ts';

/** With fewer training images, fine-tuning mostly memorises them. */
const MIN_IMAGES_TO_FINE_TUNE = 500;
/** If the time does not suffice to train this many images, a linear probe with a larger input gains more. */
const MIN_TRAINED_IMAGES = 380;

export interface RecipeChoice {
  /** The keys of a recipe file, without the data's source. */
  readonly recipe: Readonly<Record<string, unknown>>;
  readonly numWorkers: number;
  /** A topic and a sentence for each choice. */
  readonly reasons: readonly (readonly [topic: string, text: string])[];
}

/**
 * Chooses a recipe for fine-tuning a pretrained model on this data and hardware. The function is pure. Its mode is
 * `probe` (a linear probe), `fine-tune`, or `quick` (fine-tuning tuned for few steps). `situation.fixed` holds the
 * values that the user set with flags.
 */
export function chooseRecipe(situation: Situation): RecipeChoice {
  const chosen = chooseMode(situation);
  const plan = planRun(situation, chosen.mode);
  const { fixed } = situation;
  const mayChangeMode = fixed.mode === undefined && fixed.epochs === undefined && fixed.steps === undefined;
  const numTrainedImages = plan.length.steps * plan.batch.P * plan.batch.K;
  if (mayChangeMode && chosen.mode !== 'probe' && numTrainedImages < MIN_TRAINED_IMAGES) {
    return recipeWithReasons(situation, planRun(situation, 'probe'), ', because the time is too short to fine-tune.');
  }
  return recipeWithReasons(situation, plan, chosen.why);
}

/** Chooses the mode before the speed is known. `why` ends the sentence about it, and is just '.' without a reason. */
export function chooseMode({ split, fixed, numGpus }: Pick<Situation, 'split' | 'fixed' | 'numGpus'>): {
  mode: Mode;
  why: string;
} {
  const numImages = countImages(split.trainSizes);
  if (fixed.mode !== undefined) return { mode: fixed.mode, why: '.' };
  if (numImages < MIN_IMAGES_TO_FINE_TUNE) {
    return {
      mode: 'probe',
      why: `, because ${numImages} training images are few. --mode=quick fine-tunes the backbone.`,
    };
  }
  return numGpus > 0
    ? { mode: 'fine-tune', why: `, because there are ${numImages} training images and a GPU.` }
    : { mode: 'quick', why: '.' };
}

/** Turns a plan into a recipe, with a sentence for each choice. */
function recipeWithReasons(situation: Situation, plan: RunPlan, whyMode: string): RecipeChoice {
  const settings = deriveSettings(situation, plan);
  return {
    numWorkers: plan.batch.numWorkers,
    recipe: recipeOf(situation, plan, settings),
    reasons: reasonsOf(situation, plan, settings, whyMode),
  };
}

function recipeOf(
  { split, pretrained, imageSize, fixed, teacher }: Situation,
  { mode, model, validation: validationSplit, batch: { P: classesPerBatch, K: imagesPerClass }, length }: RunPlan,
  { learningRate, rateFactors, framing: { resize }, pretrainedInput }: DerivedSettings,
): RecipeChoice['recipe'] {
  const { steps, epochs, caches: cachesFeatures } = length;
  const isLabeled = fixed.unlabeled !== true;
  const [isProbe, isQuick] = [mode === 'probe', mode === 'quick'];
  const ratio = imageSize.width / imageSize.height;
  // The random crops have the images' aspect ratios, so that they are stretched as evaluation stretches the whole picture.
  const randomResizedCrop = { scale: [0.3, 1], ratio: [(3 / 4) * ratio, (4 / 3) * ratio] };
  const augmentation = fixed.faces === true ? { flip: 0.5 } : { flip: 0.5, randomResizedCrop };
  const loss = isQuick ? { gamma: 32, margin: 0.25 } : { gamma: 80, margin: 0.4 };
  // The rule selects the test images. A validation split has an extended copy of it.
  const test = length.validation.maxImages?.test;
  const holdOutRule = (validationSplit ?? split).rule;
  return {
    name: mode,
    description: `Pretrained ${model.backbone}, ${isProbe ? 'frozen under a linear probe' : 'fine-tuned'}, as circlet train chose it.`,
    // Batches of a few classes would spoil the pretrained statistics.
    model: { ...model, linearProbe: isProbe, batchNorm: 'frozen' },
    losses: isLabeled ? [{ kind: 'pair-circle', ...loss }] : [],
    // Pulling each embedding to the teacher's would first undo what the pretrained model knows.
    ...(teacher !== undefined && { teacher: { model: teacher.model, loss: 'similarity' } }),
    data: {
      ...pretrained.data,
      ...holdOutRule,
      resize,
      sampler: isLabeled ? { P: classesPerBatch, K: imagesPerClass } : 'shuffled',
      augmentation: isProbe || cachesFeatures ? {} : augmentation,
      ...(cachesFeatures && { cacheFeatures: true }),
    },
    batch: { global: classesPerBatch * imagesPerClass },
    optimizer: { kind: 'adamw', learningRate, rateFactors, weightDecay: 0.01 },
    schedule: { kind: 'cosine', warmupSteps: isProbe ? 0 : Math.round(steps / (isQuick ? 10 : 20)) },
    epochs,
    precision: 'auto',
    // The held-out images must not pick the model that they score.
    validation:
      validationSplit?.classEvery === undefined
        ? { classEvery: isLabeled ? 0 : undefined, maxImages: test === undefined ? undefined : { test } }
        : {
            ...length.validation,
            metric: 'mapAtR',
            classEvery: validationSplit.classEvery,
            by: validationSplit.by,
            keepPretrained: true,
            pretrainedInput,
            interpolate: !isProbe,
          },
    checkpoints: { everySteps: isProbe ? steps : length.validation.everySteps, keep: 1 },
  };
}

/** Returns the titles and sentences that `circlet train` prints before it starts. */
function reasonsOf(
  situation: Situation,
  plan: RunPlan,
  settings: DerivedSettings,
  whyMode: string,
): RecipeChoice['reasons'] {
  const { mode, model, validation: validationSplit, batch, length } = plan;
  const { learningRate, framing } = settings;
  const { split, fixed, teacher } = situation;
  const isProbe = mode === 'probe';
  // A run has at least one step, even if the budget has no room for it.
  const isWhiteningOnly =
    isProbe && length.steps === 1 && model.whitening === true && (fixed.epochs ?? fixed.steps) === undefined;
  const reasons: [title: string, text: string][] = [];
  reasons.push(['Split', validationSplit === null ? split.reason : `${split.reason} ${validationSplit.reason}`]);
  const modeReason = isWhiteningOnly
    ? 'The time suffices only to whiten the pretrained embeddings, so training ends after one step.'
    : describeMode(situation, plan, settings) + whyMode;
  reasons.push(['Mode', modeReason]);
  reasons.push(['Resolution', `${describeSize(situation, length)} ${framing.reason}`]);
  if (!isWhiteningOnly) {
    reasons.push(['Batches', batch.reason]);
    if (fixed.unlabeled !== true) {
      reasons.push([
        'Loss',
        'Pair-level Circle loss has no class weights to learn first, so it works with any number of classes.',
      ]);
    }
    if (teacher !== undefined) {
      reasons.push(['Teacher', `The model learns the similarities that ${teacher.model} sees within each batch.`]);
    }
    reasons.push(['Length', `AdamW runs ${describeLength(situation, plan)} at ${learningRate} with cosine decay.`]);
  }
  if (validationSplit?.classEvery !== undefined) reasons.push(['Choice', describeCandidates(plan, settings)]);
  if (situation.budgetSeconds !== Infinity) reasons.push(['Time', describeTime(situation, length)]);
  return reasons;
}

function describeMode({ fixed }: Situation, { mode, length }: RunPlan, { rateFactors }: DerivedSettings): string {
  if (mode === 'probe') return 'A linear layer is trained on the frozen backbone, whose features are computed once';
  const layers = rateFactors.some(({ factor }) => factor === 0) ? 'upper layers are' : 'whole network is';
  if (length.caches) return `The ${layers} fine-tuned, on the output of the lower ones, which is computed once`;
  return `The ${layers} fine-tuned, with random ${fixed.faces === true ? 'flips' : 'crops and flips'}`;
}

function describeCandidates({ mode, model }: RunPlan, { pretrainedInput }: DerivedSettings): string {
  const candidates = ['the pretrained model'];
  if (pretrainedInput !== undefined) candidates.push('the same with its own input');
  candidates.push('the trained one');
  if (mode !== 'probe') candidates.push('the mean of their weights');
  const whitened = model.whitening === true ? ', with and without whitening' : '';
  return `The best of these is kept${whitened}: ${candidates.join(', ')}.`;
}

function describeSize({ pretrained, imageSize, fixed }: Situation, { inputShape: [height, width] }: Length): string {
  const [best] = inputShapes(pretrained.model, imageSize);
  const isShrunk = fixed.inputShape === undefined && best?.slice(0, 2).join() !== [height, width].join();
  if (fixed.faces === true) return `The input has ${height}×${width} pixels${isShrunk ? ', to fit the time' : ''}.`;
  return `Typical images have ${imageSize.height}×${imageSize.width} pixels (height × width) and are resized to ${height}×${width}${isShrunk ? ', to fit the time' : ''}.`;
}

function describeLength({ fixed }: Situation, { length, validation: validationSplit }: RunPlan): string {
  const { steps, epochs, validation } = length;
  const stepsRun = Math.min(steps, fixed.steps ?? steps);
  if (stepsRun === 1) return 'one step';
  const epochsRun = Number(((epochs * stepsRun) / steps).toPrecision(2));
  const stopsEarly = validation.earlyStop !== null && validationSplit?.classEvery !== undefined;
  return `${stopsEarly ? 'up to ' : ''}${counted(stepsRun, 'step')} (${counted(epochsRun, 'epoch')})`;
}

function describeTime({ speed, budgetSeconds }: Situation, { seconds, validation }: Length): string {
  if (speed.isAssumed === true) {
    return `The recipe is sized for ${duration(budgetSeconds)} at the speed of DINOv2-S on a typical CPU. With --minutes, this machine is timed.`;
  }
  const rate = `${formatSpeed(1 / speed.embedSeconds)} images/s at ${speed.inputShape.slice(0, 2).join('×')}`;
  const sampled = validation.maxImages === undefined ? '' : ' It embeds samples of the larger splits.';
  const advice =
    seconds > 1.1 * budgetSeconds
      ? 'That exceeds the budget (--minutes), because your flags or the smallest useful run need more.'
      : 'More --minutes can give a better model.';
  return `This machine embeds ${rate}, so the rest takes about ${duration(10 * Math.ceil(seconds / 10))}.${sampled} ${advice}`;
}
