import { parseRecipe } from '@circlet/recipe';
import { failStatOf } from '@circlet/testing/folders';
import { usageError } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { effectiveRecipe } from '../src/cluster/settings/effective-recipe.ts';

const recipe = parseRecipe(`name: tiny
model: { backbone: iresnet, inputShape: [16, 16, 3] }
losses: [{ kind: class-circle, gamma: 32, margin: 0.25 }]
batch: { global: 8 }
optimizer: { kind: adam, learningRate: 0.01 }
epochs: 1`);

it('refuses data that does not exist, but leaves data on a failing disk to its reader', () => {
  failStatOf('/failing');
  expect(() => effectiveRecipe(recipe, { data: '/absent' })).toThrow(usageError('found nothing'));
  expect(effectiveRecipe(recipe, { data: '/failing' }).data.source).toBe('/failing');
});
