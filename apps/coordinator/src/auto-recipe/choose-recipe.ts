import type { OptimizerRecipe } from '@circlet/recipe';
import { chooseBatch } from './choose-batch.ts';
import { chooseLength } from './choose-length.ts';
import { vitDepth } from './choose-resolution.ts';
import { chooseValidation, countImages } from './choose-split.ts';
import type { Mode, Situation } from './situation.ts';

/** With fewer training images, fine-tuning a whole network mostly memorises them. */
const MIN_IMAGES_TO_FINE_TUNE = 500;

export interface RecipeChoice {
  /** The keys of a recipe file, without the data's source. */
  readonly recipe: Readonly<Record<string, unknown>>;
  readonly numWorkers: number;
  /** A topic and a sentence for each choice. */
  readonly reasons: readonly (readonly [topic: string, text: string])[];
}

/**
 * Chooses a recipe (training config) for fine-tuning a pretrained model on this data and hardware. The function is
 * pure. Its mode is `probe` (a linear probe), `fine-tune`, or `quick` (fine-tuning within a CPU's time budget).
 */
export function chooseRecipe(situation: Situation): RecipeChoice {
  const { split, pretrained, numGpus, numCores } = situation;
  const { mode, reason: whyMode } = chooseMode(situation, countImages(split.trainSizes));
  const [isProbe, isQuick] = [mode === 'probe', mode === 'quick'];
  // A quick run does not validate, because one validation would cost as much as many of its steps.
  const validation = isQuick || split.numHeldOut === 0 ? null : chooseValidation(split);
  const { trainSizes } = validation ?? split;
  const { P, K, numWorkers, reason: whyBatch } = chooseBatch(situation, trainSizes, mode);
  const { steps, epochs, everySteps, resolution, minutes } = chooseLength(situation, {
    mode,
    numImages: countImages(trainSizes),
    batchSize: P * K,
    numSpared: validation?.numSpared ?? 0,
  });
  const model = { ...pretrained.model, inputShape: resolution.inputShape };
  const rates = chooseRates(mode, model);
  const layerDecayNote = rates.rateFactors.length === 0 ? '' : ', lower in early layers,';
  const checkpointNote =
    split.numHeldOut === 0
      ? ''
      : ` The ${validation === null ? 'last' : 'best'} checkpoint is kept, or the pretrained model if it is better.`;
  return {
    numWorkers,
    recipe: {
      name: mode,
      description: `Pretrained ${model.backbone}, ${isProbe ? 'frozen under a linear probe' : 'fine-tuned'}, as circlet train chose it.`,
      // Batches of a few classes would spoil the pretrained statistics.
      model: { ...model, linearProbe: isProbe, batchNorm: 'frozen' },
      losses: [{ kind: 'pair-circle', ...(isQuick ? { gamma: 32, margin: 0.25 } : { gamma: 80, margin: 0.4 }) }],
      data: {
        ...pretrained.data,
        ...(validation ?? split).rule,
        resize: resolution.resize,
        sampler: { P, K },
        augmentation: isProbe ? {} : { flip: 0.5, randomResizedCrop: resolution.crop },
      },
      batch: { global: P * K },
      optimizer: { kind: 'adamw', ...rates, weightDecay: 0.01 },
      schedule: { kind: 'cosine', warmupSteps: isProbe ? 0 : Math.round(steps / (isQuick ? 10 : 20)) },
      epochs,
      precision: 'auto',
      validation: {
        everySteps,
        metric: 'mapAtR',
        classEvery: validation?.classEvery,
        by: validation?.by,
        keepPretrained: true,
      },
      checkpoints: { everySteps: isProbe ? steps : everySteps || Math.ceil(steps / 4), keep: 1 },
    },
    reasons: [
      ['Split', validation === null ? split.reason : `${split.reason} ${validation.reason}`],
      ['Mode', whyMode],
      ['Resolution', resolution.reason],
      ['Batches', whyBatch],
      ['Loss', 'Pair-level Circle loss has no class weights to learn first, so it works with any number of classes.'],
      [
        'Length',
        `AdamW runs ${steps} steps (${Number(epochs.toPrecision(2))} epochs) at ${rates.learningRate}${layerDecayNote} with cosine decay.${checkpointNote}`,
      ],
      ...(numGpus > 0 ? [] : [['Time', `On ${numCores} CPU cores this takes roughly ${minutes} minutes.`] as const]),
    ],
  };
}

function chooseMode({ fixed, numGpus }: Situation, numImages: number): { mode: Mode; reason: string } {
  const fineTuning = 'The whole network is fine-tuned, with random crops and flips';
  const descriptions = {
    probe: 'A linear layer is trained on the frozen backbone, whose features are computed once',
    quick: `${fineTuning}, for as long as a CPU's time allows`,
    'fine-tune': fineTuning,
  };
  const chosen = (mode: Mode, why: string) => ({ mode, reason: descriptions[mode] + why });
  if (fixed.mode !== undefined) return chosen(fixed.mode, '.');
  if (numImages < MIN_IMAGES_TO_FINE_TUNE) {
    return chosen('probe', `, because ${numImages} training images are few. --mode=quick trains the whole network.`);
  }
  return numGpus > 0
    ? chosen('fine-tune', `, because there are ${numImages} training images and a GPU.`)
    : chosen('quick', ', because there is no GPU. --mode=fine-tune trains longer and on larger images.');
}

/** The learning rate falls by this factor from each of a ViT's 12 blocks to the one before. */
const LAYER_DECAY = 0.85;

/** Chooses AdamW's rates. A quick run needs a high one, so a ViT's early layers are protected by layer-wise decay. */
function chooseRates(
  mode: Mode,
  { backbone, vit }: Situation['pretrained']['model'],
): Pick<OptimizerRecipe, 'learningRate' | 'rateFactors'> {
  if (mode === 'probe') return { learningRate: 5e-4, rateFactors: [] };
  if (backbone !== 'vit') return { learningRate: 1e-4, rateFactors: [] };
  if (mode === 'fine-tune') return { learningRate: 1e-5, rateFactors: [] };
  const depth = vitDepth(vit);
  const factorOf = (block: number): number => Number((LAYER_DECAY ** ((12 * (depth - 1 - block)) / depth)).toFixed(2));
  const registers = (vit?.registers ?? 0) > 0 ? ['register_tokens'] : [];
  const embeddings = ['patch_embed', 'cls_token', 'pos_embed', ...registers];
  return {
    learningRate: 5e-5,
    rateFactors: [
      ...embeddings.map((layer) => ({ layer, factor: factorOf(-1) })),
      ...Array.from({ length: depth }, (_, block) => ({ layer: `blocks.${block}`, factor: factorOf(block) })),
    ],
  };
}
