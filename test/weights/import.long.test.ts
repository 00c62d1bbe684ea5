import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import '@tensorflow/tfjs'; // the cpu backend
import { parseRecipe } from '@circlet/recipe';
import { embed } from '@circlet/testing/embed';
import { pattern } from '@circlet/testing/golden-values';
import { readSafetensors, writeSafetensors } from '@circlet/checkpoint';
import { buildNetwork } from '@circlet/training/network';
import * as tf from '@tensorflow/tfjs-core';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { importWeights } from '../../apps/coordinator/src/cli/commands/import.ts';
import { pytorchTensors } from '../../packages/runtime/weights/test/support/pytorch-tensors.ts';

// Strides and pooling are in no file of weights: the recipe has to say them. What PyTorch embeds: packages/runtime/weights/test/golden/networks.py.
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

it('reports a final layer that the weights do not include', async () => {
  const [recipe, weights, out] = ['new.yaml', 'new-weights', 'new-model'].map((name) => join(folder, name)) as [string, string, string]; // prettier-ignore
  writeFileSync(recipe, recipeOf('embeddingDimension: 16'));
  const whole = buildNetwork(parseRecipe(recipeOf('embeddingDimension: 128')).model);
  await writeSafetensors(weights, pytorchTensors(whole, 'torchvision'), { format: 'pt' });
  expect(await importWeights({ weights, recipe, out, names: 'auto' })).toBe(0);
  const told = '--set=model.embeddingDimension=128';
  expect(printed).toHaveBeenCalledWith(expect.stringContaining(told));

  printed.mockClear();
  const features = ['model.embeddingDimension=128'];
  expect(await importWeights({ weights, recipe, out: `${out}-features`, names: 'auto', set: features })).toBe(0);
  expect(printed).not.toHaveBeenCalledWith(expect.stringContaining(told));
});

it.each([
  ['torchvision', 'lastStride: 2', 'model.lastStride 2, model.stemPool padded, model.pooling average'],
  ['fast-reid', 'stemPool: ceil', 'model.lastStride 1, model.stemPool ceil, model.pooling average'],
] as const)('a ResNet50 of %s embeds as in PyTorch', async (names, settings, told) => {
  const recipe = recipeOf(`embeddingDimension: 128, ${settings}`);
  const [recipePath, weights, out] = ['recipe.yaml', 'theirs', 'model'].map((name) => join(folder, `${names}-${name}`)) as [string, string, string]; // prettier-ignore
  writeFileSync(recipePath, recipe);
  const network = buildNetwork(parseRecipe(recipe).model);
  await writeSafetensors(weights, pytorchTensors(network, names), { format: 'pt' });

  expect(await importWeights({ weights, recipe: recipePath, out, names })).toBe(0);
  expect(printed).toHaveBeenCalledWith(expect.stringContaining(told));
  const { model } = parseRecipe(readFileSync(join(out, 'recipe.yaml'), 'utf8'));
  const { tensors } = await readSafetensors(join(out, 'model.safetensors'));
  const ours = embed(buildNetwork(model), tensors, pattern(1000, 2 * inputShape.reduce((a, b) => a * b, 1)));
  const expected = embeddings[names]?.flat() ?? [];
  expect(ours).toHaveLength(expected.length);
  const scale = expected.reduce((most, value) => Math.max(most, Math.abs(value)), 0);
  const worst = expected.reduce((most, value, i) => Math.max(most, Math.abs(value - (ours[i] ?? NaN))), 0);
  expect(worst).toBeLessThan(1e-4 * scale);
});
