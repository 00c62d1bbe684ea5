import type { Group } from '@circlet/collective';
import type { Recipe } from '@circlet/recipe';
import type { PendingStep } from '@circlet/training';
import { expect } from 'vitest';
import { copies, countEvents } from '../../src/index.ts';
import { copiesStartingWith, logged } from './this-process.ts';
import { overriding, type RankOptions, twoRanks } from './trainers.ts';

/** All gradients are zero on the null GPU. Each rank writes this plus its rank into them, so that their sums can be recognised. */
// The tags and their sum are exact in bfloat16 too.
const TAG = 100;
const SUM_OF_TAGS = 2 * TAG + 1;

/** The commit flags are summed with the last bucket, but never were on the GPU. */
const COMMIT_FLAG_BYTES = 780;

/**
 * Trains two steps on two ranks, and checks that in the second one every buffer that the process group summed came from the GPU,
 * and that its sum went back there.
 */
export async function expectSumsToReturn(recipe: Recipe, options: RankOptions = {}): Promise<PendingStep> {
  let summedBytes: number[] = [];
  let scattered: { readonly inputBytes: number; readonly resultBytes: number }[] = [];
  const tag = (group: Group, buffers: readonly Float32Array[], operation = 'sum'): void => {
    for (const buffer of buffers.filter(({ byteLength }) => byteLength !== COMMIT_FLAG_BYTES)) {
      buffer[0] = operation === 'max' ? SUM_OF_TAGS - group.rank : TAG + group.rank;
      summedBytes.push(buffer.byteLength);
    }
  };
  const wrap = (group: Group): Group =>
    overriding(group, {
      allReduce(buffers, options) {
        // The ranks agree on the gradient norm on the host.
        if (options.name !== 'gradient norm') tag(group, [buffers].flat(), options.operation);
        return group.allReduce(buffers, options);
      },
      reduceScatter(buffer, counts, options) {
        for (const begin of [0, counts[0] ?? 0]) buffer[begin] = TAG + group.rank;
        scattered.push({ inputBytes: buffer.byteLength, resultBytes: 4 * (counts[group.rank] ?? 0) });
        return group.reduceScatter(buffer, counts, options);
      },
      allReduceTree(sums, options) {
        tag(group, sums.at(-1) ?? []);
        return group.allReduceTree(sums, options);
      },
    });
  await using job = twoRanks(recipe, { ...options, wrap });
  const step = (): Promise<PendingStep[]> =>
    job.onBoth(async (rank) => {
      const pending = await rank.gradients();
      await rank.trainer.apply(pending);
      return pending;
    });
  await step();
  [summedBytes, scattered] = [[], []];
  const { result, events } = await logged(step);

  const left = copies(events, 'deviceToHost').map(({ bytes }) => bytes);
  const inputs = [...summedBytes, ...scattered.map(({ inputBytes }) => inputBytes)];
  expect(without(inputs, left), 'summed, but not taken from the GPU').toEqual([]);
  const returned = copiesStartingWith(events, 'hostToDevice', SUM_OF_TAGS);
  const results = [...summedBytes, ...scattered.map(({ resultBytes }) => resultBytes)];
  expect(without(results, returned), 'summed, but not returned to the GPU').toEqual([]);
  // On two ranks that is twice the gradients, of which only a sharded head's stay where they are.
  const { trainer } = job.ranks[0];
  const head = (await trainer.snapshot()).tensors.get('head.weight');
  const numShared = trainer.numParameters - (head?.part === undefined ? 0 : head.part.totalRows * (head.shape[1] ?? 0));
  const bytesPerValue = recipe.collective.bf16Buckets == null ? 4 : 2;
  expect(returned.reduce((sum, bytes) => sum + bytes, 0)).toBeGreaterThanOrEqual(2 * bytesPerValue * numShared);
  expect(countEvents(events).launches).toBeGreaterThan(0);
  expect(job.ranks.map(({ trainer }) => trainer.step)).toEqual([2, 2]);
  return result[0] as PendingStep;
}

/** Removes one element of `sizes` for each equal one in `others`. */
export function without(sizes: readonly number[], others: readonly number[]): number[] {
  const rest = [...sizes];
  for (const size of others) if (rest.includes(size)) rest.splice(rest.indexOf(size), 1);
  return rest;
}
