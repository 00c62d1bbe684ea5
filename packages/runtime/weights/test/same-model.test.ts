import { expect, it } from 'vitest';
import { codeBaseOf, droppedTensors, inventedTensors, type WeightsFile } from '../src/index.ts';
import type { MatchedWeights } from '../src/match-weights.ts';

type Shapes = Readonly<Record<string, readonly number[]>>;

function fileOf(shapes: Shapes, metadata = {}): WeightsFile {
  const tensors = Object.entries(shapes).map(
    ([name, shape]) => [name, { shape, values: Float32Array.of(0.5, 0.5, 0.25) }] as const,
  );
  return { path: 'file', format: 'safetensors', tensors: new Map(tensors), metadata, graph: null };
}

it.each<[string, Shapes, string | undefined]>([
  ['fast-reid', { 'backbone.conv1.weight': [], 'heads.bottleneck.0.weight': [] }, 'fast-reid'],
  ['any module named backbone', { 'backbone.conv1.weight': [], 'heads.0.weight': [] }, undefined],
  ['reid-strong-baseline', { 'base.conv1.weight': [], 'bottleneck.weight': [] }, 'reid-strong-baseline'],
  [
    "torchvision's ResNet as a base",
    { 'base.conv1.weight': [], 'base.fc.weight': [9], 'bottleneck.weight': [] },
    undefined,
  ],
  [
    'a base with a plain classifier',
    { 'base.conv1.weight': [], 'classifier.weight': [], 'classifier.bias': [] },
    undefined,
  ],
  ['torchreid', { 'conv1.weight': [], 'classifier.bias': [] }, 'torchreid'],
  ['a classifier of ImageNet', { 'fc.weight': [1000, 8] }, "ImageNet's ResNets"],
  ['one that was kept beside a BNNeck', { 'fc.weight': [1000, 8], 'bottleneck.running_mean': [] }, undefined],
])('tells the code base of %s', (_what, shapes, name) => {
  expect(codeBaseOf(fileOf(shapes), 'resnet50')?.name).toBe(name);
  expect(codeBaseOf(fileOf(shapes, { 'circlet.model.stemPool': 'padded' }), 'resnet50')).toBeNull();
});

it('takes the normalization that a file stores', () => {
  expect(codeBaseOf(fileOf({ pixel_mean: [3], pixel_std: [3] }), 'iresnet')?.fixed).toEqual({
    'data.normalization.mean': [127.5, 127.5, 63.75],
    'data.normalization.deviation': [127.5, 127.5, 63.75],
  });
});

it.each<[string, Shapes, string[]]>([
  ['a classifier and its centres', { 'fc.weight': [7, 8], 'model.loss.centers': [7, 8], scale: [1] }, []],
  ['a margin head', { 'arc.weight': [7, 8] }, []],
  ['a transposed one', { 'header.kernel': [8, 9] }, []],
  ['a second copy and a projector', { 'ema.neck.weight': [8], 'projector.1.running_mean': [8] }, []],
  ['an unknown layer', { 'model.neck.weight': [4, 8] }, ['model.neck.weight']],
  ['a layer below the classifier', { 'fc.weight': [4, 8], 'arcface.weight': [7, 4] }, ['fc.weight']],
  ['a batch norm in the classifier', { 'classifier.1.running_mean': [4] }, ['classifier.1.running_mean']],
  ["GeM's power", { 'gem.p': [1] }, ['gem.p']],
])('tells whether leaving out %s may change the embeddings', (_what, shapes, dropped) => {
  expect(droppedTensors(fileOf(shapes), { leftOut: Object.keys(shapes) } as unknown as MatchedWeights)).toEqual(
    dropped,
  );
});

it.each([
  [['bottleneck.weight', 'bottleneck.running_var', 'probe.weight'], []],
  [['bottleneck.bias', 'bottleneck.running_var'], ['bottleneck.running_var']],
  [
    ['pool.p', 'fc.weight'],
    ['pool.p', 'fc.weight'],
  ],
])('tells which of the new tensors %j change the embeddings', (initial, invented) => {
  expect(inventedTensors({ initial } as unknown as MatchedWeights)).toEqual(invented);
});
