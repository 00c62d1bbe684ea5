import { applyOverrides, type Recipe } from '@circlet/recipe';
import { expect, it } from 'vitest';
import { cameraOrderWarning, withBatchOrder } from '../src/cluster/settings/batch-order.ts';
import { readRecipe } from '../src/cluster/settings/effective-recipe.ts';
import type { SavedRun } from '../src/cluster/settings/resume-changes.ts';

const recipeWith = (overrides: Parameters<typeof applyOverrides>[1]): Recipe =>
  applyOverrides(readRecipe('emoji-quickstart'), overrides);
const CAMERAS = { 'data.sampler.cameras': true, 'batch.spreadClasses': true };

it.each([CAMERAS, { 'data.sampler.everyImage': true }, { 'data.more': [{ source: 'more', weight: 2 }] }])(
  'shuffles the batches of a new run with %o, and keeps the order of a resumed one',
  (overrides) => {
    const recipe = recipeWith(overrides);
    const fresh = withBatchOrder(recipe, null);
    expect(fresh.batch.shuffle).toBe(true);
    expect(withBatchOrder(recipe, fresh).batch).toEqual(fresh.batch);
    expect(withBatchOrder(recipe, recipe).batch).toEqual(recipe.batch);
    expect(withBatchOrder(recipe, recipeWith({})).batch.shuffle).toBe(true);
  },
);

it('leaves batches alone that are already in random order', () => {
  expect(withBatchOrder(recipeWith({}), null).batch.shuffle).toBeUndefined();
});

it.each([
  [{}, 2, true],
  [{}, 1, false],
  [{ 'batch.shuffle': true }, 2, false],
  [{ 'model.batchNorm': 'synchronised' }, 2, false],
  [{ 'model.batchNorm': 'frozen' }, 2, false],
  [{ 'data.sampler.cameras': false }, 2, false],
  [{ 'batch.spreadClasses': false }, 32, false],
  [{ 'batch.spreadClasses': false }, 64, true],
])('with cameras, %o and %i micro-batches, warns of their order: %s', (overrides, numMicroBatches, warns) => {
  expect(cameraOrderWarning(recipeWith({ ...CAMERAS, ...overrides }), numMicroBatches, null) !== null).toBe(warns);
});

it('advises training again if the steps before the resume were sorted by camera', () => {
  const saved = { trainedRecipe: recipeWith(CAMERAS), microBatchSize: 64 } as SavedRun;
  expect(cameraOrderWarning(saved.trainedRecipe, 2, saved)).toMatch(/Train again.*batch\.shuffle=true/);
  expect(cameraOrderWarning(saved.trainedRecipe, 1, saved)).toMatch(/were sorted.*Train again/);
});
