import { applyOverrides } from '@circlet/recipe';
import { failure, usageError } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { readRecipe } from '../src/cluster/settings/effective-recipe.ts';
import { microBatchesFor, workerLimits } from '../src/cluster/settings/micro-batches.ts';
import { assertBatchNormHasImages, batchNormWarning } from '../src/operations/batch-advice.ts';

const quickstart = readRecipe('emoji-quickstart');
const batchOf = (global: number) => ({ 'batch.global': global, 'data.sampler': 'shuffled' });

it.each([1, 2, 3, 5, 60])('gives each of %i workers one micro-batch', (workers) => {
  expect(microBatchesFor(quickstart, workers)).toBe(workers);
});

it('gives any number of workers equal shares of market-r18, by its file alone', () => {
  expect(microBatchesFor(readRecipe('market-r18'), 3)).toBe(3);
});

it.each([
  ['emoji-quickstart', {}, true],
  ['emoji-quickstart', { 'model.backbone': 'mobilefacenet', 'model.width': 0.5 }, true],
  ['market-r18', {}, true],
  ['market-r18', { 'model.embeddingDimension': 64 }, false],
  ['market-r18', { 'model.batchNorm': 'synchronised' }, false],
])('refuses a share of one image only where batch norm fails on it: %s, %j', async (name, overrides, fails) => {
  const recipe = applyOverrides(readRecipe(name), { ...batchOf(5), ...overrides });
  const check = (count: number) =>
    assertBatchNormHasImages(recipe, { numWorkers: count, numMicroBatches: count }).catch((error: unknown) => error);
  expect(await check(3)).toEqual(fails ? usageError('--batch-size=6', '--workers=2') : undefined);
  expect(await check(2)).toBeUndefined();
});

it('warns of a micro-batch of one image', async () => {
  const recipe = applyOverrides(quickstart, batchOf(5));
  expect(await batchNormWarning(recipe, { numWorkers: 5, numMicroBatches: 5 })).toContain('--workers=2');
});

it('refuses more workers than samples', () => {
  expect(() => microBatchesFor(quickstart, 129)).toThrow(failure('CIRCLET_RECIPE_BATCH', 'batch.global', 129, 128));
});

it.each([
  ['as they were', 1, 64, {}, 2],
  ['as they were, even if they are dealt unevenly', 3, 32, {}, 4],
  ['as they were, if their sizes differ', 3, 128 / 6, { 'batch.keepActivations': false }, 6],
  ['into fewer, for half the batch', 1, 64, batchOf(64), 1],
  ['into more, for twice the batch', 2, 64, batchOf(256), 4],
  ['into equal ones of the nearest size, if they are computed at once', 1, 64, batchOf(129), 3],
  ['into equal shares, if their size cannot stay', 3, 32, batchOf(124), 3],
  ['as the recipe says', 1, 64, { 'batch.shardSize': 32 }, 4],
])('cuts the micro-batches of a resumed run %s', (_how, workers, size, changes, expected) => {
  expect(microBatchesFor(applyOverrides(quickstart, changes), workers, size)).toBe(expected);
});

it('refuses more workers than the recipe has micro-batches', () => {
  expect(() => microBatchesFor(applyOverrides(quickstart, { 'batch.shardSize': 64 }), 3, 4)).toThrow(
    usageError('--workers', 'batch.microBatchSize', 2, 64, 3),
  );
});

it.each([
  [{}, 2, 8, 64],
  [{}, 12, 12, 64],
  [{ 'batch.shardSize': 64 }, 2, 2, 2],
])('lets a run with %j and %i workers grow to %i, or to %i on request', (changes, workers, byDefault, atMost) => {
  expect(workerLimits(applyOverrides(quickstart, changes), workers, workers)).toEqual({ byDefault, atMost });
});
