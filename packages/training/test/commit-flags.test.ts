import type { OverrideValue } from '@circlet/recipe';
import { firstInTest } from '@circlet/testing/cases';
import { batchOf } from '@circlet/testing/images';
import { describe, expect, it } from 'vitest';
import type { CommitFlags } from '../src/index.ts';
import { cluster } from './support/cluster.ts';
import { tinyRecipe } from './support/tiny-recipe.ts';

const batch = batchOf({ size: 16, numClasses: 4, pixels: 64, seed: 1 });

/** Returns one flag for each of four ranks, of which this rank sets its own. */
function flagsOf(rank: number): CommitFlags & { markedMs: number } {
  return {
    marks: new Float32Array(4),
    markedMs: NaN,
    mark() {
      this.marks.fill(0).fill(1, rank, rank + 1);
      this.markedMs = performance.now();
    },
  };
}

const SMALL_BUCKETS = { 'collective.firstBucketMegabytes': 1e-4, 'collective.bucketMegabytes': 1e-4 };

describe('the commit flags', () => {
  it.each<[string, number, Record<string, OverrideValue>]>(
    firstInTest(2, [
      ['with uneven numbers of micro-batches', 3, {}],
      ['in the deterministic mode', 3, { deterministic: true, threads: 1 }],
      ['alone', 1, {}],
      ['with bf16 on the wire', 2, { 'collective.wire': 'bf16' }],
      ['in the deterministic mode, alone', 1, { deterministic: true, threads: 1 }],
    ]),
  )('are combined over all ranks %s', async (_how, numWorkers, settings) => {
    const recipe = tinyRecipe({ 'batch.global': 16, 'batch.shardSize': 4, ...settings });
    await using workers = cluster({ recipe, numWorkers, numMicroBatches: 4 });
    const flagsOfRanks = workers.trainers.map((_, rank) => flagsOf(rank));
    await workers.gradients(batch, flagsOfRanks);
    const expected = [0, 1, 2, 3].map((rank) => rank < numWorkers);
    for (const { marks } of flagsOfRanks) expect([...marks].map((sum) => sum > 0)).toEqual(expected);
  });

  it('are written when the last bucket starts, and change no gradient', async () => {
    const recipe = tinyRecipe({ 'batch.global': 16, ...SMALL_BUCKETS });
    await using workers = cluster({ recipe, numWorkers: 2, numMicroBatches: 2 });
    const commitFlags = flagsOf(0);
    const [without] = await workers.gradients(batch);
    const [{ gradientNorm, beginMs, exchanges } = expect.unreachable()] = await workers.gradients(batch, [
      commitFlags,
      flagsOf(1),
    ]);
    const buckets = exchanges.filter(({ name }) => name.startsWith('bucket'));
    expect(buckets.length).toBeGreaterThan(3);
    const isBefore = (seconds: number): boolean => beginMs + 1000 * seconds <= commitFlags.markedMs;
    expect(buckets.filter(({ readySeconds }) => !isBefore(readySeconds))).toEqual([]);
    // Only the five buckets before the last one may overlap with it.
    const inFlight = buckets.filter(({ endSeconds }) => !isBefore(endSeconds));
    expect(inFlight).toContain(buckets.at(-1));
    expect(buckets.slice(-6)).toEqual(expect.arrayContaining(inFlight));
    expect(gradientNorm).toBe(without?.gradientNorm);
  });
});
