import { expect, it, vi } from 'vitest';

vi.mock('@tensorflow/tfjs-core', () => {
  throw new Error(
    'tfjs-core was loaded. Built-in backbones and losses must not import it; see runtime.ts of @circlet/backbone.',
  );
});

it('validates a recipe against the built-in backbones and losses without loading tfjs', async () => {
  const { parseRecipe, presetText } = await import('../src/index.ts');
  expect(parseRecipe(presetText('face-r100')).model.depth).toBe(100);
  await expect(import('@circlet/backbone')).rejects.toThrow();
});
