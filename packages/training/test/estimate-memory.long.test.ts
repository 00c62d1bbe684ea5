import { paperNames, parseRecipe, presetText, type Recipe, withMemoryPlan } from '@circlet/recipe';
import { tensorflowEngine } from '@circlet/tensorflow';
import { expect, it } from 'vitest';
import { buildNetwork, estimateMemory } from '../src/index.ts';
import { testRuntime } from './support/cluster.ts';
import { tinyNetwork } from './support/tiny-network.ts';
import { LOSSES, tinyRecipe } from './support/tiny-recipe.ts';

const CHECKPOINTING = { numMicroBatches: 1, checkpointing: true };
const common = { engine: tensorflowEngine(testRuntime()), numClasses: 10, totalSteps: 1, stepsPerEpoch: 1 };

it('falls with activation checkpointing, and in proportion to the micro-batch size', () => {
  const recipe = tinyRecipe({ 'batch.global': 4096, 'model.depth': 18 });
  const estimate = (planned: Recipe, numMicroBatches: number) =>
    estimateMemory({ ...common, recipe: planned, numMicroBatches });
  const plain = estimate(recipe, 1);
  expect(estimate(withMemoryPlan(recipe, CHECKPOINTING), 1)).toBeLessThan(0.8 * plain);
  expect(estimate(recipe, 2) / plain).toBeCloseTo(0.5, 1);
});

it("counts SyncBatchNorm's own tensors if there are other ranks", () => {
  const estimate = (batchNorm: string, size: number) => {
    const recipe = tinyRecipe({ 'batch.global': 64, 'model.batchNorm': batchNorm });
    return estimateMemory({ ...common, recipe, numMicroBatches: size, place: { rank: 0, size } });
  };
  expect(estimate('synchronised', 2)).toBeGreaterThan(estimate('per-shard', 2));
  expect(estimate('synchronised', 1)).toBe(estimate('per-shard', 1));
});

it.each([
  ['Partial FC', { head: { sharded: true, sampleRate: 0.1 } }],
  ['losses of both levels', { 'head.sharded': true, losses: [LOSSES['pair-circle'], LOSSES['class-circle']] }],
  ['SyncBatchNorm', { 'head.sharded': true, 'model.batchNorm': 'synchronised' }],
  ['kept activations', { 'head.sharded': true, 'batch.keepActivations': true }],
])("counts only this rank's part of a sharded head, with %s", (_name, overrides) => {
  const options = {
    ...common,
    recipe: tinyRecipe(overrides),
    network: tinyNetwork(),
    numClasses: 1e6,
    numMicroBatches: 8,
  };
  const [two, four] = [2, 4].map((size) => estimateMemory({ ...options, place: { rank: 1, size } }));
  expect((four as number) / (two as number)).toBeCloseTo(0.5, 1);
});

it("traces a cross-batch memory and the ranks' own anchors", () => {
  const estimate = (size: number): number => {
    const losses = [{ ...LOSSES['pair-circle'], memory: { size } }];
    const recipe = tinyRecipe({ losses, 'batch.shardAnchors': true });
    return estimateMemory({
      ...common,
      recipe,
      network: tinyNetwork(),
      numMicroBatches: 4,
      place: { rank: 0, size: 2 },
    });
  };
  // The similarities of 8 anchors to the memory alone take this many bytes.
  expect(estimate(100_016) - estimate(16)).toBeGreaterThan(8 * 100_000 * 4);
});

it('turns on checkpointing only for stages that a backbone has', () => {
  const recipes = paperNames().map((name) => parseRecipe(presetText(name)));
  for (const recipe of new Map(recipes.map((one) => [one.model.backbone, one])).values()) {
    expect(() => buildNetwork(withMemoryPlan(recipe, CHECKPOINTING).model), recipe.name).not.toThrow();
  }
});
