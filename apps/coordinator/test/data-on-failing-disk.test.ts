import type * as Fs from 'node:fs';
import { parseRecipe } from '@circlet/recipe';
import { expect, it, vi } from 'vitest';
import { usageError } from '../../../vitest.matchers.ts';
import { effectiveRecipe } from '../src/cluster/settings/effective-recipe.ts';

vi.mock('node:fs', async (original) => {
  const fs = await original<typeof Fs>();
  const statSync = (path: string, options: object) => {
    if (path === '/failing') throw Object.assign(new Error('EIO'), { code: 'EIO', syscall: 'stat' });
    return fs.statSync(path, options);
  };
  return { ...fs, statSync };
});

const recipe = parseRecipe(`name: tiny
model: { backbone: iresnet, inputShape: [16, 16, 3] }
losses: [{ kind: class-circle, gamma: 32, margin: 0.25 }]
batch: { global: 8 }
optimizer: { kind: adam, learningRate: 0.01 }
epochs: 1`);

it('refuses data that does not exist, but leaves data on a failing disk to its reader', () => {
  expect(() => effectiveRecipe(recipe, { data: '/absent' })).toThrow(usageError('found nothing'));
  expect(effectiveRecipe(recipe, { data: '/failing' }).data.source).toBe('/failing');
});
