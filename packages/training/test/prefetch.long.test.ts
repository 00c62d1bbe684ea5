import type { OverrideValue } from '@circlet/recipe';
import { batchOf, shardsOf } from '@circlet/testing/images';
import { failure } from '@circlet/testing/matchers';
import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { deferredCommitFlags, type Trainer, type TrainingBatch } from '../src/index.ts';
import { cluster } from './support/cluster.ts';
import { tinyRecipe } from './support/tiny-recipe.ts';

const NUM_STEPS = 5;
const NOTHING = { stop: false, regroup: false, save: false };

/** Returns each step's micro-batches for each of two ranks. The steps have different labels. */
function microBatchesOf(numMicroBatches: number): TrainingBatch[][][] {
  return Array.from({ length: NUM_STEPS + 1 }, (_, step) => {
    const batch = batchOf({ size: 16, numClasses: 4, pixels: 64, seed: step + 1 });
    const shards = shardsOf({ ...batch, labels: batch.labels.map((label) => (label + step) % 4) }, numMicroBatches);
    return [shards.slice(0, numMicroBatches / 2), shards.slice(numMicroBatches / 2)];
  });
}

describe('a step that is told of the next batch', () => {
  it.each<[string, number, Record<string, OverrideValue>]>([
    ['a sharded head', 2, { 'head.sharded': true }],
    ['gradient caching', 4, { 'head.sharded': true }],
    ['micro-batches in one graph', 4, { 'head.sharded': true, 'batch.keepActivations': true }],
  ])('trains the same weights whenever that batch loads, with %s', async (_name, numMicroBatches, settings) => {
    await using workers = cluster({ recipe: tinyRecipe(settings), numWorkers: 2, numMicroBatches });
    const data = microBatchesOf(numMicroBatches);
    const loaders = {
      none: () => undefined,
      early: (next: TrainingBatch[]) => Promise.resolve(next),
      never: () => new Promise<never>(() => undefined),
      failing: () => Promise.reject(new Error('the disk is gone')),
    };
    type Step = { loads: (keyof typeof loaders)[]; isRepeated: boolean };
    const train = (steps: readonly Step[]) =>
      Promise.all(
        workers.trainers.map(async (trainer, rank) => {
          trainer.startOver();
          for (const [step, { loads, isRepeated }] of steps.entries()) {
            const compute = () =>
              trainer.gradients(
                data[step]![rank]!,
                undefined,
                undefined,
                loaders[loads[rank]!](data[step + 1]![rank]!),
              );
            if (isRepeated) trainer.discard(await compute());
            await trainer.apply(await compute());
          }
          return (await trainer.snapshot()).tensors;
        }),
      );
    const expected = await train(Array<Step>(NUM_STEPS).fill({ loads: ['none', 'none'], isRepeated: false }));
    const load = fc.constantFrom('early', 'early', 'early', 'none', 'never', 'failing');
    const step = fc.record({ loads: fc.tuple(load, load), isRepeated: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(step, { minLength: NUM_STEPS, maxLength: NUM_STEPS }), async (steps) => {
        expect(await train(steps)).toEqual(expected);
      }),
      { numRuns: 6 },
    );
  });

  it('gathers its labels before it ends if all ranks have that batch, and else leaves them to the next step', async () => {
    await using workers = cluster({ recipe: tinyRecipe({ 'head.sharded': true }), numWorkers: 2, numMicroBatches: 2 });
    const data = microBatchesOf(2);
    const allGather = vi.spyOn(workers.groups[0]!, 'allGather');
    const numGathered = async (step: number, readyRanks: readonly number[]): Promise<number> => {
      const train = async (trainer: Trainer, rank: number): Promise<void> => {
        const upcoming = readyRanks.includes(rank) ? Promise.resolve(data[step + 1]![rank]!) : undefined;
        await trainer.apply(await trainer.gradients(data[step]![rank]!, undefined, undefined, upcoming));
      };
      await Promise.all(workers.trainers.map(train));
      return allGather.mock.calls.filter(([, , { name }]) => name === 'labels').length;
    };
    expect(await numGathered(0, [0, 1])).toBe(2);
    expect(await numGathered(1, [0])).toBe(2);
    expect(await numGathered(2, [])).toBe(3);
  });
});

it('images of another size get an error that names the expected shape', async () => {
  await using workers = cluster({ recipe: tinyRecipe(), numWorkers: 1, numMicroBatches: 1 });
  const batch = batchOf({ size: 16, numClasses: 4, pixels: 63, seed: 1 });
  await expect(workers.gradients(batch)).rejects.toThrow(failure('CIRCLET_TRAINING_BATCH', 16 * 64 * 3, 16 * 63 * 3));
});

it('deferred commit flags hash once, after the first bucket has left, and notice a replica that differs', async () => {
  await using workers = cluster({ recipe: tinyRecipe(), numWorkers: 2, numMicroBatches: 2 });
  const batch = batchOf({ size: 16, numClasses: 4, pixels: 64, seed: 1 });
  const [first, second] = workers.trainers as [Trainer, Trainer];
  const differs = async (): Promise<boolean[]> => {
    const flags = workers.trainers.map((trainer) => deferredCommitFlags(2, trainer, () => NOTHING));
    const hashedMs: number[] = [];
    const hash = first.replica.hash.bind(first.replica);
    using _spy = vi.spyOn(first.replica, 'hash').mockImplementation((index) => {
      hashedMs.push(performance.now());
      return hash(index);
    });
    const pending = await workers.gradients(batch, flags);
    const { beginMs, exchanges } = pending[0]!;
    expect(hashedMs).toHaveLength(1);
    expect(hashedMs[0]).toBeGreaterThanOrEqual(beginMs + 1000 * exchanges[0]!.readySeconds);
    workers.trainers.forEach((trainer, rank) => trainer.discard(pending[rank]!));
    return flags.map((each) => each.outcome().differ);
  };
  expect(await differs()).toEqual([false, false]);
  const state = await second.snapshot();
  for (const { values } of state.tensors.values()) values[0]! += 1e-3;
  await second.restore(state);
  expect(await differs()).toEqual([true, true]);
});
