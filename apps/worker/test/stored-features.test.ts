import { parseRecipe, presetText } from '@circlet/recipe';
import { temporaryFolder } from '@circlet/testing/folders';
import type { HeldOut } from '@circlet/training/loader';
import { afterEach, expect, it, vi } from 'vitest';
import type { EvaluationContext } from '../src/loop/evaluation.ts';
import { storedFeatures } from '../src/selection/stored-features.ts';
import { fakeTrainer } from './support/fake-trainer.ts';

afterEach(() => void vi.unstubAllEnvs());

const NUM_IMAGES = 1_000;

/** Looks up the features of images that take a second each to read. */
async function lookUp(backbone: string, isStopped: boolean) {
  await using cache = await temporaryFolder();
  vi.stubEnv('XDG_CACHE_HOME', cache.path);
  let numReads = 0;
  using _clock = vi.spyOn(performance, 'now').mockImplementation(() => 1_000 * numReads);
  const items = Int32Array.from({ length: NUM_IMAGES }, (_, item) => item);
  const dataset = { items, locate: () => ({ kind: 'memory', path: `${numReads++}`, contents: Uint8Array.of(1) }) };
  const context = { trainer: fakeTrainer(), onProgress: () => undefined, isStopped: () => isStopped };
  const recipe = parseRecipe(presetText('face-r100'));
  const stored = await storedFeatures(
    context as unknown as EvaluationContext,
    { ...recipe, model: { ...recipe.model, backbone } },
    { dataset, items } as unknown as HeldOut,
  );
  return { isCached: stored !== null, numReads };
}

it.each([
  ['iresnet', true],
  ['onnx', true],
  ['from-a-plugin', false],
])('caches the features of the backbone %s only if all of its code is known: %s', async (backbone, isCached) => {
  expect(await lookUp(backbone, false)).toMatchObject({ isCached });
});

it('reads no further images after a request to stop', async () => {
  expect((await lookUp('iresnet', true)).numReads).toBeLessThan(NUM_IMAGES / 10);
});
