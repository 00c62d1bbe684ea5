import type { Group } from '@circlet/collective';
import { numElements } from '@circlet/common';
import { type ImageBatch, keyedRandom } from '@circlet/data';
import type { StepSketch, TensorSketch } from '@circlet/protocol/internal';
import { applyOverrides, type OverrideValue, parseRecipe, type Recipe } from '@circlet/recipe';
import { type Engine, float32BitInProduct, startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import {
  allReduceCheck,
  assignMicroBatches,
  createTrainer,
  frozenEmbedder,
  readWeightsOf,
  type Trainer,
} from '@circlet/training';
import { probeGroup, type Rendezvous } from './group.ts';
import { sketchTensor, stepSketcher } from './sketch-step.ts';
import { runtimeInfo, type RuntimeInfo } from './tensorflow.ts';
import { debiasStatistics, prepareTinyNetwork } from './test-weights.ts';

type Overrides = Readonly<Record<string, OverrideValue>>;

/** `circlet doctor` runs short trainings with these settings on the GPUs, and on a CPU as the reference. */
export interface TrialSettings {
  readonly numGpus: number;
  readonly mixedPrecision: 'bf16' | 'fp16' | null;
  /** The reference worker runs the same trials in fp32, with float32 buckets, and without XLA or activation checkpointing. */
  readonly isReference: boolean;
  readonly seed: number;
  /** These replace values of each trial's recipe, to see whether that avoids a fault. */
  readonly overrides?: Overrides;
  /** The names of the trials to run. Default: all. */
  readonly only?: readonly string[];
}

/** What one rank has computed in one short training. Numbers that are not finite arrive at the doctor as null. */
export interface TrialResult {
  readonly name: string;
  readonly precision: Recipe['precision'];
  /** The limits of the errors depend on the backbone. */
  readonly backbone?: string;
  readonly losses: readonly number[];
  readonly steps: readonly StepSketch[];
  readonly weightsHash: string;
}

export interface TrainingProbe extends RuntimeInfo {
  readonly trials: readonly TrialResult[];
}

/** The second step reads the weights and the optimizer state that the first has written. */
const NUM_STEPS = 2;
const IMAGES_PER_GPU = 16;
const IMAGES_PER_CLASS = 4;
/** The class weights have enough values for a bf16 bucket, and their odd number makes that bucket need padding. */
const NUM_CLASSES = 257;
const SIDE = 16;
/** The images are embedded in several batches, of which the last needs padding. */
const EMBEDDING_BATCH = 6;

/**
 * This IResNet10 has 8 to 64 channels. It uses the same ops as IResNet100, and its gradients fill several buckets.
 * Its weight decay is large enough to show in an update, and its learning rate changes between the steps.
 */
const RECIPE = `
name: doctor
model: { backbone: iresnet, depth: 10, width: 0.125, inputShape: [${SIDE}, ${SIDE}, 3], embeddingDimension: 17 }
losses: [{ kind: class-circle, gamma: 16, margin: 0.25 }]
head: { sharded: false }
batch: { global: ${IMAGES_PER_GPU} }
optimizer: { kind: sgd, learningRate: 0.002, momentum: 0.9, weightDecay: 0.02, clipNorm: 5 }
collective: { firstBucketMegabytes: 0.05, bucketMegabytes: 0.1 }
schedule: { kind: constant, warmupSteps: 1, warmupFrom: 0.5 }
precision: fp32
epochs: 1
`;

/** This ViT has 24 features and 17 tokens. Stage 1 (3 of its 12 blocks) uses activation checkpointing. */
const VIT = {
  backbone: 'vit',
  inputShape: [SIDE, SIDE, 3],
  width: 0.125,
  recompute: [1],
  vit: { size: 'tiny', patchSize: 4, pretrainedImageSize: SIDE },
};

/** The last layer of this ResNet18 has over a million weights, so a GPU does not store it in a flat vector with the others. */
const RESNET = {
  backbone: 'resnet18',
  inputShape: [SIDE, SIDE, 3],
  width: 0.125,
  lastStride: 1,
  batchNorm: 'frozen',
  embeddingDimension: 16_400,
};

/** With these short memories, both moments and their bias corrections matter in the second step. So does this large epsilon. */
const ADAM = { learningRate: 2e-4, beta1: 0.6, beta2: 0.7, epsilon: 1e-3, clipNorm: 5 };

/** Some trials freeze middle blocks, as fine-tuning does. That saves time, and the other blocks have the same ops. */
const FROZEN_STAGES = ['layer2', 'layer3'].map((layer) => ({ layer, factor: 0 }));
const VIT_RATE_FACTORS = [
  { layer: 'blocks.3', factor: 0.3 },
  ...[1, 2, 4, 5, 6, 7, 8, 9, 10].map((block) => ({ layer: `blocks.${block}`, factor: 0 })),
];

const BOTH_LOSSES = [
  { kind: 'class-circle', gamma: 16, margin: 0.25 },
  { kind: 'pair-circle', gamma: 16, margin: 0.4 },
];

const WITHOUT_OPTIMIZATIONS = { precision: 'fp32', xla: false, 'collective.bf16Buckets': null, 'model.recompute': [] };

const TF32_TRIAL = 'matrix products without TF32';

/**
 * Returns the recipe overrides of each trial by its name. Each backbone runs as it does by default. The other trials use fp32,
 * because rounding to 16 bits would hide a small fault.
 */
function trialsOf({ mixedPrecision }: TrialSettings): Record<string, Overrides> {
  const buckets = { 'collective.bf16Buckets': mixedPrecision === 'bf16' ? { megabytes: 0.05 } : null };
  const vit = {
    model: VIT,
    precision: mixedPrecision ?? 'fp32',
    optimizer: { ...ADAM, kind: 'adamw', weightDecay: 1, rateFactors: VIT_RATE_FACTORS },
  };
  return {
    'replicated head, activation checkpointing': {
      ...buckets,
      'model.recompute': [2, 3],
      // With two micro-batches on each GPU, a pair loss needs gradient caching, whose two passes must share a dropout mask.
      losses: BOTH_LOSSES,
      'batch.shardSize': IMAGES_PER_GPU / 2,
      'model.dropout': 0.2,
      'optimizer.nesterov': true,
      // The class weights are small, so only a strong decay shows in their update.
      'optimizer.weightDecay': 0.5,
      'optimizer.headDecayFloor': 0.005,
      movingAverage: { decay: 0.5 },
    },
    'sharded head, pair loss, SyncBatchNorm': {
      ...buckets,
      // Deterministic runs take this path, and so do the fallback from XLA and the reference of `doctor --recipe`.
      xla: false,
      'head.sharded': true,
      'model.batchNorm': 'synchronised',
      losses: BOTH_LOSSES,
      optimizer: { ...ADAM, kind: 'adam', weightDecay: 0.02 },
    },
    ...(mixedPrecision === null ? {} : { 'mixed precision': { ...buckets, precision: mixedPrecision } }),
    // With one micro-batch on each GPU, the head's collective ops lie between the compiled segments.
    'xla: true, sharded head': {
      xla: true,
      'head.sharded': true,
      'model.dropout': 0.2,
      'optimizer.rateFactors': FROZEN_STAGES,
      // A kernel could mistake the height for the width, or assume that they are even.
      'model.inputShape': [21, 17, 3],
    },
    'ViT with fused GELU, LayerNorm and softmax': vit,
    'ViT without XLA': { ...vit, xla: false },
    'ResNet with pooling and frozen batch norm': {
      model: RESNET,
      'batch.shardSize': IMAGES_PER_GPU / 2,
      precision: mixedPrecision ?? 'fp32',
      losses: [{ kind: 'pair-circle', gamma: 16, margin: 0.4 }],
      // Its last layer's weights are small, so a larger step would amplify the rounding errors.
      optimizer: {
        ...ADAM,
        kind: 'adam',
        learningRate: 2e-5,
        weightDecay: 0.02,
        clipHead: false,
        rateFactors: FROZEN_STAGES,
      },
    },
  };
}

/**
 * Trains a tiny network on seeded images with the other test processes, through the real trainer and process group.
 *
 * @throws AllReduceCheckError, and whatever keeps TensorFlow from starting or from running a step
 */
export async function probeTraining(settings: TrialSettings, rendezvous: Rendezvous): Promise<TrainingProbe> {
  const runtime = startRuntime({ intraOpThreads: 1 });
  await using engine = tensorflowEngine(runtime);
  await using group = await probeGroup(rendezvous);
  using check = allReduceCheck(engine);
  await check.run(group);
  const trials: TrialResult[] = [];
  const { numGpus, seed, isReference, only } = settings;
  const replaced: Overrides = isReference ? WITHOUT_OPTIMIZATIONS : (settings.overrides ?? {});
  for (const [name, overrides] of Object.entries(trialsOf(settings))) {
    if (only?.includes(name) === false) continue;
    const recipe = applyOverrides(parseRecipe(RECIPE), {
      seed,
      'batch.global': IMAGES_PER_GPU * numGpus,
      ...overrides,
    });
    trials.push({ name, ...(await train(engine, group, applyOverrides(recipe, replaced))) });
  }
  if (only?.includes(TF32_TRIAL) !== false) {
    // TF32's rounding error is too small to show in the trainings above, so a special matrix product tests for it. Its
    // result is 1 in float32 and 0 in TF32, and is reported as the loss of one more trial.
    const losses = [
      await float32BitInProduct(engine, /* xla */ false),
      await float32BitInProduct(engine, /* xla */ replaced['xla'] !== false),
    ];
    trials.push({ name: TF32_TRIAL, precision: 'fp32', losses, steps: [], weightsHash: '' });
  }
  await group.barrier({ name: 'end' });
  return { ...runtimeInfo(runtime), trials };
}

async function train(engine: Engine, group: Group, recipe: Recipe): Promise<Omit<TrialResult, 'name'>> {
  const numMicroBatches = recipe.batch.global / (recipe.batch.shardSize ?? IMAGES_PER_GPU);
  const schedule = { totalSteps: 100, stepsPerEpoch: 100 };
  await using trainer = createTrainer({ engine, group, recipe, numClasses: NUM_CLASSES, numMicroBatches, ...schedule });
  const { backbone } = recipe.model;
  await prepareTinyNetwork(trainer, recipe);
  const { first = 0, count = 0 } = assignMicroBatches(numMicroBatches, group.size)[group.rank] ?? {};
  const batches = Array.from({ length: NUM_STEPS }, (_, step) =>
    Array.from({ length: count }, (_, index) => microBatch(recipe, step, first + index)),
  );
  const sketcher = stepSketcher(trainer, recipe, /* measuresSensitivity */ false);
  const losses: number[] = [];
  const steps: StepSketch[] = [];
  for (const [step, own] of batches.entries()) {
    // As in a run, the next images are copied to the device during this step.
    const next = batches[step + 1];
    const pending = await sketcher.gradients(own, undefined, undefined, next && Promise.resolve(next));
    losses.push(pending.loss);
    const sketch = await sketcher.apply(pending);
    const embeddings = await sketchEmbeddings(engine, trainer, recipe);
    steps.push({ ...sketch, tensors: [...sketch.tensors, ...embeddings] });
  }
  return { precision: recipe.precision, backbone, losses, steps, weightsHash: await trainer.weightsHash() };
}

/**
 * Embeds new images in one of two ways, because each costs two more graphs. A validation follows every step, since it must see the
 * new weights. A saved model embeds after the last step.
 */
async function sketchEmbeddings(engine: Engine, trainer: Trainer, recipe: Recipe): Promise<TensorSketch[]> {
  const validates = recipe.movingAverage !== null;
  const firstStep = validates ? 1 : NUM_STEPS;
  if (trainer.step < firstStep) return [];
  if (trainer.step === firstStep && recipe.model.batchNorm !== 'frozen') await debiasStatistics(trainer, recipe);
  const { images, labels } = microBatch(recipe, NUM_STEPS, 0);
  if (validates)
    return [
      await sketchTensor('embeddings', 'validation', await trainer.embed(images, labels.length, EMBEDDING_BATCH)),
    ];
  using model = await frozenEmbedder(engine, recipe, await readWeightsOf(trainer, 'backbone'), recipe.name);
  // A single image has a graph of its own kind.
  const batchSize = recipe.model.batchNorm === 'synchronised' ? 1 : EMBEDDING_BATCH;
  return [await sketchTensor('embeddings', 'a saved model', await model.embed(images, labels.length, batchSize))];
}

/** Returns noisy images whose brightness tells their class. They depend only on the seed, the step and the micro-batch's index. */
function microBatch({ seed, batch, model }: Recipe, step: number, index: number): ImageBatch {
  const random = keyedRandom(seed, step, index);
  const size = batch.shardSize ?? IMAGES_PER_GPU;
  const classesInBatch = batch.global / IMAGES_PER_CLASS;
  const items = Int32Array.from({ length: size }, (_, sample) => index * size + sample);
  // The labels are spread over all classes, so that each shard of the head gets some.
  const labels = items.map((item) => ((item % classesInBatch) * NUM_CLASSES) / classesInBatch);
  const bytesPerImage = numElements(model.inputShape);
  // The shape is [size, H, W, 3]. The class and the noise each add less than 128 to a pixel.
  const images = Uint8Array.from(
    { length: size * bytesPerImage },
    (_, at) => 128 * ((labels[Math.floor(at / bytesPerImage)] as number) / NUM_CLASSES + random.unit()),
  );
  return { images, labels, items };
}
