import { MINIATURES } from './miniatures.ts';
import { builtIn, type Overrides, type Study, variantsOf } from './study.ts';

const CIRCLE = { kind: 'class-circle', gamma: 128, margin: 0.25 };
/** fast-reid's configuration has this scale and margin. */
const MILDER_CIRCLE = { 'losses.0.gamma': 64, 'losses.0.margin': 0.35 };

const SECOND_SETTINGS: Readonly<Record<string, Overrides>> = {
  'circle-mean-head': MILDER_CIRCLE,
  'circle-random-head': MILDER_CIRCLE,
  softmax: { 'losses.0.labelSmoothing': 0.3 },
  'am-softmax': { 'losses.0.scale': 30 },
  shipped: { 'losses.1.weight': 1 },
};

/** Images of half the height and width allow three times as many epochs. */
const SMALL_MARKET = builtIn('market-r18', {
  epochs: 5,
  'model.inputShape': [64, 32, 3],
  'data.augmentation.cropPadding': 2,
  'batch.shardSize': 60,
});

/** This has the face recipes' loss, optimizer, rate and schedule, with a network that a CPU trains in minutes. */
const SMALL_FACE = builtIn('face-r34', {
  'model.depth': 10,
  'model.width': 0.25,
  'model.inputShape': [64, 32, 3],
  'model.embeddingDimension': 128,
  'batch.global': 128,
  epochs: 20,
  'schedule.warmupSteps': 0,
  'model.zeroInitResidual': false,
});

export const STUDIES: Readonly<Record<string, Study>> = {
  // The scales and margins are those of the paper's Table 4.
  losses: {
    numIdentities: 200,
    trials: (variant) => ({
      'second-setting': SECOND_SETTINGS[variant] as Overrides,
      'double-rate': { 'optimizer.learningRate': 1e-3 },
      'few-identities': { 'data.sampler.P': 6, 'data.sampler.K': 10 },
    }),
    variants: variantsOf(SMALL_MARKET, {
      'circle-mean-head': { losses: [CIRCLE], 'head.init': 'mean-embeddings' },
      'circle-random-head': { losses: [CIRCLE], 'head.init': 'random' },
      softmax: { losses: [{ kind: 'softmax', labelSmoothing: 0.1 }], 'head.init': 'mean-embeddings' },
      'am-softmax': { losses: [{ kind: 'am-softmax', scale: 64, margin: 0.35 }], 'head.init': 'mean-embeddings' },
      shipped: {},
    }),
  },
  clipping: {
    numIdentities: 200,
    variants: variantsOf(SMALL_FACE, {
      'clip-5': { 'optimizer.clipHead': true },
      'clip-backbone': { 'optimizer.clipHead': false },
      'no-clip': { 'optimizer.clipNorm': null },
    }),
  },
  ...MINIATURES,
};
