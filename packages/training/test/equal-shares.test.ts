import type { Network } from '@circlet/backbone';
import { memoryGroups } from '@circlet/collective';
import { keyedRandom } from '@circlet/data';
import { fp32 } from '@circlet/ops';
import { isPairLevel, type LossRecipe, type OverrideValue } from '@circlet/recipe';
import { tensorflowEngine } from '@circlet/tensorflow';
import { firstInTest } from '@circlet/testing/cases';
import { batchOf } from '@circlet/testing/images';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import { createTrainer, type Trainer, type TrainerState, type TrainingBatch } from '../src/index.ts';
import { microBatchRows } from '../src/plan/micro-batch-plan.ts';
import { largestDifference, testRuntime } from './support/cluster.ts';
import { tinyNetwork, withFeaturesAndPenalty } from './support/tiny-network.ts';
import { LOSSES, tinyRecipe } from './support/tiny-recipe.ts';

const range = (first: number, end: number) => Array.from({ length: end - first }, (_, index) => first + index);

it('gives every image to one micro-batch, and no worker two images more than another', () => {
  expect(microBatchRows(512, 6, 6).map(({ count }) => count)).toEqual([86, 86, 85, 85, 85, 85]);
  for (const global of [64, 90, 127])
    for (const numRanks of range(1, 17))
      for (const each of [1, 2, 3]) {
        const rows = microBatchRows(global, numRanks * each, numRanks).map(({ first, count }) =>
          range(first, first + count),
        );
        expect(rows.flat()).toEqual(range(0, global));
        const shares = range(0, numRanks).map((rank) => rows.slice(rank * each, (rank + 1) * each).flat());
        for (const sizes of [rows, shares].map((parts) => parts.map(({ length }) => length)))
          expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1);
      }
});

const GLOBAL = 32;
const LENGTH = { numClasses: 8, totalSteps: 100, stepsPerEpoch: 10 };
/** The rows of each rank's micro-batches, when three of four workers are left. */
const ONE_PASS = [[range(0, 11)], [range(11, 22)], [range(22, 32)]];
const ACCUMULATED = [
  [range(0, 6), range(6, 11)],
  [range(11, 17), range(17, 22)],
  [range(22, 27), range(27, 32)],
];
const PLANNED = [[range(0, 8), range(8, 16)], [range(16, 24)], [range(24, 32)]];
const DEALS = { 'one pass': ONE_PASS, accumulated: ACCUMULATED, planned: PLANNED };

const network = withFeaturesAndPenalty(tinyNetwork());

/** Lets one worker normalize these groups of the whole batch apart, and give each image one weight in the statistics. */
const normalizedIn = (groups: number[][]): Network => ({
  ...network,
  forward(images_BHWC, context) {
    const sums: Record<string, tf.Tensor1D> = {};
    const results = groups.map((rows) => {
      const add = ({ buffer, value }: { buffer: string; value: tf.Tensor }) => ({
        buffer,
        value: (sums[buffer] = fp32(() => tf.add<tf.Tensor1D>(sums[buffer] ?? 0, tf.mul(value, rows.length / GLOBAL)))),
      });
      return network.forward(tf.gather(images_BHWC, rows), {
        ...context,
        recordStatistics: (mean, variance) => context.recordStatistics?.(add(mean), add(variance)),
      });
    });
    return fp32(() => {
      const order = tf.tensor2d(range(0, GLOBAL).map((row) => groups.flat().map((other) => Number(other === row))));
      const embeddings_BD = tf.matMul<tf.Tensor2D>(order, tf.concat(results.map((result) => result.embeddings_BD)));
      return { embeddings_BD, features_BD: tf.tanh(embeddings_BD), penalty: tf.mean<tf.Scalar>(tf.exp(embeddings_BD)) };
    });
  },
});

function microBatch(step: number, rows: number[], teacherDimension: number): TrainingBatch {
  const { images, labels } = batchOf({ size: GLOBAL, numClasses: 8, seed: step + 1 });
  return {
    images: Buffer.concat(rows.map((row) => images.subarray(row * 192, (row + 1) * 192))),
    labels: Int32Array.from(rows, (row) => labels[row] as number),
    items: Int32Array.from(rows),
    teacher: Float32Array.from(
      rows.flatMap((row) => range(0, teacherDimension).map((at) => Math.sin(row * (at + 1) + 1))),
    ),
  };
}

/** Joins the ranks' rows of a sharded head. */
function joined(states: TrainerState[], { tensors }: TrainerState): TrainerState {
  const whole = [...tensors].map(([name, { shape, values }]) => {
    const parts = states.map((state) => [...(state.tensors.get(name)?.values ?? [])]);
    const isReplicated = parts[0]?.length === values.length;
    if (isReplicated) expect(parts[2], name).toEqual(parts[0]);
    return [name, { shape, values: Float32Array.from(isReplicated ? (parts[0] ?? []) : parts.flat()) }] as const;
  });
  return { ...(states[0] as TrainerState), tensors: new Map(whole) };
}

const MEMORY = { memory: { size: 64, warmupSteps: 0 } };
type Case = [name: string, deal: keyof typeof DEALS, overrides: Record<string, OverrideValue>];

function drawCase([name, loss]: [string, { kind: string }], index: number): Case {
  const random = keyedRandom(Number(process.env['CIRCLET_TEST_SEED'] ?? 1), index);
  const pick = <T>(...values: T[]) => values[random.below(values.length)] as T;
  const isPair = isPairLevel(loss as LossRecipe);
  const other = {
    ...(isPair ? LOSSES.arcface : { ...LOSSES['pair-circle'], ...pick({}, MEMORY) }),
    input: pick('embeddings', 'features'),
  };
  const losses = pick([loss], [loss, other]);
  const dimension = pick(0, 8, 5);
  return [
    name,
    pick<Case[1]>('one pass', 'accumulated', 'planned'),
    {
      losses,
      ...(name === 'n-pair' && { 'data.sampler': { P: 16, K: 2 } }),
      // Proxy-Anchor compares each class with the whole batch.
      'head.sharded': name === 'proxy-anchor' || ((!isPair || losses.length > 1) && pick(false, true)),
      'model.batchNorm': pick('per-shard', 'synchronised'),
      'batch.keepActivations': pick(false, true),
      'batch.shardAnchors': pick(false, true),
      ...(dimension > 0 && { teacher: { model: 'teacher', dimension, weight: 1 } }),
    },
  ];
}

const EVERYTHING = {
  losses: [LOSSES['class-circle'], { ...LOSSES['pair-circle'], ...MEMORY, input: 'features' }],
  'head.sharded': true,
  'model.batchNorm': 'synchronised',
  teacher: { model: 'teacher', dimension: 8, weight: 1 },
};
const CASES: Case[] = [
  ['both Circle losses', 'one pass', { losses: [LOSSES['class-circle'], LOSSES['pair-circle']] }],
  ['everything', 'accumulated', EVERYTHING],
  ['everything', 'planned', EVERYTHING],
  ['SyncBatchNorm', 'planned', { losses: [LOSSES['class-circle']], 'model.batchNorm': 'synchronised' }],
  ['fp16', 'one pass', { ...EVERYTHING, 'model.batchNorm': 'per-shard', precision: 'fp16' }],
  ['fp16', 'accumulated', { precision: 'fp16' }],
  ...Object.entries(LOSSES).map(drawCase),
];

it.each(firstInTest(3, CASES))('trains unequal shares as one worker would: %s, %s, %j', async (_, deal, overrides) => {
  const recipe = tinyRecipe({
    'batch.global': GLOBAL,
    'data.sampler': { P: 8, K: 4 },
    'optimizer.learningRate': 0.002,
    ...overrides,
  });
  const byRank = DEALS[deal];
  const rounds = range(deal === 'one pass' ? -1 : -2, 0).map((index) => byRank.flatMap((own) => own.at(index) ?? []));
  const reference = normalizedIn(recipe.model.batchNorm === 'synchronised' ? rounds : byRank.flat());
  const ordersOfPorts = new Set<unknown>();
  const common = () => {
    const engine = tensorflowEngine(testRuntime());
    const original = engine.compile.bind(engine);
    const compile: typeof engine.compile = (definition) => {
      if (definition.ports && /^(?:gradients|training-embedding|batch-loss)/.test(definition.name))
        ordersOfPorts.add(definition.portsInTraceOrder);
      return original(definition);
    };
    return { engine: { ...engine, compile }, recipe, ...LENGTH };
  };
  const shares = () => ({
    globalBatch: GLOBAL,
    plannedWorkers: 4,
    tooLarge: deal === 'accumulated' ? 11 : 0,
    keepsPlannedSize: deal === 'planned',
  });
  const groups = memoryGroups(3, { generation: 1 });
  const ranks = groups.map((group) => createTrainer({ ...common(), group, network, numMicroBatches: 4, shares }));
  await using alone = createTrainer({ ...common(), group: null, network: reference, numMicroBatches: 1 });
  const step = async (trainer: Trainer, own: number[][]) => {
    const pending = await trainer.gradients(
      own.map((rows) => microBatch(trainer.step, rows, recipe.teacher?.dimension ?? 0)),
    );
    await trainer.apply(pending);
    return pending;
  };
  const tolerance = recipe.precision === 'fp16' ? 2e-2 : 5e-4;
  try {
    expect(new Set(ranks.map(({ planHash }) => planHash)).size).toBe(1);
    // Graphs of unequal depths would deadlock unless they started their collective ops in the order of tracing.
    expect([...ordersOfPorts]).toEqual([true]);
    // The second step reads the memory that the first has filled.
    for (const _step of [0, 1]) {
      const expected = await step(alone, [range(0, GLOBAL)]);
      for (const { loss, gradientNorm } of await Promise.all(
        ranks.map((trainer, rank) => step(trainer, byRank[rank] ?? [])),
      )) {
        expect(Math.abs(loss / expected.loss - 1)).toBeLessThan(tolerance / 10);
        expect(Math.abs(gradientNorm / expected.gradientNorm - 1)).toBeLessThan(tolerance);
      }
    }
    const expected = await alone.snapshot();
    const states = await Promise.all(ranks.map((trainer) => trainer.snapshot()));
    expect(largestDifference(expected, joined(states, expected))).toBeLessThan(tolerance);
  } finally {
    for (const each of [...ranks, ...groups]) await each[Symbol.asyncDispose]();
  }
});

it.each([
  [8, 0.85],
  [16, 0.9],
])('keeps the speed of all but one of %i workers, by the busiest one’s operations', async (plannedWorkers, atLeast) => {
  const recipe = tinyRecipe({ 'batch.global': 512 });
  const shares = () => ({ globalBatch: 512, plannedWorkers, tooLarge: 0 });
  const flopsAt = async (size: number) => {
    const options = {
      engine: tensorflowEngine(testRuntime()),
      recipe,
      network,
      ...LENGTH,
      numMicroBatches: plannedWorkers,
      shares,
    };
    await using trainer = createTrainer({ ...options, group: null, place: { rank: 0, size } });
    return trainer.flopsPerStep ?? NaN;
  };
  expect((await flopsAt(plannedWorkers)) / (await flopsAt(plannedWorkers - 1))).toBeGreaterThan(atLeast);
});

it('starts the collective ops in one order, although the depth of a graph may follow its number of images', async () => {
  // Large convolutions have this property, because they work through a batch in groups.
  const deeperIfOdd: Network = {
    ...network,
    forward(images_BHWC, context) {
      let weight = context.parameters['fc.weight'] as tf.Tensor;
      for (const _ of range(0, 100 * (images_BHWC.shape[0] % 2))) weight = tf.neg(weight);
      return network.forward(images_BHWC, { ...context, parameters: { ...context.parameters, 'fc.weight': weight } });
    },
  };
  const hashOf = async (rank: number) => {
    const options = { engine: tensorflowEngine(testRuntime()), recipe: tinyRecipe({ 'batch.global': 9 }), ...LENGTH };
    await using trainer = createTrainer({
      ...options,
      network: deeperIfOdd,
      numMicroBatches: 2,
      group: null,
      place: { rank, size: 2 },
    });
    return trainer.planHash;
  };
  expect(await hashOf(0)).toBe(await hashOf(1));
});
