import { copyState, latestCheckpoint, restoreCheckpoint, saveCheckpoint, type Trainer } from '@circlet/training';
import { expect, it } from 'vitest';
import { countEvents } from '../src/index.ts';
import { temporaryFolder } from './support/run.ts';
import { firstDifference, logged, ramp } from './support/this-process.ts';
import { unfusedRecipe, twoRanks } from './support/trainers.ts';

const STEP = 7;

/** Gives every element of every tensor a value that depends on its place alone, also in a sharded head. */
async function patternOf(trainer: Trainer) {
  const { tensors } = await trainer.snapshot();
  const patterned = [...tensors].map(([name, tensor], index) => {
    const offset = (tensor.part?.firstRow ?? 0) * (tensor.shape[1] ?? 1);
    return [name, { ...tensor, values: ramp(tensor.values.length, 1_000 * (index + 1) + offset) }] as const;
  });
  return { step: STEP, tensors: new Map(patterned) };
}

/** Reads the state back from the GPU, and compares it with the pattern. */
async function expectPattern(trainer: Trainer): Promise<void> {
  const expected = await patternOf(trainer);
  const { result: state, events } = await logged(() => trainer.snapshot());
  const wrong = [...expected.tensors].filter(
    ([name, { values }]) => firstDifference(state.tensors.get(name)?.values ?? [], values) >= 0,
  );
  expect(wrong.map(([name]) => name)).toEqual([]);
  expect(state.step).toBe(STEP);
  const bytes = [...state.tensors.values()].reduce((sum, { values }) => sum + values.byteLength, 0);
  expect(countEvents(events).deviceToHost.bytes).toBe(bytes);
}

it.each([
  { saved: false, restored: false },
  { saved: true, restored: true },
  { saved: true, restored: false },
])('saves a checkpoint from the GPU and restores it there (sharded head: $saved, then $restored)', async (sharded) => {
  const folder = temporaryFolder();
  const about = { epoch: 1, recipe: 'name: small\n', sampler: null, random: null, metadata: {} };

  await using first = twoRanks(unfusedRecipe({ 'head.sharded': sharded.saved }));
  await first.onBoth(async ({ trainer, group }) => {
    await trainer.restore(await patternOf(trainer));
    await saveCheckpoint(trainer, group, folder, about);
  });

  await using second = twoRanks(unfusedRecipe({ 'head.sharded': sharded.restored }));
  const { path } = await latestCheckpoint(folder);
  await second.onBoth(({ trainer, group }) => restoreCheckpoint(trainer, group, path));
  for (const { trainer } of second.ranks) await expectPattern(trainer);
});

it("transfers one rank's state from its GPU to another's", async () => {
  await using job = twoRanks(unfusedRecipe({ movingAverage: { decay: 0.9 } }));
  const [source, receiver] = job.ranks;
  await source.trainer.restore(await patternOf(source.trainer));
  expect(await receiver.trainer.weightsHash()).not.toBe(await source.trainer.weightsHash());
  await job.onBoth(({ trainer, group }) => copyState(trainer, group, 0));
  await expectPattern(receiver.trainer);
});
