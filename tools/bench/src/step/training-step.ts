import type { Group } from '@circlet/collective';
import { applyOverrides, parseRecipe, presetText, type Recipe, withBf16Buckets } from '@circlet/recipe';
import type { MeasuredStep } from '@circlet/prediction';
import type { Engine } from '@circlet/tensorflow';
import { createTrainer, type PendingStep, assignMicroBatches, deferredCommitFlags } from '@circlet/training';
import { isPairLevel, type StepConfiguration } from './configuration.ts';

/**
 * These steps are not timed. The first optimizes the graph and compiles oneDNN's kernels, and the second fills caches.
 */
export const WARM_UP_STEPS = 2;

/** A real training step, ready to be timed. */
export interface TrainingStep extends AsyncDisposable {
  /** Runs the upload, the forward and backward pass, the all-reduce and the optimizer's update. */
  run(): Promise<StepOutcome>;
  /** Returns a hash of the replicated weights. */
  weightsHash(): Promise<string>;
}

export interface StepOutcome extends Pick<PendingStep, 'loss' | 'gradientNorm' | 'seconds'> {
  /** The timings that a step profile needs. */
  readonly measured: MeasuredStep;
}

const VIT = `
name: vit
model: { backbone: vit, inputShape: [224, 224, 3], embeddingDimension: 384 }
losses: [{ kind: pair-circle, gamma: 128, margin: 0.25 }]
data: { sampler: { P: 8, K: 4 }, normalization: { mean: [127.5, 127.5, 127.5], deviation: [127.5, 127.5, 127.5] } }
batch: { global: 32 }
optimizer: { kind: adamw, learningRate: 1.0e-5 }
epochs: 1
`;

/** A batch for a pair-level loss has this many images of each class. */
const IMAGES_PER_CLASS = 4;

/**
 * Builds the step that a worker runs, with the built-in recipes' network and loss and the optimizer of
 * peers/torch_step.py. Images arrive as uint8, as in training, while PyTorch's are float32 already.
 *
 * @param group - The process group for data-parallel training. `configuration.batch` is the batch of each rank.
 */
export function trainingStep(
  engine: Engine,
  configuration: StepConfiguration,
  classes: number,
  group: Group | null = null,
): TrainingStep {
  const { batch } = configuration;
  const { rank, size } = group ?? { rank: 0, size: 1 };
  const written = stepRecipe({ ...configuration, batch: batch * size });
  const recipe = engine.usesGpu === true ? withBf16Buckets(written) : written;
  const numMicroBatches = configuration.shards ?? size;
  const trainer = createTrainer({
    engine,
    group,
    recipe,
    numClasses: classes,
    numMicroBatches,
    totalSteps: 1_000,
    stepsPerEpoch: 1_000,
  });
  const shardSize = (batch * size) / numMicroBatches;
  const shardBytes = shardSize * recipe.model.inputShape.reduce((product, size) => product * size, 1);
  const label = (index: number): number =>
    isPairLevel(configuration) ? Math.floor(index / IMAGES_PER_CLASS) : (index * 7919) % classes;
  const { first = 0, count = 0 } = assignMicroBatches(numMicroBatches, size)[rank] ?? {};
  const shards = Array.from({ length: count }, (_, index) => ({
    images: noise(shardBytes, (first + index) * shardBytes),
    labels: Int32Array.from({ length: shardSize }, (_, sample) => label((first + index) * shardSize + sample)),
    items: Int32Array.from({ length: shardSize }, (_, sample) => (first + index) * shardSize + sample),
  }));
  return {
    async run() {
      const beginMs = performance.now();
      const commitFlags = deferredCommitFlags(size, trainer, () => ({ stop: false, regroup: false, save: false }));
      const pending = await trainer.gradients(shards, undefined, commitFlags, Promise.resolve(shards));
      const appliesMs = performance.now();
      await trainer.apply(pending);
      const { loss, gradientNorm, seconds, exchanges } = pending;
      const gradientSeconds = (appliesMs - beginMs) / 1000;
      const applySeconds = (performance.now() - appliesMs) / 1000;
      return { loss, gradientNorm, seconds, measured: { dataSeconds: 0, gradientSeconds, applySeconds, exchanges } };
    },
    weightsHash: () => trainer.weightsHash(),
    [Symbol.asyncDispose]: () => trainer[Symbol.asyncDispose](),
  };
}

/** Returns pseudo-random pixels from Knuth's multiplicative hash of their indices. */
function noise(length: number, first: number): Uint8Array {
  return Uint8Array.from({ length }, (_, index) => Math.imul(first + index + 1, 0x9e3779b1) >>> 24);
}

/** Returns a configuration's recipe, with the network and loss of the built-in recipes. */
export function stepRecipe(configuration: StepConfiguration): Recipe {
  const { network, batch, precision, batchNorm, keepActivations = false, recompute = [] } = configuration;
  const overrides = {
    'batch.global': batch,
    'batch.keepActivations': keepActivations,
    // The PyTorch program does not clip, and decays every parameter.
    optimizer: {
      kind: 'sgd',
      learningRate: 0.01,
      momentum: 0.9,
      weightDecay: 5e-4,
      decayed: ['weight', 'bias', 'norm-scale', 'norm-offset', 'prelu', 'head'],
      clipNorm: null,
    },
    schedule: { kind: 'constant' },
    precision,
    'model.batchNorm': batchNorm ?? 'per-shard',
    'model.recompute': recompute,
    // PyTorch's hook cannot start sooner.
    ...(configuration.powerSGD === undefined
      ? {}
      : { 'collective.powerSGD': { rank: configuration.powerSGD, startStep: WARM_UP_STEPS } }),
    ...(isPairLevel(configuration)
      ? {
          losses: [{ kind: 'pair-circle', gamma: 128, margin: 0.25, input: 'embeddings' }],
          'data.sampler': { P: batch / IMAGES_PER_CLASS, K: IMAGES_PER_CLASS },
        }
      : {}),
  };
  if (network === 'vit') {
    const optimizer = { kind: 'adamw', learningRate: 1e-5, weightDecay: 0.01, decayed: overrides.optimizer.decayed };
    return applyOverrides(parseRecipe(VIT), { ...overrides, optimizer });
  }
  return network === 'reid50'
    ? applyOverrides(parseRecipe(presetText('reid-r50')), { ...overrides, 'model.pooling': 'average' })
    : applyOverrides(parseRecipe(presetText('face-r100')), { ...overrides, 'model.depth': Number(network.slice(1)) });
}
