import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import '@tensorflow/tfjs'; // the cpu backend
import { parseRecipe } from '@circlet/recipe';
import { embed } from '@circlet/testing/embed';
import { pattern } from '@circlet/testing/golden-values';
import { usageError } from '@circlet/testing/matchers';
import { readSafetensors, writeSafetensors } from '@circlet/checkpoint';
import { buildNetwork } from '@circlet/training/network';
import * as tf from '@tensorflow/tfjs-core';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { importWeights } from '../../apps/coordinator/src/cli/commands/import.ts';
import { pytorchTensors } from '../../packages/runtime/weights/test/support/pytorch-tensors.ts';

// Strides and pooling are in no file of weights: the names tell them. What PyTorch embeds: packages/runtime/weights/test/golden/networks.py.
const { inputShape, embeddings } = JSON.parse(
  readFileSync(join(import.meta.dirname, '../../packages/runtime/weights/test/golden/networks.json'), 'utf8'),
) as { inputShape: readonly number[]; embeddings: Record<string, number[][]> };

const folder = mkdtempSync(join(tmpdir(), 'circlet-import-'));
const printed = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
afterAll(() => {
  printed.mockRestore();
  rmSync(folder, { recursive: true });
});
beforeAll(async () => {
  tf.env().set('PROD', true); // no advice to install another backend
  await tf.setBackend('cpu');
});

const recipeOf = (model: string): string => `
name: imported
model: { backbone: resnet50, width: 0.0625, inputShape: [${inputShape.join()}], ${model} }
losses: [{ kind: softmax }]
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1
`;

const whole = buildNetwork(parseRecipe(recipeOf('embeddingDimension: 128')).model);
const classifier = (name: string, numClasses: number) =>
  [name, { shape: [numClasses, 128], values: new Float32Array(numClasses * 128) }] as const;

it('refuses to add or drop a layer, and names the settings that add none', async () => {
  const [recipe, weights, out] = ['new.yaml', 'new-weights', 'new-model'].map((name) => join(folder, name)) as [string, string, string]; // prettier-ignore
  writeFileSync(recipe, recipeOf('embeddingDimension: 16, pooling: gem-learned'));
  const flags = { weights, recipe, out, names: 'auto' };
  const set = ['model.pooling=average', 'model.embeddingDimension=128'];
  await writeSafetensors(
    weights,
    new Map([...pytorchTensors(whole, 'torchvision'), classifier('fc.0.weight', 128), classifier('fc.2.weight', 9)]),
    {},
  );
  await expect(importWeights({ ...flags, set })).rejects.toThrow(usageError('fc.0.weight', '--drop-unused', 'ONNX'));
  rmSync(weights);
  await writeSafetensors(weights, pytorchTensors(whole, 'torchvision'), { format: 'pt' });
  await expect(importWeights(flags)).rejects.toThrow(usageError(`--set=${set.join(' --set=')}`));
  expect(await importWeights({ ...flags, set })).toBe(0);
});

const withBase = (name: string): string =>
  name.replace('backbone.', 'base.').replace('heads.bottleneck.0', 'bottleneck');
/** Each code base has its file, and the name of the golden network that computes as it does. */
const CODE_BASES = {
  torchvision: [[...pytorchTensors(whole, 'torchvision'), classifier('fc.weight', 1000)], 'torchvision'],
  torchreid: [[...pytorchTensors(whole, 'torchvision'), classifier('classifier.bias', 9)], 'torchvision'],
  'fast-reid': [[...pytorchTensors(whole, 'fast-reid')], 'fast-reid'],
  'reid-strong-baseline': [
    [...pytorchTensors(whole, 'fast-reid')].map(([name, tensor]) => [withBase(name), tensor] as const),
    'reid-strong-baseline',
  ],
} as const;

it.each(Object.entries(CODE_BASES))(
  'a ResNet50 of %s embeds as in PyTorch, whatever the recipe',
  async (name, [file, names]) => {
    const [weights, out] = ['theirs', 'model'].map((suffix) => join(folder, `${name}-${suffix}`)) as [string, string];
    await writeSafetensors(weights, new Map(file), { format: 'pt' });
    const set = ['model.width=0.0625', 'model.embeddingDimension=128', `model.inputShape=[${inputShape.join()}]`];
    expect(await importWeights({ weights, recipe: 'reid-r50', out, names: 'auto', set })).toBe(0);
    const { model } = parseRecipe(readFileSync(join(out, 'recipe.yaml'), 'utf8'));
    const { tensors } = await readSafetensors(join(out, 'model.safetensors'));
    const ours = embed(buildNetwork(model), tensors, pattern(1000, 2 * inputShape.reduce((a, b) => a * b, 1)));
    const expected = embeddings[names]?.flat() ?? [];
    expect(ours).toHaveLength(expected.length);
    const scale = expected.reduce((most, value) => Math.max(most, Math.abs(value)), 0);
    const worst = expected.reduce((most, value, i) => Math.max(most, Math.abs(value - (ours[i] ?? NaN))), 0);
    expect(worst).toBeLessThan(1e-4 * scale);
  },
);
