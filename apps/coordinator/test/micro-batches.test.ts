import { applyOverrides } from '@circlet/recipe';
import { failure, usageError } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { withWorkForAll } from '../src/cluster/settings/built-in-recipe.ts';
import { readRecipe, writtenRecipe } from '../src/cluster/settings/effective-recipe.ts';
import { microBatchesFor, workerLimits } from '../src/cluster/settings/micro-batches.ts';

const quickstart = readRecipe('emoji-quickstart');
const batchOf = (global: number) => ({ 'batch.global': global, 'data.sampler': 'shuffled' });

it.each([1, 2, 3, 5, 60])('gives each of %i workers one micro-batch', (workers) => {
  expect(microBatchesFor(quickstart, workers)).toBe(workers);
});

it.each([
  [1, {}, 30],
  [2, {}, 30],
  [3, {}, null],
  [3, { batchSize: 90 }, 30],
  [3, { set: ['batch.microBatchSize=20'] }, 20],
])('gives market-r18 on %i workers with %j a micro-batch size of %s', (workers, flags, size) => {
  expect(writtenRecipe('market-r18', withWorkForAll(flags, 'market-r18', workers)).batch.shardSize).toBe(size);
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
