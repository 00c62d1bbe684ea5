import type { OverrideValue } from '@circlet/recipe';

type Overrides = Readonly<Record<string, OverrideValue>>;

/** Variants of one built-in recipe that train for the same steps on the same images. */
export interface Study {
  readonly recipe: string;
  readonly shared: Overrides;
  readonly variants: Readonly<Record<string, Overrides>>;
}

const CIRCLE = { kind: 'class-circle', gamma: 128, margin: 0.25 };

export const STUDIES: Readonly<Record<string, Study>> = {
  // The scales and margins are those of the paper's Table 4.
  losses: {
    recipe: 'market-r18',
    // The batch is one worker's share, so that a run this short has twice the steps.
    shared: { epochs: 3, 'batch.global': 30, 'data.sampler.P': 10 },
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
    },
    variants: {
      'clip-5': { 'optimizer.clipHead': true },
      'clip-backbone': { 'optimizer.clipHead': false },
      'no-clip': { 'optimizer.clipNorm': null },
    },
  },
};
