import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Dataset } from '../../src/contract.ts';
import { pkSampler } from '../../src/samplers/pk.ts';
import { sampleEachClass } from '../../src/samplers/sample-each-class.ts';

function datasetOf(sizes: readonly number[]) {
  const labels = sizes.flatMap((size, classIndex) => new Array<number>(size).fill(classIndex));
  const items = labels.map((classIndex, item) => ({ id: String(item), classIndex }));
  return { labels, name: 'made up', classes: sizes.map(String), items: items as unknown as Dataset['items'] };
}

function epochOf(sizes: readonly number[], P: number, K: number, seed: number, epoch = 0): number[][] {
  const plan = { seed, classesPerBatch: P, imagesPerClass: K, shardSize: P * K, everyImage: true };
  const sampler = pkSampler(datasetOf(sizes), plan);
  return Array.from({ length: sampler.stepsPerEpoch }, (_, step) => [...sampler.shard(epoch, step, 0)]);
}

it('visits every image exactly once where the sizes allow it, in another order each epoch', () => {
  const sizes = [16, 4, 4, 8, 12, 4];
  expect(
    epochOf(sizes, 3, 4, 1)
      .flat()
      .sort((a, b) => a - b),
  ).toEqual([...new Array(48).keys()]);
  expect(epochOf(sizes, 3, 4, 1)).toEqual(epochOf(sizes, 3, 4, 1));
  expect(epochOf(sizes, 3, 4, 1, 1)).not.toEqual(epochOf(sizes, 3, 4, 1));
});

it('fills as many batches of P different classes as a long tail allows, and repeats only within a small class', async () => {
  const sizesOf = fc.array(fc.oneof(fc.integer({ min: 2, max: 9 }), fc.integer({ min: 2, max: 90 })), { minLength: 5 });
  await fc.assert(
    fc.property(
      sizesOf,
      fc.integer({ min: 1, max: 5 }),
      fc.integer({ min: 2, max: 4 }),
      fc.nat(),
      (sizes, P, K, seed) => {
        const { labels } = datasetOf(sizes);
        const batches = epochOf(sizes, P, K, seed);
        for (const batch of batches) expect(new Set(batch.map((item) => labels[item])).size).toBe(P);
        const distinct = batches.flatMap((batch) => [...new Set(batch)]);
        expect(new Set(distinct).size).toBe(distinct.length);
        const more = batches.length + 1;
        const available = sizes.reduce((sum, size) => sum + Math.min(more, Math.max(1, Math.floor(size / K))), 0);
        expect(available).toBeLessThan(more * P);
      },
    ),
    { seed: 1, numRuns: 100 },
  );
});

it('samples a bounded number of different images of each class', () => {
  const dataset = datasetOf([1, 9, 3, 40]);
  const sample = [...sampleEachClass(dataset, 3, 1)];
  expect(new Set(sample).size).toBe(10);
  expect(sample.map((item) => dataset.labels[item]).sort()).toEqual([0, 1, 1, 1, 2, 2, 2, 3, 3, 3]);
  expect([...sampleEachClass(dataset, 3, 2)]).not.toEqual(sample);
});
