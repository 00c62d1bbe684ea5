import type { OverrideValue } from '@circlet/recipe';
import { tensorflowEngine } from '@circlet/tensorflow';
import { batchOf, shardsOf } from '@circlet/testing/images';
import { expect, it } from 'vitest';
import { createTrainer } from '../src/index.ts';
import { largestDifference, testRuntime } from './support/cluster.ts';
import { eagerEngine } from './support/eager-engine.ts';
import { tinyRecipe } from './support/tiny-recipe.ts';

const MODEL = {
  backbone: 'vit',
  inputShape: [8, 12, 3],
  width: 0.125,
  embeddingDimension: 24,
  vit: { size: 'tiny', patchSize: 4, pretrainedImageSize: 16, registers: 1 },
};

/** Trains one step, then embeds the batch. */
async function step(overrides: Readonly<Record<string, OverrideValue>>, isEager: boolean = false) {
  const compiling = tensorflowEngine(testRuntime());
  const engine = isEager ? eagerEngine() : compiling;
  const optimizer = { kind: 'sgd', learningRate: 1e-3, clipNorm: 1 };
  const recipe = tinyRecipe({ model: MODEL, optimizer, 'batch.global': 4, ...overrides });
  const batch = batchOf({ size: 4, numClasses: 4, pixels: 8 * 12 });
  await using trainer = createTrainer({
    engine,
    group: null,
    recipe,
    numClasses: 4,
    numMicroBatches: 1,
    totalSteps: 10,
    stepsPerEpoch: 5,
  });
  const shards = shardsOf(batch, 1);
  const pending = await trainer.gradients(shards);
  await trainer.apply(pending);
  const embeddings = await trainer.embed(shards[0]!.images as Uint8Array, 4);
  const pixels = shards[0]!.images as Uint8Array;
  const features = await trainer.features((await trainer.stem?.(pixels, 4)) ?? pixels, 4);
  const { loss, gradientNorm: norm } = pending;
  return { loss, norm, state: await trainer.snapshot(), embeddings, features, hasStem: trainer.stem !== undefined };
}

it('the compiled step of a ViT equals the eager step, also with activation checkpointing and in bf16', async () => {
  const eager = await step({}, true);
  for (const [overrides, tolerance] of [
    [{}, 1e-4],
    [{ 'model.recompute': [1, 4] }, 1e-4],
    [{ precision: 'bf16' }, 5e-2],
  ] as const) {
    const compiled = await step(overrides);
    expect(Math.abs(compiled.loss / eager.loss - 1)).toBeLessThan(tolerance);
    expect(Math.abs(compiled.norm / eager.norm - 1)).toBeLessThan(tolerance);
    expect(largestDifference(compiled.state, eager.state)).toBeLessThan(10 * tolerance);
    eager.embeddings.forEach((value, at) => expect(Math.abs(value - compiled.embeddings[at]!)).toBeLessThan(tolerance));
  }
});

it.each([
  ['class', 24],
  ['class-and-middle', 48],
])('trains alike on the cached output of the frozen blocks, with %s pooling', async (pooling, embeddingDimension) => {
  const blocks = Array.from({ length: 8 }, (_, block) => `blocks.${block}`);
  const frozen = ['patch_embed', 'cls_token', 'pos_embed', 'register_tokens', 'norm', ...blocks];
  const overrides = {
    model: { ...MODEL, embeddingDimension, whitening: true, vit: { ...MODEL.vit, pooling } },
    optimizer: { kind: 'sgd', learningRate: 0.1, rateFactors: frozen.map((layer) => ({ layer, factor: 0 })) },
    'data.augmentation': {},
  };
  const plain = await step(overrides);
  const cached = await step({ ...overrides, 'data.cacheFeatures': true });
  expect([plain.hasStem, cached.hasStem]).toEqual([false, true]);
  expect(cached.norm / plain.norm).toBeCloseTo(1, 4);
  expect(largestDifference(cached.state, plain.state)).toBeLessThan(1e-4);
  plain.features.forEach((value, at) => expect(cached.features[at]).toBeCloseTo(value, 3));
});
