// These studies shrink the recipes of the paper's Tables 4 and 5 until a CPU core trains each in minutes.
import { applyOverrides, type Recipe } from '@circlet/recipe';
import { builtIn, type Overrides, type Study, type Variant } from './study.ts';

const MARKET_IDENTITIES = 751;
const WIDTH = 32;

interface Size {
  readonly numIdentities: number;
  readonly epochs: number;
  readonly height?: number;
}

/** Keeps a recipe's loss, batches, optimizer and rate. Its warm-up, frozen steps and padding keep their proportions. */
function miniature(name: string, { numIdentities, epochs, height = 64 }: Size, network: Overrides): Recipe {
  const recipe = builtIn(name);
  const { model, data, schedule, freezeBackbone } = recipe;
  const shareOfEpochs = epochs / recipe.epochs;
  return applyOverrides(recipe, {
    epochs,
    'schedule.warmupEpochs': schedule.warmupEpochs * shareOfEpochs,
    'freezeBackbone.steps': Math.round((freezeBackbone.steps * shareOfEpochs * numIdentities) / MARKET_IDENTITIES),
    'model.inputShape': [height, WIDTH, 3],
    // With one micro-batch, plain batch norm has SyncBatchNorm's statistics, and is faster.
    ...(model.batchNorm === 'synchronised' && { 'model.batchNorm': 'per-shard' }),
    'data.augmentation.cropPadding': Math.floor((data.augmentation.cropPadding * WIDTH) / model.inputShape[1]),
    // Market-1501's images are half as wide as they are high.
    ...(data.augmentation.randomResizedCrop && { 'data.augmentation.randomResizedCrop.ratio': [3 / 8, 2 / 3] }),
    checkpoints: { everySteps: 1e6, everyMinutes: 0 },
    ...network,
  });
}

/** Replaces ResNet50 by torchvision's ResNet18, which has a quarter of its features. */
function onResNet18(name: string, size: Size, changes: Overrides = {}): Variant {
  const network = {
    'model.backbone': 'resnet18',
    'model.depth': 18,
    'model.lastStride': 2,
    'model.embeddingDimension': Math.max(64, builtIn(name).model.embeddingDimension / 4),
    'model.initialWeights': 'hf://timm/resnet18.tv_in1k',
  };
  return { recipe: miniature(name, size, { ...network, ...changes }) };
}

/** Returns a recipe that stands in for ImageNet's training: softmax from random weights, with the preprocessing of `like`. */
function pretraining(name: string, like: Recipe): Recipe {
  return applyOverrides(like, {
    name,
    'model.batchNorm': 'per-shard',
    'model.pretrainedOn': null,
    'freezeBackbone.steps': 0,
    losses: [{ kind: 'softmax', labelSmoothing: 0.1 }],
    'data.sampler': 'shuffled',
    'data.augmentation': { flip: 0.5 },
    'batch.global': 32,
    optimizer: { kind: 'adam', learningRate: 2e-3 },
    schedule: { kind: 'cosine', warmupEpochs: 0.5 },
    epochs: 6,
  });
}

const CIRCLE = 'paper/table4-market-r50-circle';
const METHOD_SIZE: Size = { numIdentities: 200, epochs: 6 };
const SHORT: Size = { ...METHOD_SIZE, epochs: 3 };

function onNarrowResNet(name: string): Variant {
  const narrow = (each: string): Recipe =>
    miniature(
      each,
      { ...METHOD_SIZE, height: 96 },
      { 'model.width': 1 / 8, 'model.embeddingDimension': builtIn(each).model.embeddingDimension / 8 },
    );
  return { recipe: narrow(name), pretraining: pretraining('narrow-resnet50', narrow(CIRCLE)) };
}

function onNarrowInception(name: string): Variant {
  const narrow = (each: string): Recipe => miniature(each, METHOD_SIZE, { 'model.width': 1 / 4 });
  return { recipe: narrow(name), pretraining: pretraining('narrow-bn-inception', narrow('paper/table5-cub-circle')) };
}

function withBatches(P: number, K: number, epochs: number): Variant {
  return onResNet18(CIRCLE, { numIdentities: 100, epochs }, { 'data.sampler.P': P, 'data.sampler.K': K });
}

export const MINIATURES: Readonly<Record<string, Study>> = {
  batches: {
    numIdentities: 100,
    isTuning: true,
    variants: {
      '4x16': withBatches(4, 16, 8),
      '16x4': withBatches(16, 4, 8),
      '4x16-long': withBatches(4, 16, 40),
      '16x4-long': withBatches(16, 4, 40),
    },
  },
  methods: {
    numIdentities: METHOD_SIZE.numIdentities,
    hasControls: true,
    variants: {
      'r50-circle': onResNet18(CIRCLE, METHOD_SIZE),
      'r50-am-softmax': onResNet18('paper/table4-market-r50-am-softmax', METHOD_SIZE),
      'reid-r50': onResNet18('reid-r50', SHORT),
      retrieval: onResNet18('retrieval', SHORT),
      'lifted-structure': onResNet18('paper/table5-cub-lifted-structure', SHORT),
      'pcb-softmax': onNarrowResNet('paper/table4-market-pcb-softmax'),
      'mgn-softmax-triplet': onNarrowResNet('paper/table4-market-mgn-softmax-triplet'),
      'mgn-am-softmax': onNarrowResNet('paper/table4-market-mgn-am-softmax'),
      'mgn-circle': onNarrowResNet('paper/table4-market-mgn-circle'),
      'pair-circle': onNarrowInception('paper/table5-cub-circle'),
      'multi-similarity': onNarrowInception('paper/table5-cub-multi-similarity'),
      hdc: onNarrowInception('paper/table5-cub-hdc'),
      'a-bier': onNarrowInception('paper/table5-cub-a-bier'),
      abe: onNarrowInception('paper/table5-cub-abe'),
    },
  },
};
