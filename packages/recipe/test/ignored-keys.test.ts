import { expect, it } from 'vitest';
import { applyOverrides, ignoredKeys, paperNames, parseRecipe, presetNames, presetText } from '../src/index.ts';

it('finds no ignored key in a built-in recipe', () => {
  const ignored = [...presetNames, ...paperNames()].flatMap((name) =>
    ignoredKeys(parseRecipe(presetText(name))).map(({ key }) => `${name}: ${key}`),
  );
  expect(ignored).toEqual([]);
});

it.each([
  ['validation.interpolate', true, { 'validation.keepPretrained': true, 'model.initialWeights': 'a.pth' }],
  ['validation.by', 'image', { 'validation.classEvery': 5 }],
  ['validation.sampleSeed', 3, { 'validation.maxImages.test': 100 }],
  ['head.initImages', 2, { 'head.init': 'mean-embeddings' }],
  ['data.cacheFeatures', true, { 'data.augmentation.flip': 0 }],
  ['batch.shuffle', true, { 'data.sampler': { P: 128, K: 4 } }],
  ['batch.spreadClasses', true, { 'data.sampler': { P: 128, K: 4 } }],
  ['schedule.warmupFrom', 0.5, { 'schedule.warmupSteps': 10 }],
] as const)('finds %s ignored until the recipe has what it needs', (key, value, needed) => {
  const recipe = applyOverrides(parseRecipe(presetText('face-r34')), { 'schedule.warmupSteps': 0, [key]: value });
  expect(ignoredKeys(recipe)).toMatchObject([{ key }]);
  expect(ignoredKeys(applyOverrides(recipe, needed))).toEqual([]);
});

it.each([
  ['emoji-quickstart', 'model.embeddingBias'],
  ['face-r100', 'model.zeroInitResidual'],
])('lets a flag choose another backbone for %s, which then ignores %s', (name, key) => {
  const resnet = { 'model.backbone': 'resnet18', 'model.width': 1 };
  expect(ignoredKeys(applyOverrides(parseRecipe(presetText(name)), resnet))).toMatchObject([{ key }]);
});

it('refuses a depth that a flag gives to a backbone without a choice of depths', () => {
  const resnet = { 'model.backbone': 'resnet18', 'model.depth': 10, 'model.width': 1 };
  expect(() => applyOverrides(parseRecipe(presetText('emoji-quickstart')), resnet)).toThrow(
    'resnet18 cannot have depth 10',
  );
});
