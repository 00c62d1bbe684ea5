// These functions size the run that `circlet train` starts: its batch, length, learning rate and input. A `Situation`
// describes the data, the pretrained model and the hardware, and its `fixed` holds what the user has set with flags.
import { formatScore } from '@circlet/common/format';
import { type DataRecipe, type ValidationRecipe, vitFeatures } from '@circlet/recipe';
import { describeFraming, keepsWholePicture, wholePicture } from '../../cluster/settings/framing.ts';
import { chooseBatch } from './choose-batch.ts';
import { chooseLength, type Length } from './choose-length.ts';
import { chooseRates } from './choose-rates.ts';
import { chooseValidation, countImages } from './choose-split.ts';
import type { Mode, Situation } from './situation.ts';

export interface RunPlan {
  /** The run is a linear probe (`probe`), fine-tuning (`fine-tune`), or fine-tuning in few steps (`quick`). */
  readonly mode: Mode;
  readonly model: Situation['pretrained']['model'];
  /** The training images that are set aside to pick the best model, or null without held-out images or labels. */
  readonly validation: ReturnType<typeof chooseValidation> | null;
  /** A batch has `P` classes with `K` images each. */
  readonly batch: ReturnType<typeof chooseBatch>;
  /** What the time budget allows: the input size, the steps, and whether the lower layers are frozen and cached. */
  readonly length: Length;
}

export function planRun(situation: Situation, mode: Mode): RunPlan {
  const { split, fixed } = situation;
  const validation = split.numHeldOut === 0 || fixed.unlabeled === true ? null : chooseValidation(split);
  const { trainSizes } = validation ?? split;
  const batch = chooseBatch(situation, trainSizes, mode);
  const model = validation === null ? situation.pretrained.model : withWhitening(situation);
  const length = chooseLength(situation, {
    mode,
    numImages: countImages(trainSizes),
    numValidationImages: validation?.numValidationImages ?? 0,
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
export interface DerivedSettings extends ReturnType<typeof chooseRates> {
  readonly framing: ReturnType<typeof chooseFraming>;
  /** The pretrained model's own input size and crop, with which it is also scored as a baseline. */
  readonly pretrainedInput: ReturnType<typeof pretrainedInputIfDifferent>;
}

export function deriveSettings(situation: Situation, plan: RunPlan): DerivedSettings {
  const { mode, model, batch, length } = plan;
  const batchSize = batch.P * batch.K;
  const rates = chooseRates(mode, model, length.freezes, length.steps * batchSize, situation.graph);
  // Adam's best rate grows with the square root of the batch size.
  const learningRate = Number((rates.learningRate * Math.sqrt(batchSize / batch.usualSize)).toPrecision(2));
  const framing = chooseFraming(situation, length);
  const pretrainedInput = pretrainedInputIfDifferent(situation, length, framing.resize);
  return { ...rates, learningRate, framing, pretrainedInput };
}

/** Keeps the whole image, unless the model's own crop has scored better by over the margin of error. */
function chooseFraming(
  { pretrained, imageSize, framings, fixed }: Situation,
  { inputShape }: Length,
): { resize: DataRecipe['resize']; reason: string } {
  const { resize: cropped } = pretrained.data;
  if (fixed.faces === true)
    return { resize: wholePicture(cropped), reason: 'The model sees the main face of each photo, aligned.' };
  const crops = framings !== null && framings.crop - framings.whole > framings.margin;
  const resize = { ...(crops ? cropped : wholePicture(cropped)), ...fixed.framing };
  const seen = `The model sees ${describeFraming(resize, inputShape, imageSize)}.`;
  if (framings === null) return { resize, reason: seen };
  const scores = `${formatScore(framings.whole)} with the whole picture and ${formatScore(framings.crop)} with a crop`;
  const caveat = !crops && framings.crop > framings.whole ? ', which may be chance' : '';
  return { resize, reason: `${seen} On some training images, mAP@R was ${scores}${caveat}.` };
}

/** Returns the pretrained model's own input, for an extra evaluation, unless the run has it or the user set another. */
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
