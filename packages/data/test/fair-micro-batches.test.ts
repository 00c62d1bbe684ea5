import { expect, it } from 'vitest';
import { createSampler, type PlannedSampler, resumeSampler, type SamplerPlan, samplerState } from '../src/index.ts';
import { imagelessDataset } from './support/images.ts';

// The first 8 of the 24 classes are a data set of their own. Some classes have fewer than K images, and camera 0 has
// taken most of each class's.
const plain = imagelessDataset(Array.from({ length: 24 }, (_, c) => [3, 8, 90, 160][c % 4] as number));
const items = plain.items.map((item) => {
  const place = Number(item.id.split('/')[1]);
  return { ...item, place, sourceIndex: [0, 1, 0, 2, 0, 1][place % 6] as number };
});
const dataset = { ...plain, items };
const TRAITS: Record<string, (item: (typeof items)[number]) => boolean> = {
  'frequent camera': (item) => item.sourceIndex === 0,
  'rare camera': (item) => item.sourceIndex === 2,
  'data set': (item) => item.classIndex < 8,
  'first place': (item) => item.place === 0,
  'early place': (item) => item.place < 45,
};

const BATCH = 16;
const combinations = (options: Record<string, unknown[]>): object[] =>
  Object.entries(options).reduce<object[]>(
    (plans, [key, values]) => plans.flatMap((plan) => values.map((value) => ({ ...plan, [key]: value }))),
    [{}],
  );
const common = { shardSize: [2, 8], weights: [undefined, [{ numClasses: 8, weight: 3 }]] };
const switches = { acrossSources: [false, true], everyImage: [false, true], spreadClasses: [false, true] };
const plans = [
  ...combinations({ kind: ['shuffled', 'class-balanced'], globalBatch: [BATCH], ...common }),
  ...[2, 4].flatMap((K) =>
    combinations({ kind: ['pk'], classesPerBatch: [BATCH / K], imagesPerClass: [K], ...common, ...switches }),
  ),
].map((plan, seed) => ({ ...plan, seed }) as SamplerPlan);

const sum = (values: number[]) => values.reduce((total, value) => total + value, 0);
const microBatchesOf = (sampler: PlannedSampler, step: number) =>
  Array.from({ length: sampler.numShards }, (_, index) => [...sampler.shard(1, step, index)]);

/** Lists the traits of which some micro-batch's index gets an excess over an epoch, by more than 4.5 standard errors. */
function linkedTraits(sampler: PlannedSampler): string[] {
  const steps = Array.from({ length: sampler.stepsPerEpoch }, (_, step) => microBatchesOf(sampler, step));
  return Object.entries(TRAITS).flatMap(([name, has]) => {
    const excesses = steps.map((microBatches) => {
      const counts = microBatches.map((rows) => rows.filter((row) => has(items[row] as (typeof items)[number])).length);
      return counts.map((count) => count - sum(counts) / counts.length);
    });
    const error = Math.sqrt(sum(excesses.flat().map((excess) => excess ** 2)) / sampler.numShards);
    const totals = Array.from({ length: sampler.numShards }, (_, index) =>
      sum(excesses.map((step) => step[index] as number)),
    );
    return totals.some((total) => Math.abs(total) > 4.5 * error) ? [name] : [];
  });
}

it("links no micro-batch's index to a camera, a data set or a place in a class, with any options", () => {
  for (const plan of plans) expect(linkedTraits(createSampler(dataset, plan)), JSON.stringify(plan)).toEqual([]);
});

const pk = { kind: 'pk', seed: 1, classesPerBatch: 4, imagesPerClass: 4, shardSize: 1, spreadClasses: true } as const;

it.each([
  [{ acrossSources: true }, 'frequent camera'],
  [{ everyImage: true }, 'data set'],
])('with %o, draws the same images without shuffleBatch, but linked to the %s', (options, trait) => {
  const unshuffled = createSampler(dataset, { ...pk, ...options, shuffleBatch: false });
  const imagesOf = (sampler: PlannedSampler) => microBatchesOf(sampler, 5).flat().sort();
  expect(imagesOf(unshuffled)).toEqual(imagesOf(createSampler(dataset, { ...pk, ...options })));
  expect(linkedTraits(unshuffled)).toContain(trait);
});

it('resumes in the order that was saved', () => {
  const plan = { ...pk, acrossSources: true };
  const sampler = createSampler(dataset, plan);
  const state = samplerState(dataset, sampler, 0);
  expect(microBatchesOf(resumeSampler(dataset, state).sampler, 5)).toEqual(microBatchesOf(sampler, 5));
  // A release without `shuffleBatch` drew this batch.
  expect(microBatchesOf(resumeSampler(dataset, { ...state, plan }).sampler, 5).flat()).toEqual([
    820, 621, 1059, 788, 867, 586, 1072, 791, 863, 608, 1082, 789, 882, 601, 1111, 790,
  ]);
});
