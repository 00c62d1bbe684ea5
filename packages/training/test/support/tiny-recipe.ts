import { applyOverrides, type LossRecipe, type OverrideValue, parseRecipe, type Recipe } from '@circlet/recipe';

/** For tinyNetwork(); its own model, IResNet10 with 8 to 64 channels on 16×16 images, is the smallest of the real ones. */
const TINY = `
name: tiny
model: { backbone: iresnet, depth: 10, width: 0.125, inputShape: [16, 16, 3], embeddingDimension: 8 }
losses: [{ kind: class-circle, gamma: 16, margin: 0.25 }]
batch: { global: 16 }
optimizer: { kind: sgd, learningRate: 0.05, momentum: 0.9, weightDecay: 5.0e-4 }
collective: { bucketMegabytes: 0.002, firstBucketMegabytes: 0.0005 }
epochs: 100
`;

export function tinyRecipe(overrides: Readonly<Record<string, OverrideValue>> = {}): Recipe {
  return applyOverrides(parseRecipe(TINY), overrides);
}

/** Every kind that there is, and what else a kind can be. */
export const LOSSES = {
  'pair-circle': { kind: 'pair-circle', gamma: 16, margin: 0.4 },
  'class-circle': { kind: 'class-circle', gamma: 16, margin: 0.25 },
  softmax: { kind: 'softmax' },
  normface: { kind: 'normface', scale: 16 },
  'am-softmax': { kind: 'am-softmax', scale: 16, margin: 0.2 },
  arcface: { kind: 'arcface', scale: 16, margin: 0.2 },
  triplet: { kind: 'triplet' },
  'triplet, semi-hard': { kind: 'triplet', mining: 'semi-hard' },
  contrastive: { kind: 'contrastive' },
  unified: { kind: 'unified', gamma: 16, margin: 0.2 },
  'n-pair': { kind: 'n-pair' },
  'lifted-structure': { kind: 'lifted-structure' },
  'multi-similarity': { kind: 'multi-similarity' },
  abe: { kind: 'abe', learners: 2 },
  hdc: { kind: 'hdc', hardShares: [1, 0.5] },
  bier: { kind: 'bier', learners: [1, 1] },
  'proxy-nca': { kind: 'proxy-nca' },
  'proxy-anchor': { kind: 'proxy-anchor', alpha: 8 },
  'subcenter-arcface': { kind: 'subcenter-arcface', scale: 16, margin: 0.2, centers: 2 },
} as const satisfies Readonly<Record<LossRecipe['kind'] | 'triplet, semi-hard', object>>;
