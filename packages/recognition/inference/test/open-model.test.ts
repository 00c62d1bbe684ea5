import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { writeCheckpoint, writeSafetensors } from '@circlet/checkpoint';
import { usePlugins } from '@circlet/plugins';
import { applyOverrides, formatRecipe, parseRecipe } from '@circlet/recipe';
import { expect, it, onTestFinished } from 'vitest';
import { findModelOfQueries, hashWithoutPlugin, modelHash } from '../src/open-model.ts';

const recipe = parseRecipe(`
name: person
model: { backbone: resnet50, inputShape: [256, 128, 3], embeddingDimension: 2048 }
losses: [{ kind: softmax }]
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1
`);
const tensors = new Map([['w', { shape: [2], values: Float32Array.of(1, 2) }]]);

it('a model keeps the hash that version 0.1.0 gave it, by which its index is known', () => {
  expect(modelHash(recipe, tensors)).toBe('7fe27dffcbb31d09abb2888309f1e361130bf76e176415f642d9f9a24c9b2f6b');
});

it.each([
  ['model.lastStride', 2],
  ['model.stemPool', 'ceil'],
  ['model.pooling', 'gem'],
])('a model of another %s has another hash', (key, value) => {
  expect(modelHash(applyOverrides(recipe, { [key]: value }), tensors)).not.toBe(modelHash(recipe, tensors));
});

it('finds the model that has filled an index, although its run has trained on', async () => {
  const run = mkdtempSync(join(tmpdir(), 'circlet-hash-'));
  onTestFinished(() => rmSync(run, { recursive: true }));
  const file = join(run, 'model.safetensors');
  writeFileSync(join(run, 'recipe.yaml'), formatRecipe(recipe));
  await writeSafetensors(file, tensors, { step: '10' });
  const later = new Map([['w', { shape: [2], values: Float32Array.of(3, 4) }]]);
  const state = { step: 20, epoch: 1, recipe: formatRecipe(recipe), sampler: {}, random: {}, metadata: {} };
  await writeCheckpoint(join(run, 'checkpoints'), { ...state, model: later, optimizer: new Map() });
  const sourceFor = async (hash?: string) => (await findModelOfQueries(run, {}, hash)).source;
  const checkpoint = join(run, 'checkpoints/step-000020');
  expect(await sourceFor(modelHash(recipe, tensors))).toBe(file);
  expect(await sourceFor(modelHash(recipe, later))).toContain(checkpoint);
  expect(await sourceFor()).toBe(checkpoint);

  // The run then ends, and keeps its earlier choice.
  const chosen = join(run, 'chosen/step-000010');
  for (const name of ['recipe.yaml', 'model.safetensors']) cpSync(join(run, name), join(chosen, name));
  rmSync(file);
  await writeSafetensors(file, later, { step: '20' });
  expect(await sourceFor(modelHash(recipe, tensors))).toBe(join(chosen, 'model.safetensors'));
  expect([await sourceFor(modelHash(recipe, later)), await sourceFor()]).toEqual([file, file]);
});

it('covers the plugin that defines the backbone and its local imports, and no other plugin', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-hash-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const own = { ...recipe, model: { ...recipe.model, backbone: 'own' } };
  const hashWith = async (files: Record<string, string>, plugins = ['backbone.mjs']): Promise<string> => {
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
    await usePlugins(plugins.map((name) => join(folder, name)));
    return modelHash(own, tensors);
  };
  const formerHash = hashWithoutPlugin(own, tensors);
  const first = await hashWith({
    'backbone.mjs': "import './layers.cjs'; export default { defines: 'backbone', name: 'own' };",
    'layers.cjs': "require('./activation');",
    'activation.js': "exports.name = 'sigmoid';",
    'loss.mjs': "export default { defines: 'loss', name: 'own' };",
  });
  expect(await hashWith({}, ['loss.mjs', 'backbone.mjs'])).toBe(first);
  expect(await hashWith({ 'activation.js': "exports.name = 'tanh';" })).not.toBe(first);
  expect(hashWithoutPlugin(own, tensors)).toBe(formerHash);
  expect(modelHash(recipe, tensors)).toBe(hashWithoutPlugin(recipe, tensors));
});
