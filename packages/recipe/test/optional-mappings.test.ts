import { failure } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { applyOverrides, formatRecipe, type OverrideValue, parseRecipe, presetText } from '../src/index.ts';

const recipe = parseRecipe(presetText('emoji-quickstart'));

it('stores no optional key that the recipe does not use', () => {
  expect(formatRecipe(recipe)).not.toMatch(/cropFraction|randomResizedCrop|colorJitter|init:|initImages|everyImage/);
});

it('creates an optional mapping, with its defaults, when one of its keys is set', () => {
  const { data } = applyOverrides(recipe, { 'data.augmentation.randomResizedCrop.scale': '[0.3,1]' });
  expect(data.augmentation.randomResizedCrop).toEqual({ scale: [0.3, 1], ratio: [3 / 4, 4 / 3] });
});

it.each<[string, OverrideValue]>([
  ['data.augmentation.randomResizedCrop.scale', [1, 0.3]],
  ['data.augmentation.colorJitter.hue', 0.6],
  ['data.augmentation.colourJitter.hue', 0.1],
  ['data.resize.cropFraction', 1.14],
  ['head.init', 'mean-embeddings'],
])('refuses %s = %j', (key, value) => {
  expect(() => applyOverrides(recipe, { [key]: value })).toThrow(failure('CIRCLET_RECIPE_INVALID', key));
});
