// However a batch is divided, a step must equal that of the whole batch, as long as batch norm sees the same statistics.
import type { OverrideValue } from '@circlet/recipe';
import { batchOf } from '@circlet/testing/images';
import { expect, it } from 'vitest';
import { cluster, largestDifference } from '../support/cluster.ts';
import { tinyNetwork } from '../support/tiny-network.ts';
import { LOSSES, tinyRecipe } from '../support/tiny-recipe.ts';

const batch = batchOf({ size: 20, numClasses: 3 });
const BOTH = [{ ...LOSSES['class-circle'], weight: 0.5 }, LOSSES['pair-circle']];

async function trained(keys: Record<string, OverrideValue>, numWorkers = 1, numShards = 1, images = batch.images) {
  const recipe = tinyRecipe({
    'batch.global': 20,
    'model.batchNorm': 'frozen',
    'optimizer.learningRate': 1e-3,
    ...keys,
  });
  await using run = cluster({ recipe, numWorkers, numShards });
  // A sum that is not cleared shows in the second step.
  await run.step({ ...batch, images });
  const [pending] = await run.step({ ...batch, images });
  const embeddings = 'data.normalization' in keys ? await run.trainers[0]!.embed(images, 20) : [];
  return { ...pending!, states: await run.snapshots(), embeddings };
}

function expectSameStep(actual: Awaited<ReturnType<typeof trained>>, expected: typeof actual) {
  expect(actual.loss / expected.loss).toBeCloseTo(1, 4);
  expect(actual.gradientNorm / expected.gradientNorm).toBeCloseTo(1, 3);
  for (const key of ['meanPositive', 'meanNegative', 'validAnchors'] as const)
    expect(actual.statistics[key], key).toBeCloseTo(expected.statistics[key], 3);
  for (const state of actual.states) expect(largestDifference(expected.states[0]!, state)).toBeLessThan(1e-3);
}

it.each([
  ['a class-level loss', {}, 5],
  ['both levels, with gradient caching', { losses: BOTH }, 5],
  ['a deterministic run', { deterministic: true, threads: 1, 'batch.microBatchSize': 4 }, 5],
  ['SyncBatchNorm', { 'model.batchNorm': 'synchronised' }, 2],
])('two workers with micro-batches take the step of the whole batch: %s', async (_what, keys, numShards) => {
  expectSameStep(
    await trained(keys, 2, numShards),
    await trained({ ...keys, deterministic: false, 'batch.microBatchSize': null }),
  );
});

it('gives each micro-batch its own dropout mask and statistics, on whichever worker it runs', async () => {
  const stateWith = async (numWorkers: number) => {
    const network = tinyNetwork({ dropoutRate: 0.5 });
    await using run = cluster({
      recipe: tinyRecipe({ 'batch.global': 20, losses: BOTH }),
      network,
      numWorkers,
      numShards: 2,
    });
    await run.step(batch);
    return await run.trainers[0]!.snapshot();
  };
  expect(largestDifference(await stateWith(1), await stateWith(2))).toBeLessThan(1e-3);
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
