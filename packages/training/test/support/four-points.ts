import type { Network } from '@circlet/backbone';
import { memoryGroups } from '@circlet/collective';
import type { OverrideValue } from '@circlet/recipe';
import { tensorflowEngine } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { planTraining, type TrainingPlan } from '../../src/plan/training-plan.ts';
import { Prefetcher } from '../../src/step/batch-feed.ts';
import { gradientName } from '../../src/step/gradient-programs.ts';
import { gradientStep } from '../../src/step/gradient-step.ts';
import { programStore } from '../../src/step/program-store.ts';
import { stepPrograms } from '../../src/step/step-programs.ts';
import { testRuntime } from './cluster.ts';
import { tinyRecipe } from './tiny-recipe.ts';

/** A batch of four samples with the labels 0, 0, 1, 1, whose embeddings are `points`. */
interface FourPoints {
  readonly points: Float32Array;
  readonly recipe: Record<string, OverrideValue>;
  readonly teacher?: Float32Array;
}

/** One-hot images pick rows of a table: the gradient of the table is the gradient of the embeddings. */
const table: Network = {
  name: 'table',
  inputShape: [1, 4, 1],
  embeddingDimension: 2,
  parameters: [
    { name: 'points', shape: [4, 2], role: 'weight', trainable: true, initializer: { kind: 'constant', value: 0 } },
  ],
  buffers: [],
  folded: [], // never evaluated
  forward(images_BHWC, { parameters }) {
    const rows_B4: tf.Tensor2D = tf.reshape(images_BHWC, [images_BHWC.shape[0], 4]);
    const embeddings_BD: tf.Tensor2D = tf.matMul(rows_B4, parameters['points'] as tf.Tensor2D);
    return { embeddings_BD, features_BD: embeddings_BD };
  },
};

function planOf(
  numMicroBatches: number,
  group: ReturnType<typeof memoryGroups>[number] | null,
  { points, recipe: overrides }: FourPoints,
): TrainingPlan {
  const recipe = tinyRecipe({
    ...overrides,
    'model.embeddingDimension': 2,
    'data.normalization': { mean: [0], deviation: [255] },
    batch: { global: 4 },
  });
  const engine = undefined as never;
  const plan = planTraining({ engine, recipe, numClasses: 2, numMicroBatches, totalSteps: 1, stepsPerEpoch: 1 }, group);
  const parameters = [{ name: 'points', shape: [4, 2], group: 'weight' as const, trainable: true }];
  const initialValues = () => new Map([['points', points]]);
  return {
    ...plan,
    model: {
      network: table,
      parameters,
      stem: null,
      buffers: [],
      frozenBuffers: new Set<string>(),
      lossBuffers: [],
      initialValues,
    },
  };
}

function shardOf(shard: number, size: number, { teacher }: FourPoints) {
  const images = new Uint8Array(size * 4);
  const samples = Array.from({ length: size }, (_, i) => shard * size + i);
  samples.forEach((sample, i) => (images[i * 4 + sample] = 255));
  return {
    images,
    labels: Int32Array.from(samples, (sample) => Math.floor(sample / 2)),
    items: Int32Array.from(samples),
    ...(teacher && {
      teacher: teacher.slice((shard * size * teacher.length) / 4, ((shard + 1) * size * teacher.length) / 4),
    }),
  };
}

export async function lossAndGradient(batch: FourPoints, numMicroBatches: number, numRanks: number) {
  const groups = numRanks === 1 ? [null] : memoryGroups(numRanks, { generation: 1 });
  const results = await Promise.all(
    groups.map(async (group) => {
      const engine = tensorflowEngine(testRuntime());
      const plan = planOf(numMicroBatches, group, batch);
      const variable = engine.createVariable('points', { shape: [4, 2], dtype: 'float32' }, batch.points);
      using store = programStore();
      const programs = stepPrograms(engine, plan, { parameters: { points: variable }, memory: {} });
      const step = gradientStep(store, plan, programs, { group, devices: null });
      const shards = Array.from({ length: plan.localMicroBatches.count }, (_, i) =>
        shardOf(plan.localMicroBatches.first + i, 4 / numMicroBatches, batch),
      );
      const options = { step: 0, lossScale: 1, compressionInputs: {}, prefetcher: new Prefetcher(engine) };
      const { tensors, loss, statistics } = await step.run(shards, options);
      const gradient = await tensors[gradientName('points')]?.read();
      Object.values(tensors).forEach((tensor) => tensor[Symbol.dispose]());
      variable[Symbol.dispose]();
      return { pairLevel: plan.gathering, loss, gradient: [...(gradient ?? [])], validAnchors: statistics[3] };
    }),
  );
  for (const group of groups) await group?.[Symbol.asyncDispose]();
  return results;
}
