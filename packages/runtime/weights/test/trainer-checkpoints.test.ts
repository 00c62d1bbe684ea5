import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { iresnet, type Network, resnet50 } from '@circlet/backbone';
import { type NamedTensor, type TensorMap, writeSafetensors } from '@circlet/checkpoint';
import { failure, naming } from '@circlet/testing/matchers';
import { bitsOf } from '@circlet/testing/network-values';
import { afterAll, describe, expect, it } from 'vitest';
import { describeMatch, matchWeights, readWeights, type WeightsFile } from '../src/index.ts';
import { pytorchTensors } from './support/pytorch-tensors.ts';

const golden = join(import.meta.dirname, 'golden', 'trainers');
const folder = mkdtempSync(join(tmpdir(), 'circlet-weights-'));
afterAll(() => rmSync(folder, { recursive: true }));

describe('a checkpoint that PyTorch wrote', () => {
  it.each(readdirSync(golden))('%s has the weights of golden/trainers.py, and nothing in it is run', async (name) => {
    const { tensors } = await readWeights(join(golden, name));
    expect(Object.fromEntries([...tensors].map(([key, { values }]) => [key, [...values]]))).toEqual({
      'conv1.weight': [0, 1, 2, 3, 4, 5],
      'bn1.weight': [1, 1],
      'bn1.bias': [0, 0],
      'bn1.running_mean': [0, 0],
      'bn1.running_var': [1, 1],
      'bn1.num_batches_tracked': [0],
    });
    expect(existsSync('executed')).toBe(false);
  });

  it('says which entry was taken and which were skipped', async () => {
    const { entry } = await readWeights(join(golden, 'timm.pth'));
    expect(entry).toEqual({ keys: ['state_dict'], skipped: ['state_dict_ema', 'args', 'metric'] });
  });
});

const face = iresnet({ depth: 10, widthMultiplier: 1 / 16, embeddingDimension: 8, inputShape: [16, 16, 3] });
const person = resnet50({ widthMultiplier: 1 / 32, inputShape: [32, 16, 3] });
const classWeights: NamedTensor = { shape: [5, 8], values: new Float32Array(40) };

function fileOf(tensors: Iterable<readonly [string, NamedTensor]>): WeightsFile {
  return { path: 'file', format: 'PyTorch', tensors: new Map(tensors), metadata: {}, graph: null };
}

function renamed(tensors: TensorMap, rename: (name: string) => string): [string, NamedTensor][] {
  return [...tensors].map(([name, tensor]) => [rename(name), tensor]);
}

const isNeck = (name: string): boolean => name.startsWith('bottleneck.');
const sequential = (name: string): string =>
  name.replace(/^(conv1|bn1|layer(\d))/, (child, _, stage?: string) =>
    stage === undefined ? String(Number(child === 'bn1')) : String(Number(stage) + 3),
  );

describe('a network inside a larger module', () => {
  it.each<[string, Network, (name: string) => string, string[]]>([
    ['an old classifier', person, (name) => name, ['classifier.weight', 'classifier.bias']],
    ['a margin head', face, (name) => name, ['head.kernel', 'arcface.weight', 'loss_fn.W', 'n_averaged']],
    ['a LightningModule', face, (name) => `model.${name}`, ['criterion.proxies', 'model.head.weight']],
    ['a backbone beside a classifier called fc', face, (name) => `backbone.${name}`, ['fc.weight']],
    ['reid-strong-baseline', person, (name) => (isNeck(name) ? name : `base.${name}`), ['classifier.weight']],
    ['two levels', person, (name) => (isNeck(name) ? `net.${name}` : `net.trunk.${name}`), ['net.projector.0.weight']],
    ['nn.Sequential', person, (name) => (isNeck(name) ? name : `features.${sequential(name)}`), []],
    [
      'fast-reid in a LightningModule',
      person,
      (name) => `model.${isNeck(name) ? name.replace('bottleneck', 'heads.bnneck') : `backbone.${name}`}`,
      ['model.heads.classifier.weight'],
    ],
  ])('%s: gives the same weights, and names what is left out', async (_, network, rename, others) => {
    const bare = pytorchTensors(network, 'insightface');
    const file = fileOf([...others.map((name) => [name, classWeights] as const), ...renamed(bare, rename)]);
    const matched = await matchWeights(file, network);
    expect(bitsOf(matched.tensors)).toEqual(bitsOf((await matchWeights(fileOf(bare), network)).tensors));
    expect(matched.initial).toEqual([]);
    expect(matched.leftOut.toSorted()).toEqual(others.toSorted());
  });

  it('is preferred to its EMA', async () => {
    const bare = pytorchTensors(face, 'insightface');
    const file = fileOf(['ema.', 'model.'].flatMap((prefix) => renamed(bare, (name) => prefix + name)));
    const matched = await matchWeights(file, face);
    expect(matched.prefix).toBe('model.');
    expect(describeMatch(file, matched)).toEqual(naming('ema.conv1.weight'));
  });

  it('is refused for its own differences, by their names in the file', async () => {
    const tensors = renamed(pytorchTensors(face, 'insightface'), (name) => `model.${name}`);
    const file = fileOf([...tensors.filter(([name]) => name !== 'model.bn1.bias'), ['model.se.weight', classWeights]]);
    await expect(matchWeights(file, face)).rejects.toMatchObject({
      differences: { missing: ['model.bn1.bias'], unexpected: ['model.se.weight'], shapes: [] },
    });
  });

  it('of fast-reid is refused if its head has a layer that the recipe lacks', async () => {
    const file = fileOf([...pytorchTensors(person, 'fast-reid'), ['heads.bottleneck.1.weight', classWeights]]);
    await expect(matchWeights(file, person)).rejects.toMatchObject({ code: 'CIRCLET_WEIGHTS_MISMATCH' });
  });
});

it('a folder stands for its model, or for its latest checkpoint while it has none', async () => {
  mkdirSync(join(folder, 'checkpoints', 'step-000002'), { recursive: true });
  writeFileSync(join(folder, 'checkpoints', 'latest'), 'step-000002\n');
  for (const name of ['checkpoints/step-000002/model.safetensors', 'model.safetensors']) {
    await writeSafetensors(join(folder, name), new Map([['net._orig_mod.weight', classWeights]]), { format: 'pt' });
    const { path, tensors } = await readWeights(folder);
    expect([path, ...tensors.keys()]).toEqual([join(folder, name), 'net.weight']);
  }
});

it.each([
  ['version https://git-lfs.github.com/spec/v1', 'LFS'],
  ['<!DOCTYPE html><html>', 'web page'],
])('a failed download is named: %s', async (content, cause) => {
  writeFileSync(join(folder, 'download.pth'), content);
  await expect(readWeights(join(folder, 'download.pth'))).rejects.toThrow(
    failure('CIRCLET_WEIGHTS_UNSUPPORTED', cause),
  );
});
