import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import '@tensorflow/tfjs'; // the cpu backend
import { iresnet, resnet50 } from '@circlet/backbone';
import { readSafetensors, writeSafetensors } from '@circlet/checkpoint';
import { embed } from '@circlet/testing/embed';
import { pattern } from '@circlet/testing/golden-values';
import { bitsOf } from '@circlet/testing/network-values';
import * as tf from '@tensorflow/tfjs-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { matchWeights, readWeights, writeWeights } from '../src/index.ts';
import { pytorchTensors } from './support/pytorch-tensors.ts';

const golden = (name: string): string => join(import.meta.dirname, 'golden', name);

describe('weights of PyTorch’s networks', () => {
  const { inputShape, embeddings } = JSON.parse(readFileSync(golden('networks.json'), 'utf8')) as {
    inputShape: [number, number, number];
    embeddings: Record<string, number[][]>;
  };
  const folder = mkdtempSync(join(tmpdir(), 'circlet-torch-'));
  afterAll(() => rmSync(folder, { recursive: true }));
  beforeAll(async () => {
    tf.env().set('PROD', true); // no advice to install another backend
    await tf.setBackend('cpu');
  });

  it.each([
    ['insightface', iresnet({ depth: 18, widthMultiplier: 1 / 16, inputShape, embeddingDimension: 16 })],
    ['torchvision', resnet50({ widthMultiplier: 1 / 16, inputShape, lastStride: 2, bnNeck: false })],
    ['fast-reid', resnet50({ widthMultiplier: 1 / 16, inputShape, stemPool: 'ceil' })],
  ] as const)('%s: embed here as there, and are written out as they were', async (names, network) => {
    const [theirs, again] = [join(folder, names), join(folder, `${names}-again`)];
    await writeSafetensors(theirs, pytorchTensors(network, names), { format: 'pt' });
    const { tensors, initial } = await matchWeights(await readWeights(theirs), network);
    expect(initial).toEqual([]);

    const own = embed(network, tensors, pattern(1000, 2 * inputShape.reduce((a, b) => a * b, 1)));
    const expected = embeddings[names]?.flat() ?? [];
    expect(own).toHaveLength(expected.length);
    const scale = expected.reduce((most, value) => Math.max(most, Math.abs(value)), 0);
    const worst = expected.reduce((most, value, index) => Math.max(most, Math.abs(value - (own[index] ?? NaN))), 0);
    expect(worst).toBeLessThan(1e-4 * scale);

    await writeWeights(again, network, tensors, names);
    expect(bitsOf((await readSafetensors(again)).tensors)).toEqual(bitsOf(pytorchTensors(network, names)));
  });
});

it.each([
  ['zip.pth', 'since version 1.6'],
  ['legacy.pth', 'before it'],
  ['python2.pth', 'under Python 2'],
])('%s, which torch.save writes %s, has the tensors that golden/torch_save.py gave it', async (name) => {
  const { format, tensors } = await readWeights(golden(name));
  expect(format).toBe('PyTorch');
  const found = [...tensors].map(([path, { shape, values }]) => [path, shape, [...values]]);
  expect(found).toEqual([
    ['conv1.weight', [3, 4], [0, 3, 6, 9, 1, 4, 7, 10, 2, 5, 8, 11]],
    ['bn1.weight', [3], [0, 0.125, 0.25]],
    ['bn1.bias', [3], [0.625, 0.75, 0.875]],
    ['bn1.running_var', [3], [0.5, 1, 2]],
    ['bn1.num_batches_tracked', [], [7]],
  ]);
});
