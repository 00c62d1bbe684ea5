import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { applyOverrides, missingWeights, paperNames, parseRecipe, presetNames, presetText } from '../src/index.ts';

const warningOf = (preset: string, overrides: Parameters<typeof applyOverrides>[1] = {}) =>
  missingWeights(applyOverrides(parseRecipe(presetText(preset)), overrides));

it('warns about missing pretrained weights, and about frozen batch norms without them', () => {
  const row = 'paper/table5-cub-circle';
  expect(warningOf('paper/table4-market-r50-circle', { 'model.initialWeights': null })).toEqual(
    naming('ImageNet', '--pretrained=hf://timm/resnet50.tv_in1k ', 'docs/train/weights-and-export.md'),
  );
  expect(warningOf(row)).toEqual(naming('ImageNet', 'frozen', 'per-shard'));
  const frozen = warningOf('face-r34', { 'model.batchNorm': 'frozen' });
  expect(frozen).toEqual(naming('frozen'));
  expect(frozen).not.toContain('ImageNet');
  expect(warningOf(row, { 'model.initialWeights': 'bn_inception.pth' })).toBeNull();
});

it('names the same weights as the comment of each recipe that needs some', () => {
  for (const name of [...presetNames, ...paperNames()].filter((each) => warningOf(each) !== null)) {
    const [flag = 'a flag'] = /--pretrained=\S+/.exec(warningOf(name) as string) ?? [];
    expect(presetText(name), name).toContain(`${flag}\n`);
  }
});

it('finds weights in each recipe for which the Hub has some', () => {
  const lacking = [...presetNames, ...paperNames()].filter((name) => warningOf(name)?.includes('hf://'));
  expect(lacking).toEqual([]);
});

it('names no published weights for a network that they do not fit', () => {
  expect(warningOf('retrieval', { 'model.width': 0.25, 'model.initialWeights': null })).toContain(
    '--set=model.initialWeights=FILE',
  );
});

it('does not warn if the recipe is meant for random weights', () => {
  expect(warningOf('emoji-quickstart')).toBeNull();
  expect(warningOf('paper/table1-megaface-r100-circle')).toBeNull();
});
