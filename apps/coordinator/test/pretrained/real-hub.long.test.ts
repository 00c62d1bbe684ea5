import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseRecipe } from '@circlet/recipe';
import { afterAll, expect, it, vi } from 'vitest';
import { importWeights } from '../../src/cli/commands/import.ts';

const folder = mkdtempSync(join(tmpdir(), 'circlet-real-hub-'));
afterAll(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

it.each([
  ['timm/resnet18.a1_in1k', 'resnet18', 0.95],
  ['facebook/dinov2-small', 'vit', 0.875],
])('downloads %s from huggingface.co and imports it without a recipe', async (name, backbone, cropFraction) => {
  vi.stubEnv('HF_HUB_CACHE', join(folder, 'cache'));
  const out = join(folder, backbone);
  expect(await importWeights({ weights: `hf://${name}`, out, names: 'auto' })).toBe(0);
  const { model, data } = parseRecipe(readFileSync(join(out, 'recipe.yaml'), 'utf8'));
  expect(model).toMatchObject({
    backbone,
    inputShape: [224, 224, 3],
    initialWeights: expect.stringMatching(/@[0-9a-f]{40}$/) as string,
  });
  expect(data.resize).toEqual({
    kernel: 'pil-bicubic',
    fit: 'cover',
    cropFraction,
    shrinkOnLoad: true,
    valueRange: 'auto',
  });
  expect(data.normalization.mean).toEqual([123.675, 116.28, 103.53]);
});
