import { expect, it } from 'vitest';
import { naming } from '../../../vitest.matchers.ts';
import { applyOverrides, missingWeights, parseRecipe, presetText } from '../src/index.ts';

const warningOf = (preset: string, overrides: Parameters<typeof applyOverrides>[1] = {}) =>
  missingWeights(applyOverrides(parseRecipe(presetText(preset)), overrides));

it('warns about missing pretrained weights, and about frozen batch norms without them', () => {
  const row = 'paper/table5-cub-circle';
  expect(warningOf('paper/table4-market-r50-circle')).toEqual(
    naming('ImageNet', '--set=model.initialWeights=FILE', 'docs/train/weights-and-export.md'),
  );
  expect(warningOf(row)).toEqual(naming('ImageNet', 'frozen', 'per-shard'));
  const frozen = warningOf('face-r34', { 'model.batchNorm': 'frozen' });
  expect(frozen).toEqual(naming('frozen'));
  expect(frozen).not.toContain('ImageNet');
  expect(warningOf(row, { 'model.initialWeights': 'bn_inception.pth' })).toBeNull();
});

it('does not warn if the recipe is meant for random weights', () => {
  expect(warningOf('emoji-quickstart')).toBeNull();
  expect(warningOf('paper/table1-megaface-r100-circle')).toBeNull();
});
