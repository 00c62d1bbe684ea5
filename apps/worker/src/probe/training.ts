import type { Group } from '@circlet/collective';
import { type ImageBatch, keyedRandom } from '@circlet/data';
import { applyOverrides, type OverrideValue, parseRecipe, type Recipe } from '@circlet/recipe';
import { type Engine, float32BitInProduct, startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import { allReduceCheck, buildNetwork, createTrainer, assignMicroBatches, type Trainer } from '@circlet/training';
import { probeGroup, type Rendezvous } from './group.ts';
import { runtimeInfo, type RuntimeInfo } from './tensorflow.ts';

/** `circlet doctor` runs short trainings with these settings on the GPUs, and on a CPU as the reference. */
export interface TrialSettings {
  /** The global batch has this many micro-batches, one for each GPU. */
  readonly numMicroBatches: number;
  readonly mixedPrecision: 'bf16' | 'fp16' | null;
  /** The reference worker runs the same trials with float32 buckets and without XLA. */
  readonly isReference: boolean;
}

/** What one rank has computed in one short training. Numbers that are not finite arrive at the doctor as null. */
export interface TrialResult {
  readonly name: string;
  readonly precision: Recipe['precision'];
  readonly losses: readonly number[];
  /** How far each of the backbone's trained weights has moved. Only rank 0 reports it. */
  readonly update: readonly number[];
  readonly weightsHash: string;
}

export interface TrainingProbe extends RuntimeInfo {
  readonly trials: readonly TrialResult[];
}

const NUM_STEPS = 3;
const MICRO_BATCH_SIZE = 16;
const IMAGES_PER_CLASS = 4;
const SIDE = 16;

/** This IResNet10 has 8 to 64 channels. It uses the same ops as IResNet100, and its gradients fill several buckets. */
const RECIPE = `
name: doctor
model: { backbone: iresnet, depth: 10, width: 0.125, inputShape: [${SIDE}, ${SIDE}, 3], embeddingDimension: 16 }
losses: [{ kind: class-circle, gamma: 16, margin: 0.25 }]
head: { sharded: false }
batch: { global: ${MICRO_BATCH_SIZE} }
optimizer: { kind: sgd, learningRate: 0.01, momentum: 0.9, weightDecay: 5.0e-4, clipNorm: 5 }
collective: { firstBucketMegabytes: 0.05, bucketMegabytes: 0.1 }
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

/** Returns the recipe overrides of each trial by its name, which lists the kernels and collective ops that it tests. */
function trialsOf({ mixedPrecision, isReference }: TrialSettings): Record<string, Record<string, OverrideValue>> {
  const bf16Buckets = mixedPrecision === 'bf16' && !isReference ? { megabytes: 0.05 } : null;
  return {
    'replicated head, activation checkpointing': { 'model.recompute': [2, 3] },
    'sharded head, pair loss, SyncBatchNorm': {
      'head.sharded': true,
      'model.batchNorm': 'synchronised',
      losses: [
        { kind: 'class-circle', gamma: 16, margin: 0.25 },
        { kind: 'pair-circle', gamma: 16, margin: 0.4 },
      ],
    },
    ...(mixedPrecision === null
      ? {}
      : { 'mixed precision': { precision: mixedPrecision, 'collective.bf16Buckets': bf16Buckets } }),
    'xla: true, sharded head': { xla: !isReference, 'head.sharded': true },
    'ViT with fused GELU, LayerNorm and softmax': { model: VIT, precision: mixedPrecision ?? 'fp32' },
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
  for (const [name, overrides] of Object.entries(trialsOf(settings))) {
    const global = MICRO_BATCH_SIZE * settings.numMicroBatches;
    const recipe = applyOverrides(parseRecipe(RECIPE), { ...overrides, 'batch.global': global });
    trials.push({ name, ...(await train(engine, group, recipe)) });
  }
  // TF32's rounding error is too small to show in the trainings above, so a special matrix product tests for it. Its
  // result is 1 in float32 and 0 in TF32, and is reported as both the loss and the update of one more trial.
  const isFp32 = [
    await float32BitInProduct(engine, /* xla */ false),
    await float32BitInProduct(engine, /* xla */ !settings.isReference),
  ];
  trials.push({
    name: 'matrix products without TF32',
    precision: 'fp32',
    losses: isFp32,
    update: isFp32,
    weightsHash: '',
  });
  await group.barrier({ name: 'end' });
  return { ...runtimeInfo(runtime), trials };
}

async function train(engine: Engine, group: Group, recipe: Recipe): Promise<Omit<TrialResult, 'name'>> {
  const numMicroBatches = recipe.batch.global / MICRO_BATCH_SIZE;
  const numClasses = recipe.batch.global / IMAGES_PER_CLASS;
  const schedule = { totalSteps: 100, stepsPerEpoch: 100 };
  await using trainer = createTrainer({ engine, group, recipe, numClasses, numShards: numMicroBatches, ...schedule });
  const { first = 0, count = 0 } = assignMicroBatches(numMicroBatches, group.size)[group.rank] ?? {};
  const before = await backboneWeights(trainer, recipe);
  const losses: number[] = [];
  for (let step = 0; step < NUM_STEPS; step++) {
    const batches = Array.from({ length: count }, (_, index) => microBatch(step, first + index, numClasses));
    const pending = await trainer.gradients(batches);
    losses.push(pending.loss);
    await trainer.apply(pending);
  }
  const after = group.rank === 0 ? await backboneWeights(trainer, recipe) : [];
  const update = after.map((value, index) => value - (before[index] as number));
  return { precision: recipe.precision, losses, update, weightsHash: await trainer.weightsHash() };
}

/** Running statistics and optimiser state are left out, because they change far more and would hide a wrong update. */
async function backboneWeights(trainer: Trainer, recipe: Recipe): Promise<number[]> {
  const { tensors } = await trainer.snapshot();
  return buildNetwork(recipe.model).parameters.flatMap(({ name }) => [...(tensors.get(name)?.values ?? [])]);
}

/** Returns noisy images whose brightness tells their class. They depend only on the step and the micro-batch's index. */
function microBatch(step: number, index: number, numClasses: number): ImageBatch {
  // The four numbers are hashed into a seed, and the zeros are arbitrary constants.
  const random = keyedRandom(0, 0, step, index);
  const items = Int32Array.from({ length: MICRO_BATCH_SIZE }, (_, sample) => index * MICRO_BATCH_SIZE + sample);
  const labels = items.map((item) => item % numClasses);
  const bytesPerImage = SIDE * SIDE * 3;
  // The shape is [MICRO_BATCH_SIZE, SIDE, SIDE, 3]. The class and the noise each add less than 128 to a pixel.
  const images = Uint8Array.from(
    { length: MICRO_BATCH_SIZE * bytesPerImage },
    (_, at) => 128 * ((labels[Math.floor(at / bytesPerImage)] as number) / numClasses + random.unit()),
  );
  return { images, labels, items };
}
