// These studies shrink the recipes of the paper's Tables 4 and 5 until a CPU core trains each in minutes.
import { applyOverrides, type Recipe } from '@circlet/recipe';
import { builtIn, type Overrides, type Study, type Variant } from './study.ts';

interface Size {
  readonly epochs: number;
  readonly height?: number;
  readonly width?: number;
}

/** A miniature has too few steps for a frozen start, so it trains such a recipe as reid-strong-baseline does. */
const SHORT_REID: Overrides = {
  'losses.0.labelSmoothing': 0,
  'data.sampler': { P: 16, K: 4, everyImage: true },
  schedule: { kind: 'step', milestones: [0.333, 0.583], warmupEpochs: 10, warmupFrom: 0.01 },
  freezeBackbone: { steps: 0 },
  epochs: 120,
};

/** Keeps a recipe's loss, batches, optimizer and rate. Its warm-up and padding keep their proportions. */
function miniature(name: string, { epochs, height = 64, width = 32 }: Size, network: Overrides): Recipe {
  const shipped = builtIn(name);
  const recipe = shipped.freezeBackbone.steps > 0 ? applyOverrides(shipped, SHORT_REID) : shipped;
  const { model, data, schedule } = recipe;
  const shareOfEpochs = epochs / recipe.epochs;
  return applyOverrides(recipe, {
    epochs,
    'schedule.warmupEpochs': schedule.warmupEpochs * shareOfEpochs,
    'model.inputShape': [height, width, 3],
    // With one micro-batch, plain batch norm has SyncBatchNorm's statistics, and is faster.
    ...(model.batchNorm === 'synchronised' && { 'model.batchNorm': 'per-shard' }),
    'data.augmentation.cropPadding': Math.floor((data.augmentation.cropPadding * width) / model.inputShape[1]),
    ...(model.pooling === 'gem-learned' && { 'model.pooling': 'average' }),
    // The order within one micro-batch does not matter.
    'batch.shuffle': false,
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
    'model.initialWeights': null,
    'model.pretrainedOn': null,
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
const PEOPLE: Size = { epochs: 6 };
const GROCERIES: Size = { epochs: 15, width: 64 };

/** Some methods need longer runs, because their rates are meant for many thousand steps. */
const [MGN_EPOCHS, SLOW_GROCERIES] = [45, { ...GROCERIES, epochs: 60 }];

/** No ImageNet weights fit a narrow network. It is pretrained on people instead, and meets another domain in the groceries. */
function onNarrowResNet(name: string, epochs: number = GROCERIES.epochs): Variant {
  const narrow = (each: string): Recipe =>
    miniature(
      each,
      { epochs, height: 96, width: 32 },
      { 'model.width': 1 / 8, 'model.embeddingDimension': builtIn(each).model.embeddingDimension / 8 },
    );
  return { recipe: narrow(name), pretraining: pretraining('narrow-resnet50', narrow(CIRCLE)), usesGroceries: true };
}

function onNarrowInception(name: string, size: Size = GROCERIES, changes: Overrides = {}): Variant {
  const narrow = { 'model.width': 1 / 4 };
  const onPeople = miniature('paper/table5-cub-circle', PEOPLE, narrow);
  return {
    recipe: miniature(name, size, { ...narrow, ...changes }),
    pretraining: pretraining('narrow-bn-inception', onPeople),
    usesGroceries: true,
  };
}

export const MINIATURES: Readonly<Record<string, Study>> = {
  methods: {
    numIdentities: 200,
    hasControls: true,
    variants: {
      'r50-circle': onResNet18(CIRCLE, PEOPLE),
      'r50-am-softmax': onResNet18('paper/table4-market-r50-am-softmax', PEOPLE),
      'reid-r50': onResNet18('reid-r50', { epochs: 3 }),
      retrieval: { ...onResNet18('retrieval', { ...GROCERIES, epochs: 10 }), usesGroceries: true },
      // Its batches have more classes than the groceries have for training.
      'lifted-structure': onResNet18('paper/table5-cub-lifted-structure', { epochs: 3 }),
      'pcb-softmax': onNarrowResNet('paper/table4-market-pcb-softmax'),
      'mgn-softmax-triplet': onNarrowResNet('paper/table4-market-mgn-softmax-triplet', MGN_EPOCHS),
      'mgn-am-softmax': onNarrowResNet('paper/table4-market-mgn-am-softmax', MGN_EPOCHS),
      'mgn-circle': onNarrowResNet('paper/table4-market-mgn-circle', MGN_EPOCHS),
      'pair-circle': onNarrowInception('paper/table5-cub-circle', SLOW_GROCERIES),
      'multi-similarity': onNarrowInception('paper/table5-cub-multi-similarity'),
      // With its authors' weight and rate, which are meant for runs a hundred times as long, it ends behind its control.
      hdc: onNarrowInception('paper/table5-cub-hdc', GROCERIES, {
        'losses.0.negativeWeight': 1,
        'optimizer.learningRate': 1e-3,
      }),
      'a-bier': onNarrowInception('paper/table5-cub-a-bier', SLOW_GROCERIES),
      abe: onNarrowInception('paper/table5-cub-abe', { ...GROCERIES, epochs: 10 }),
    },
  },
};
