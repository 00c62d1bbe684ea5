import { duration } from '@circlet/common';
import { formatScore, formatSpeed } from '@circlet/common/format';
import { type DataRecipe, type ValidationRecipe, vitFeatures } from '@circlet/recipe';
import { describeFraming, keepsWholePicture, wholePicture } from '../settings/framing.ts';
import { chooseBatch } from './choose-batch.ts';
import { chooseLength, type Length } from './choose-length.ts';
import { chooseRates } from './choose-rates.ts';
import { inputShapes } from './choose-resolution.ts';
import { chooseValidation, countImages } from './choose-split.ts';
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
 * Chooses a recipe (training config) for fine-tuning a pretrained model on this data and hardware. The function is
 * pure. Its mode is `probe` (a linear probe), `fine-tune`, or `quick` (fine-tuning tuned for few steps).
 * `situation.fixed` holds the values that the user set with flags.
 */
export function chooseRecipe(situation: Situation): RecipeChoice {
  const chosen = chooseMode(situation);
  const plan = planRun(situation, chosen.mode);
  const { fixed } = situation;
  const mayChangeMode = fixed.mode === undefined && fixed.epochs === undefined && fixed.steps === undefined;
  const numTrainedImages = plan.length.steps * plan.batch.P * plan.batch.K;
  return mayChangeMode && chosen.mode !== 'probe' && numTrainedImages < MIN_TRAINED_IMAGES
    ? recipeWithReasons(situation, planRun(situation, 'probe'), ', because the time is too short to fine-tune.')
    : recipeWithReasons(situation, plan, chosen.why);
}

/** Chooses what is trained, before the speed is known. `why` ends the sentence that describes the mode. */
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

interface RunPlan {
  readonly mode: Mode;
  readonly model: Situation['pretrained']['model'];
  readonly validation: ReturnType<typeof chooseValidation> | null;
  /** A batch has `P` classes with `K` images each. */
  readonly batch: ReturnType<typeof chooseBatch>;
  readonly length: Length;
}

function planRun(situation: Situation, mode: Mode): RunPlan {
  const { split, fixed } = situation;
  const validation = split.numHeldOut === 0 || fixed.unlabeled === true ? null : chooseValidation(split);
  const { trainSizes } = validation ?? split;
  const batch = chooseBatch(situation, trainSizes, mode);
  const model = validation === null ? situation.pretrained.model : withWhitening(situation);
  const length = chooseLength(situation, {
    mode,
    numImages: countImages(trainSizes),
    numSpared: validation?.numSpared ?? 0,
    batchSize: batch.P * batch.K,
    numWorkers: batch.numWorkers,
    dimension: model.embeddingDimension ?? 0,
  });
  return { mode, model: { ...model, inputShape: length.inputShape }, validation, batch, length };
}

/**
 * Adds a layer that whitens the embeddings. Unless its pooling is fixed, a ViT then outputs its middle block's features
 * (texture) beside its class token, because whitening learns how to weigh the two.
 */
function withWhitening({ pretrained: { model }, fixed }: Situation): RunPlan['model'] {
  if (fixed.whitening === false) return model;
  if (model.vit === undefined || fixed.pooling === true) return { ...model, whitening: true };
  const vit = { ...model.vit, pooling: 'class-and-middle' } as const;
  return { ...model, whitening: true, vit, embeddingDimension: vitFeatures({ vit, width: model.width ?? 1 }) };
}

/** The settings that both the recipe and its explanation need. A framing is the whole image or a centre crop. */
interface DerivedSettings extends ReturnType<typeof chooseRates> {
  readonly framing: ReturnType<typeof chooseFraming>;
  readonly pretrainedInput: ReturnType<typeof pretrainedInputIfDifferent>;
}

/** Turns a plan into a recipe, with a sentence for each choice. */
function recipeWithReasons(situation: Situation, plan: RunPlan, whyMode: string): RecipeChoice {
  const { mode, model, batch, length } = plan;
  const batchSize = batch.P * batch.K;
  const rates = chooseRates(mode, model, length.freezes, length.steps * batchSize, situation.graph);
  // Adam's best rate grows with the square root of the batch size.
  const learningRate = Number((rates.learningRate * Math.sqrt(batchSize / batch.usualSize)).toPrecision(2));
  const framing = chooseFraming(situation, length);
  const settings = {
    ...rates,
    learningRate,
    framing,
    pretrainedInput: pretrainedInputIfDifferent(situation, length, framing.resize),
  };
  return {
    numWorkers: batch.numWorkers,
    recipe: recipeOf(situation, plan, settings),
    reasons: reasonsOf(situation, plan, settings, whyMode),
  };
}

function recipeOf(
  { split, pretrained, imageSize, fixed, teacher }: Situation,
  { mode, model, validation, batch: { P, K }, length }: RunPlan,
  { learningRate, rateFactors, framing: { resize }, pretrainedInput }: DerivedSettings,
): RecipeChoice['recipe'] {
  const { steps, epochs, caches } = length;
  const isLabeled = fixed.unlabeled !== true;
  const [isProbe, isQuick] = [mode === 'probe', mode === 'quick'];
  const ratio = imageSize.width / imageSize.height;
  // The random crops have the images' aspect ratios, so that they are stretched as evaluation stretches the whole picture.
  const randomResizedCrop = { scale: [0.3, 1], ratio: [(3 / 4) * ratio, (4 / 3) * ratio] };
  return {
    name: mode,
    description: `Pretrained ${model.backbone}, ${isProbe ? 'frozen under a linear probe' : 'fine-tuned'}, as circlet train chose it.`,
    // Batches of a few classes would spoil the pretrained statistics.
    model: { ...model, linearProbe: isProbe, batchNorm: 'frozen' },
    losses: isLabeled
      ? [{ kind: 'pair-circle', ...(isQuick ? { gamma: 32, margin: 0.25 } : { gamma: 80, margin: 0.4 }) }]
      : [],
    // Pulling each embedding to the teacher's would first undo what the pretrained model knows.
    ...(teacher !== undefined && { teacher: { model: teacher.model, loss: 'similarity' } }),
    data: {
      ...pretrained.data,
      ...(validation ?? split).rule,
      resize,
      sampler: isLabeled ? { P, K } : 'shuffled',
      augmentation: isProbe || caches ? {} : { flip: 0.5, ...(fixed.faces !== true && { randomResizedCrop }) },
      ...(caches && { cacheFeatures: true }),
    },
    batch: { global: P * K },
    optimizer: { kind: 'adamw', learningRate, rateFactors, weightDecay: 0.01 },
    schedule: { kind: 'cosine', warmupSteps: isProbe ? 0 : Math.round(steps / (isQuick ? 10 : 20)) },
    epochs,
    precision: 'auto',
    // Without labels, the held-out images must not pick the model that they score.
    validation: !isLabeled
      ? {}
      : {
          ...length.validation,
          ...(validation === null && { earlyStop: null }),
          metric: 'mapAtR',
          classEvery: validation?.classEvery,
          by: validation?.by,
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
  { mode, model, validation, batch, length }: RunPlan,
  { learningRate, rateFactors, framing, pretrainedInput }: DerivedSettings,
  whyMode: string,
): RecipeChoice['reasons'] {
  const { split, fixed, teacher } = situation;
  const isProbe = mode === 'probe';
  // A run has at least one step, even if the budget has no room for it.
  const isWhiteningOnly =
    isProbe && length.steps === 1 && model.whitening === true && (fixed.epochs ?? fixed.steps) === undefined;
  const reasons: [title: string, text: string][] = [];
  reasons.push(['Split', validation === null ? split.reason : `${split.reason} ${validation.reason}`]);
  if (isWhiteningOnly) {
    reasons.push([
      'Mode',
      'The time suffices only to whiten the pretrained embeddings, so training ends after one step.',
    ]);
  } else if (isProbe) {
    reasons.push([
      'Mode',
      `A linear layer is trained on the frozen backbone, whose features are computed once${whyMode}`,
    ]);
  } else {
    const layers = rateFactors.some(({ factor }) => factor === 0) ? 'upper layers are' : 'whole network is';
    const augmented = `with random ${fixed.faces === true ? '' : 'crops and '}flips`;
    const input = length.caches ? 'on the output of the lower ones, which is computed once' : augmented;
    reasons.push(['Mode', `The ${layers} fine-tuned, ${input}${whyMode}`]);
  }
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
    reasons.push(['Length', `AdamW runs ${describeLength(situation, length)} at ${learningRate} with cosine decay.`]);
  }
  if (validation !== null) {
    const candidates = [
      'the pretrained model',
      ...(pretrainedInput === undefined ? [] : ['the same with its own input']),
      'the trained one',
      ...(isProbe ? [] : ['the mean of their weights']),
    ];
    const whitened = model.whitening === true ? ', with and without whitening' : '';
    reasons.push(['Choice', `The best of these is kept${whitened}: ${candidates.join(', ')}.`]);
  }
  if (situation.budgetSeconds !== Infinity) reasons.push(['Time', describeTime(situation, length)]);
  return reasons;
}

/** Keeps the whole image, unless the model's own crop has scored better (`framings`) by over the margin of error. */
function chooseFraming(
  { pretrained, imageSize, framings, fixed }: Situation,
  { inputShape }: Length,
): { resize: DataRecipe['resize']; reason: string } {
  const { resize: cropped } = pretrained.data;
  if (fixed.faces === true)
    return { resize: wholePicture(cropped), reason: 'The model sees the main face of each photo, aligned.' };
  const crops = framings !== null && framings.crop - framings.whole > framings.margin;
  const resize = { ...(crops ? cropped : wholePicture(cropped)), ...fixed.framing };
  const compared =
    framings === null
      ? ''
      : ` On some training images, mAP@R was ${formatScore(framings.whole)} with the whole picture and ${formatScore(framings.crop)} with a crop${!crops && framings.crop > framings.whole ? ', which may be chance' : ''}.`;
  return { resize, reason: `The model sees ${describeFraming(resize, inputShape, imageSize)}.${compared}` };
}

/** Returns the pretrained model's own input, unless the run has the same or the user has set another. */
function pretrainedInputIfDifferent(
  { pretrained, fixed }: Situation,
  { inputShape }: Length,
  resize: DataRecipe['resize'],
): ValidationRecipe['pretrainedInput'] {
  const { model, data } = pretrained;
  const isSameSize = inputShape.join() === model.inputShape.join();
  if (fixed.framing !== undefined || (fixed.inputShape !== undefined && !isSameSize)) return undefined;
  if (isSameSize && keepsWholePicture(resize) === keepsWholePicture(data.resize)) return undefined;
  return { inputShape: model.inputShape, fit: data.resize.fit, cropFraction: data.resize.cropFraction };
}

function describeSize({ pretrained, imageSize, fixed }: Situation, { inputShape: [height, width] }: Length): string {
  const [best] = inputShapes(pretrained.model, imageSize);
  const isShrunk = fixed.inputShape === undefined && best?.slice(0, 2).join() !== [height, width].join();
  if (fixed.faces === true) return `The input has ${height}×${width} pixels${isShrunk ? ', to fit the time' : ''}.`;
  return `Typical images have ${imageSize.height}×${imageSize.width} pixels (height × width) and are resized to ${height}×${width}${isShrunk ? ', to fit the time' : ''}.`;
}

function describeLength({ split, fixed }: Situation, { steps, epochs, validation }: Length): string {
  const stepsRun = Math.min(steps, fixed.steps ?? steps);
  if (stepsRun === 1) return 'one step';
  const epochsRun = Number(((epochs * stepsRun) / steps).toPrecision(2));
  const stopsEarly = validation.earlyStop !== null && split.numHeldOut > 0 && fixed.unlabeled !== true;
  return `${stopsEarly ? 'up to ' : ''}${stepsRun} steps (${epochsRun} epoch${epochsRun === 1 ? '' : 's'})`;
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
