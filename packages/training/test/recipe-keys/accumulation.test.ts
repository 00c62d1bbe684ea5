// However a batch is divided, a step must equal that of the whole batch, as long as batch norm sees the same statistics.
import type { OverrideValue } from '@circlet/recipe';
import { firstInTest } from '@circlet/testing/cases';
import { batchOf, shardsOf } from '@circlet/testing/images';
import { expect, it } from 'vitest';
import { planTraining } from '../../src/plan/training-plan.ts';
import { cluster, largestDifference } from '../support/cluster.ts';
import { tinyNetwork, withFeaturesAndPenalty } from '../support/tiny-network.ts';
import { LOSSES, tinyRecipe } from '../support/tiny-recipe.ts';

const batch = batchOf({ size: 20, numClasses: 3 });
const BOTH = [{ ...LOSSES['class-circle'], weight: 0.5, input: 'features' }, LOSSES['pair-circle']];

async function trained(
  keys: Record<string, OverrideValue>,
  numWorkers = 1,
  numMicroBatches = 1,
  images = batch.images,
) {
  const recipe = tinyRecipe({
    'batch.global': 20,
    'model.batchNorm': 'frozen',
    'optimizer.learningRate': 1e-3,
    ...keys,
  });
  await using run = cluster({ recipe, network: withFeaturesAndPenalty(tinyNetwork()), numWorkers, numMicroBatches });
  // A sum that is not cleared shows in the second step.
  await run.step({ ...batch, images });
  const [pending] = await run.step({ ...batch, images });
  const embeddings = 'data.normalization' in keys ? await run.trainers[0]!.embed(images, 20) : [];
  return { ...pending!, states: await run.snapshots(), embeddings };
}

function expectSameStep(actual: Awaited<ReturnType<typeof trained>>, expected: typeof actual) {
  expect(actual.loss / expected.loss).toBeCloseTo(1, 4);
  expect(actual.gradientNorm / expected.gradientNorm).toBeCloseTo(1, 3);
  expect(actual.meanBatchCosine).toBeCloseTo(expected.meanBatchCosine!, 3);
  for (const key of ['meanPositive', 'meanNegative', 'validAnchors'] as const)
    expect(actual.statistics[key], key).toBeCloseTo(expected.statistics[key], 3);
  for (const { step, tensors } of actual.states) {
    const replicated = new Map([...tensors].filter(([, { part }]) => part === undefined));
    expect(largestDifference({ step, tensors: replicated }, expected.states[0]!)).toBeLessThan(1e-3);
  }
}

const [CLASS_LEVEL, BOTH_LEVELS] = [{}, { losses: BOTH }];
const wholeBatch = new Map<object, ReturnType<typeof trained>>();

// `equal-shares.test.ts` has the features of the last two rows too.
it.each(
  firstInTest(4, [
    ['a class-level loss', CLASS_LEVEL, {}, 5],
    ['a deterministic run', CLASS_LEVEL, { deterministic: true, threads: 1, 'batch.microBatchSize': 4 }, 5],
    ['kept activations', BOTH_LEVELS, { 'batch.keepActivations': true }, 4],
    ['SyncBatchNorm', { 'model.batchNorm': 'synchronised' }, {}, 4],
    ['gradient caching and an uneven deal', BOTH_LEVELS, {}, 5],
    ['gradient caching and a sharded head', BOTH_LEVELS, { 'head.sharded': true }, 4],
  ]),
)(
  'two workers with micro-batches take the step of the whole batch: %s',
  async (_what, keys, division, numMicroBatches) => {
    if (!wholeBatch.has(keys)) wholeBatch.set(keys, trained(keys));
    const expected = await wholeBatch.get(keys)!;
    const actual = await trained({ ...keys, ...division }, 2, numMicroBatches);
    expectSameStep(actual, expected);
    const lanes = actual.exchanges.map(({ lane }) => lane);
    expect(lanes).toContain('bulk');
    if ('head.sharded' in division) expect(lanes).toContain('urgent');
  },
);

it('gives each micro-batch its own dropout mask and statistics, on whichever worker it runs', async () => {
  const stateWith = async (numWorkers: number, keepActivations = false) => {
    const network = tinyNetwork({ dropoutRate: 0.5 });
    await using run = cluster({
      recipe: tinyRecipe({ 'batch.global': 20, losses: BOTH, 'batch.keepActivations': keepActivations }),
      network,
      numWorkers,
      numMicroBatches: 2,
    });
    // With one mask for both micro-batches, their order would not matter.
    const halves = shardsOf(batch, 2).reverse();
    const swapped = await run.gradients({
      ...batch,
      images: Buffer.concat(halves.map(({ images }) => images)),
      labels: Int32Array.from(halves.flatMap(({ labels }) => [...labels])),
    });
    run.trainers.forEach((trainer, rank) => trainer.discard(swapped[rank]!));
    expect((await run.step(batch))[0]!.loss).not.toBeCloseTo(swapped[0]!.loss, 2);
    return await run.trainers[0]!.snapshot();
  };
  const expected = await stateWith(2);
  expect(largestDifference(await stateWith(1), expected)).toBeLessThan(1e-3);
  expect(largestDifference(await stateWith(1, true), expected)).toBeLessThan(1e-3);
});

it.each([
  [{}, { accumulationSteps: 3, passesInGraph: 1, samplesInGraph: 4, gathering: 'cached' }],
  [
    { 'batch.keepActivations': true },
    { accumulationSteps: 1, passesInGraph: 3, samplesInGraph: 12, gathering: 'direct' },
  ],
  [
    { 'model.batchNorm': 'synchronised' },
    { accumulationSteps: 1, passesInGraph: 1, samplesInGraph: 12, gathering: 'direct' },
  ],
])("with %j, holds as many of a rank's three micro-batches in memory as it says", (keys, expected) => {
  const recipe = tinyRecipe({ 'batch.global': 24, losses: BOTH, ...keys });
  const options = { engine: {}, recipe, network: tinyNetwork(), numClasses: 4, numMicroBatches: 6 };
  expect(planTraining(options as never, { rank: 1, size: 2 })).toMatchObject(expected);
});

it.each([
  [3, {}, 'cached'],
  [2, {}, 'direct'],
  [2, { deterministic: true, threads: 1, 'batch.microBatchSize': 12 }, 'cached'],
  [4, { deterministic: true, threads: 1, 'batch.microBatchSize': 6, 'batch.keepActivations': true }, 'cached'],
])('with %i micro-batches and %j, the pair loss of both ranks is %s', (numMicroBatches, keys, gathering) => {
  const recipe = tinyRecipe({ 'batch.global': 24, losses: BOTH, ...keys });
  const options = { engine: {}, recipe, numClasses: 4, numMicroBatches };
  for (const rank of [0, 1]) expect(planTraining(options as never, { rank, size: 2 }).gathering).toBe(gathering);
});

it('normalizes pixels by every key, in training and in evaluation', async () => {
  const small = batch.images.map((value) => value >> 2);
  const [mean, scale] = [
    [10, 30, 50],
    [1, 2, 3],
  ];
  const encoded = small.map((_, i) => small[i + 2 - 2 * (i % 3)]! * scale[i % 3]! + mean[i % 3]!);
  const actual = await trained({ 'data.normalization': { mean, deviation: [32, 64, 96], bgr: true } }, 1, 1, encoded);
  const expected = await trained({ 'data.normalization': { mean: [0], deviation: [32] } }, 1, 1, small);
  expectSameStep(actual, expected);
  expected.embeddings.forEach((value, i) => expect(actual.embeddings[i]).toBeCloseTo(value, 4));
});
