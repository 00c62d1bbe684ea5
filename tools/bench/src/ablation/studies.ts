import type { OverrideValue } from '@circlet/recipe';

export type Overrides = Readonly<Record<string, OverrideValue>>;

/** Variants of one built-in recipe that train for the same steps on the same images. */
export interface Study {
  readonly recipe: string;
  readonly shared: Overrides;
  readonly variants: Readonly<Record<string, Overrides>>;
  /** Returns the changes that are tried on a variant before it is reported. Every variant gets equally many. */
  readonly trials?: (variant: string) => Readonly<Record<string, Overrides>>;
}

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

export const STUDIES: Readonly<Record<string, Study>> = {
  // The scales and margins are those of the paper's Table 4.
  losses: {
    recipe: 'market-r18',
    // Images of half the height and width allow three times as many epochs.
    shared: { epochs: 5, 'model.inputShape': [64, 32, 3], 'data.augmentation.cropPadding': 2, 'batch.shardSize': 60 },
    trials: (variant) => ({
      'second-setting': SECOND_SETTINGS[variant] as Overrides,
      'double-rate': { 'optimizer.learningRate': 1e-3 },
      'few-identities': { 'data.sampler.P': 6, 'data.sampler.K': 10 },
    }),
    variants: {
      'circle-mean-head': { losses: [CIRCLE], 'head.init': 'mean-embeddings' },
      'circle-random-head': { losses: [CIRCLE], 'head.init': 'random' },
      softmax: { losses: [{ kind: 'softmax', labelSmoothing: 0.1 }], 'head.init': 'mean-embeddings' },
      'am-softmax': { losses: [{ kind: 'am-softmax', scale: 64, margin: 0.35 }], 'head.init': 'mean-embeddings' },
      shipped: {},
    },
  },
  // The face recipes' loss, optimizer, rate and schedule, with a network that a CPU trains in minutes.
  clipping: {
    recipe: 'face-r34',
    shared: {
      'model.depth': 10,
      'model.width': 0.25,
      'model.inputShape': [64, 32, 3],
      'model.embeddingDimension': 128,
      'batch.global': 128,
      epochs: 20,
      'schedule.warmupSteps': 0,
      'model.zeroInitResidual': false,
    },
    variants: {
      'clip-5': { 'optimizer.clipHead': true },
      'clip-backbone': { 'optimizer.clipHead': false },
      'no-clip': { 'optimizer.clipNorm': null },
    },
  },
};
