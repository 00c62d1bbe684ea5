import { batchOf } from '@circlet/testing/images';
import { failure } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import type { PendingStep, TrainerState } from '../src/index.ts';
import { shardsAnchors } from '../src/objective/sharded-anchors.ts';
import { cluster, largestDifference } from './support/cluster.ts';
import { LOSSES, tinyRecipe } from './support/tiny-recipe.ts';

const SIZE = 24;
const CIRCLE = LOSSES['pair-circle'];

/** Relative: sums of the same float32 numbers in another order. */
const ROUNDING = 1e-4;

type Overrides = Parameters<typeof tinyRecipe>[0];

/** Two steps of three shards. The first shard of the second has no two samples of a class, nor any of another shard's. */
async function trained(overrides: Overrides, numWorkers: number, shardAnchors: boolean) {
  const recipe = tinyRecipe({
    'batch.global': SIZE,
    'batch.shardAnchors': shardAnchors,
    'optimizer.learningRate': 2e-3,
    losses: [CIRCLE],
    ...overrides,
  });
  await using workers = cluster({ recipe, numWorkers, numMicroBatches: 3, numClasses: 12 });
  expect(new Set(workers.trainers.map(({ planHash }) => planHash)).size).toBe(1);
  const lonely = batchOf({ size: SIZE, numClasses: 4, seed: 2 });
  lonely.labels.set([4, 5, 6, 7, 8, 9, 10, 11]);
  const [balanced] = (await workers.step(batchOf({ size: SIZE, numClasses: 4, seed: 1 }))) as [PendingStep];
  const [uneven] = (await workers.step(lonely)) as [PendingStep];
  expect(new Set(await Promise.all(workers.trainers.map((trainer) => trainer.weightsHash()))).size).toBe(1);
  const [state] = (await workers.snapshots()) as [TrainerState];
  return { balanced, uneven, state, isSharded: balanced.exchanges.some(({ name }) => name.startsWith('anchors/')) };
}

describe('anchors that are shared out to workers', () => {
  const others = [LOSSES.triplet, LOSSES['triplet, semi-hard'], LOSSES.abe, LOSSES['multi-similarity']];
  const whole = [{ ...CIRCLE, reduction: 'pooled' }, LOSSES['lifted-structure']];
  it.each<[string, number, Overrides]>([
    ['a shard each', 3, {}],
    ['cached gradients, and more on one worker than on the other', 2, {}],
    ['a memory and parts', 2, { losses: [{ ...CIRCLE, memory: { size: 32 }, parts: { of: 2 } }] }],
    ['a sharded head', 3, { losses: [CIRCLE, LOSSES.softmax], 'head.sharded': true }],
    ['other losses', 2, { losses: others }],
    ['losses beside them that need all pairs', 2, { losses: [LOSSES.unified, ...whole] }],
  ])('change nothing but rounding, with %s', async (_case, numWorkers, overrides) => {
    const own = await trained(overrides, numWorkers, true);
    const all = await trained(overrides, numWorkers, false);
    expect([own.isSharded, all.isSharded]).toEqual([true, false]);
    for (const batch of ['balanced', 'uneven'] as const) {
      expect(Math.abs(own[batch].loss / all[batch].loss - 1), batch).toBeLessThan(ROUNDING);
      expect(Math.abs(own[batch].gradientNorm / all[batch].gradientNorm - 1), batch).toBeLessThan(ROUNDING);
      expect(own[batch].statistics.validAnchors, batch).toBeCloseTo(all[batch].statistics.validAnchors, 4);
    }
    for (const mean of ['meanPositive', 'meanNegative', 'pastBoundary'] as const) {
      expect(own.balanced.statistics[mean], mean).toBeCloseTo(all.balanced.statistics[mean], 5);
    }
    expect(largestDifference(own.state, all.state)).toBeLessThan(ROUNDING);
  });

  it('are not, where workers run different numbers of shards in one program', async () => {
    expect((await trained({ 'batch.keepActivations': true }, 2, true)).isSharded).toBe(false);
  });

  it('are chosen where pairs are many, unless bits must not depend on the workers', () => {
    const large = { 'batch.global': 1_024 };
    const deterministic = { ...large, deterministic: true, threads: 1, 'batch.shardSize': 8 };
    expect(shardsAnchors(tinyRecipe(large), 0)).toBe(true);
    expect(shardsAnchors(tinyRecipe({ 'batch.global': 128 }), 0)).toBe(false);
    expect(shardsAnchors(tinyRecipe({ 'batch.global': 128 }), 8_192)).toBe(true);
    expect(shardsAnchors(tinyRecipe(deterministic), 0)).toBe(false);
    expect(() => tinyRecipe({ ...deterministic, 'batch.shardAnchors': true })).toThrow(
      failure('CIRCLET_RECIPE_INVALID', 'batch.shardAnchors', 'deterministic'),
    );
  });
});
