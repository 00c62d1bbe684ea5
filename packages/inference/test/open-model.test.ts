import { applyOverrides, parseRecipe } from '@circlet/recipe';
import { expect, it } from 'vitest';
import { modelHash } from '../src/open-model.ts';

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
