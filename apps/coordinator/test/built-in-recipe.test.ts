import { applyOverrides } from '@circlet/recipe';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { defaultRecipe, withStoredValues } from '../src/cluster/settings/built-in-recipe.ts';
import { overriddenRecipe, readRecipe } from '../src/cluster/settings/effective-recipe.ts';
import { augmentationNote } from '../src/operations/augmentation-note.ts';

const emoji = readRecipe('emoji-quickstart');

it.each([
  [{}, 0.5],
  [{ data: 'emoji' }, 0.5],
  [{ set: ['data.more=[{ source: photos }]'] }, 0.5],
  [{ data: 'photos' }, 0],
  [{ set: ['data.source=photos'] }, 0],
  [{ data: 'emoji', set: ['data.more=[{ source: photos }]'] }, 0],
])('with %o, the default recipe turns a share of %f of the images grey', (flags, grey) => {
  expect(readRecipe(defaultRecipe(flags)).data.augmentation.grey).toBe(grey);
  expect(defaultRecipe(flags, { ...emoji, name: 'mine' })).toBe(emoji.name);
});

/** The values of Table 4's recipes in version 0.5.0. */
const TABLE_4 = {
  losses: [{ kind: 'class-circle', gamma: 128, margin: 0.25 }],
  'data.sampler': { P: 16, K: 4, everyImage: true },
  schedule: { kind: 'step', milestones: [0.333, 0.583], warmupEpochs: 10, warmupFrom: 0.01 },
  freezeBackbone: { steps: 0 },
  epochs: 120,
};

it.each([
  ['market-r18', { 'batch.shardSize': 30 }],
  ['market-r18', {}],
  ['paper/table4-market-r50-circle', { ...TABLE_4, 'model.pooling': null, 'model.initialWeights': null }],
  ['paper/table4-market-r50-am-softmax', { ...TABLE_4, losses: [{ kind: 'am-softmax', scale: 64, margin: 0.35 }] }],
  ['paper/table4-msmt17-mgn-circle', { ...TABLE_4, 'freezeBackbone.steps': 2000 }],
  ['paper/table4-msmt17-mgn-circle', {}],
  ['paper/table5-cars-hdc', { 'losses.0.negativeWeight': 1, 'optimizer.learningRate': 0.001 }],
  ['paper/table5-cub-abe', { 'optimizer.rateFactors': [], 'optimizer.clipNorm': null }],
])('restarts a run of %s that began with %o, and still follows a flag', (name, earlierValues) => {
  const recipe = readRecipe(name);
  const flags = { batchSize: name === 'market-r18' ? 120 : 128, set: ['name=mine'] };
  const stored = overriddenRecipe(applyOverrides(recipe, earlierValues), flags, 'fp32');
  const restarted = (more: object) =>
    overriddenRecipe(recipe, withStoredValues({ ...flags, ...more }, name, stored), 'fp32');
  expect(restarted({})).toEqual(stored);
  expect(restarted({ lr: 0.5 }).optimizer.learningRate).toBe(0.5);
});

it('names every augmentation that is on, and no other', () => {
  const amounts = { rotation: 10, scale: 0.1, flip: 0.5, cropPadding: 2, grey: 0.2, erase: 0.3 };
  const all = { ...amounts, randomResizedCrop: {}, colorJitter: { hue: 0.1 } };
  const noteOf = (augmentation: object) =>
    augmentationNote(applyOverrides(emoji, { 'data.augmentation': { ...augmentation } }));
  const keys = Object.keys({ ...emoji.data.augmentation, ...all }).filter((key) => key !== 'cropFill');
  expect(noteOf(all)).toEqual(naming(...keys));
  expect(noteOf({ grey: 0.2 })).toMatch(/with grey \(20% of the images\)\.$/);
  expect(noteOf({})).toContain('not augmented');
});
