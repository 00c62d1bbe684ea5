import { expect, it } from 'vitest';
import { copies } from '../src/index.ts';
import { expectSumsToReturn } from './support/follow-sums.ts';
import { kernelsOf, logged } from './support/this-process.ts';
import { overriding, twoRanks, unfusedRecipe } from './support/trainers.ts';

it.each([
  { name: 'a replicated head', overrides: {} },
  { name: 'a sharded head', overrides: { 'head.sharded': true } },
  { name: 'a sharded and sampled head', overrides: { 'head.sharded': true, 'head.sampleRate': 0.5 } },
  { name: 'a pair-level loss', overrides: { losses: [{ kind: 'pair-circle', gamma: 16, margin: 0.4 }] } },
  { name: 'gradient accumulation', overrides: {}, microBatchesPerRank: 2 },
  { name: 'gradient accumulation and a sharded head', overrides: { 'head.sharded': true }, microBatchesPerRank: 2 },
  { name: 'bfloat16 buckets', overrides: { 'collective.bf16Buckets': { megabytes: 0.05 } } },
  { name: 'XLA and a sharded head', overrides: { xla: true, 'head.sharded': true } },
  { name: 'XLA and gradient caching', overrides: { xla: true, 'head.sharded': true }, microBatchesPerRank: 2 },
  { name: 'fp16 and AdamW', overrides: { precision: 'fp16', optimizer: { kind: 'adamw', learningRate: 1e-3 } } },
])('returns every sum of a step with $name to the GPU', async ({ overrides, microBatchesPerRank = 1 }) => {
  const pending = await expectSumsToReturn(unfusedRecipe(overrides), { microBatchesPerRank });
  expect(pending.finite).toBe(true);
});

it("returns SyncBatchNorm's statistics to the GPU", async () => {
  const { exchanges } = await expectSumsToReturn(unfusedRecipe({ 'model.batchNorm': 'synchronised' }));
  // IResNet10 has more than ten batch norms, and each exchanges its statistics in both passes.
  expect(exchanges.filter(({ lane }) => lane === 'urgent').length).toBeGreaterThan(20);
});

it('trains on after a step was abandoned while a rank waited for its peer', async () => {
  const abandon = new AbortController();
  await using job = twoRanks(unfusedRecipe(), {
    wrap: (group) =>
      overriding(group, {
        allReduce(buffers, options) {
          if (abandon.signal.aborted) return group.allReduce(buffers, options);
          abandon.abort();
          return Promise.resolve();
        },
      }),
  });
  const [first] = job.ranks;
  const weights = await first.trainer.weightsHash();
  await expect(first.gradients(abandon.signal)).rejects.toMatchObject({ name: 'RunAbandonedError' });
  expect(await first.trainer.weightsHash()).toBe(weights);
  await job.onBoth(async (rank) => rank.trainer.apply(await rank.gradients()));
  expect(job.ranks.map(({ trainer }) => trainer.step)).toEqual([1, 1]);
});

it('embeds images on the GPU, and reads back only the embeddings', async () => {
  await using job = twoRanks(unfusedRecipe());
  const embed = (): Promise<Float32Array> => job.ranks[0].trainer.embed(new Uint8Array(32 * 16 * 16 * 3), 32);
  await embed();
  const { result, events } = await logged(embed);
  expect(result).toHaveLength(32 * 32);
  expect(kernelsOf(events)).toContain('cudnnBackendExecute');
  const beyondScalars = copies(events, 'deviceToHost').filter(({ bytes }) => bytes > 4);
  expect(beyondScalars).toMatchObject([{ bytes: result.byteLength }]);
});

// TensorFlow runs int32 ops on the host whatever the device, so one such op moves its operands and results across the bus.
it.each([
  { name: 'a replicated head', overrides: {} },
  { name: 'a sharded head', overrides: { 'head.sharded': true } },
  { name: 'a sharded and sampled head', overrides: { 'head.sharded': true, 'head.sampleRate': 0.5 } },
  { name: 'ArcFace', overrides: { losses: [{ kind: 'arcface', scale: 16, margin: 0.2 }] } },
  { name: 'softmax', overrides: { losses: [{ kind: 'softmax' }] } },
])('moves no class mask and no weights between host and GPU in a step with $name', async ({ overrides }) => {
  const numClasses = 20_000;
  const exchanged = new Set<number>();
  await using job = twoRanks(unfusedRecipe({ ...overrides, 'batch.global': 64 }), {
    numClasses,
    wrap: (group) =>
      overriding(group, {
        allReduce(buffers, options) {
          for (const { byteLength } of [buffers].flat()) exchanged.add(byteLength);
          return group.allReduce(buffers, options);
        },
      }),
  });
  const step = (): Promise<void[]> => job.onBoth(async (rank) => rank.trainer.apply(await rank.gradients()));
  // Each step hashes another slice of the replica, and the first run of each program uploads its constants.
  for (let slice = 0; slice < job.ranks[0].trainer.replica.numSlices; slice++) await step();
  const { events } = await logged(step);
  // A step may move one int32 for each class. The smallest class mask here has 64 × 5,000 bytes.
  const large = [...copies(events, 'hostToDevice'), ...copies(events, 'deviceToHost')].filter(
    ({ bytes }) => bytes > 4 * numClasses && !exchanged.has(bytes),
  );
  expect(large).toEqual([]);
});
