import { temporaryFolder } from '@circlet/testing/folders';
import { batchOf } from '@circlet/testing/images';
import { describe, expect, it } from 'vitest';
import { latestCheckpoint, restoreCheckpoint, saveCheckpoint, type TrainerState } from '../src/index.ts';
import { type Cluster, cluster, largestDifference } from './support/cluster.ts';
import { LOSSES, tinyRecipe } from './support/tiny-recipe.ts';

const STEM = ['conv1', 'bn1', 'prelu1'];
const batch = batchOf({ size: 16, numClasses: 4 });

function workers(frozen: readonly string[], overrides: Parameters<typeof tinyRecipe>[0] = {}): Cluster {
  const rateFactors = frozen.map((layer) => ({ layer, factor: 0 }));
  const optimizer = { kind: 'adamw', learningRate: 0.01, weightDecay: 0.1, rateFactors };
  const recipe = tinyRecipe({ optimizer, movingAverage: { decay: 0.5 }, ...overrides });
  return cluster({ recipe, numWorkers: 2, numMicroBatches: 4 });
}

async function stateOf(job: Cluster): Promise<TrainerState> {
  return (await job.snapshots())[1] as TrainerState;
}

function only({ step, tensors }: TrainerState, names: RegExp): TrainerState {
  return { step, tensors: new Map([...tensors].filter(([name]) => names.test(name))) };
}

/** Takes a step, and returns the bytes of the gradient buckets that it all-reduced. */
async function bucketBytesOfStep(job: Cluster): Promise<number> {
  const [pending] = await job.step(batch);
  const buckets = pending?.exchanges.filter(({ name }) => name.startsWith('bucket')) ?? [];
  return buckets.reduce((sum, { bytes }) => sum + bytes, 0);
}

describe('layers with a rate factor of 0', () => {
  it('get no backward pass, state or all-reduce, and the others train as before', async () => {
    await using whole = workers([]);
    await using partly = workers(STEM);
    const before = await stateOf(partly);
    // The stem has a 3×3×3×6 filter and three vectors of 6.
    expect((await bucketBytesOfStep(whole)) - (await bucketBytesOfStep(partly))).toBe(4 * (162 + 18));
    // A rank's 8 images save the filter gradient of conv1 (4×4 outputs), and the input gradient of conv2 (2×2).
    const [wholeFlops, partlyFlops] = [whole, partly].map(({ trainers }) => trainers[0]?.flopsPerStep ?? NaN);
    expect(wholeFlops! - partlyFlops!).toBe(2 * 8 * (16 * 162 + 4 * 432));
    const after = await stateOf(partly);
    const stem = /(conv1|bn1|prelu1)\.(weight|bias)$/;
    expect([...only(after, stem).tensors.keys()]).toEqual(['conv1.weight', 'bn1.weight', 'bn1.bias', 'prelu1.weight']);
    expect(only(after, stem).tensors).toEqual(only(before, stem).tensors);
    expect(largestDifference(only(after, /2\.|3\.|fc|head|running/), await stateOf(whole))).toBeLessThan(1e-4);
  });

  it('may be the whole model, whose running statistics still follow the data', async () => {
    await using job = workers([...STEM, 'conv2', 'bn2', 'prelu2', 'fc', 'bn3', 'head']);
    const before = await stateOf(job);
    expect(await bucketBytesOfStep(job)).toBe(0);
    const after = await stateOf(job);
    expect(only(after, /weight|bias/).tensors).toEqual(only(before, /weight|bias/).tensors);
    expect(only(after, /running/).tensors).not.toEqual(only(before, /running/).tensors);
  });

  it('may differ from those of the checkpoint that is resumed', async () => {
    await using folder = await temporaryFolder();
    await using first = workers(STEM);
    await first.step(batch);
    const about = { epoch: 0, recipe: '', sampler: null, random: null, metadata: {} };
    const onAllRanks = ({ trainers, groups }: Cluster) => trainers.map((each, rank) => [each, groups[rank]!] as const);
    await Promise.all(onAllRanks(first).map((rank) => saveCheckpoint(...rank, folder.path, about)));
    const { path } = await latestCheckpoint(folder.path);
    await using second = workers(['fc']);
    await Promise.all(onAllRanks(second).map((rank) => restoreCheckpoint(...rank, path)));
    const [saved, { tensors }] = [await stateOf(first), await stateOf(second)];
    for (const [name, tensor] of saved.tensors) {
      // The stem begins to train, so all of Adam's moments start again with it.
      const expected = name.startsWith('optimizer/') ? { ...tensor, values: tensor.values.map(() => 0) } : tensor;
      expect(tensors.get(name), name).toEqual(name.includes('/fc.') ? undefined : expected);
    }
    expect(tensors.get('optimizer/first/conv1.weight')?.values).toEqual(new Float32Array(162));
    expect(tensors.get('average/conv1.weight')).toEqual(saved.tensors.get('conv1.weight'));

    await using withoutEma = workers([], { movingAverage: null });
    expect(await restoreCheckpoint(withoutEma.trainers[0]!, null, path)).toMatchObject({ hasNewMoments: true });
    await saveCheckpoint(withoutEma.trainers[0]!, null, `${folder.path}/plain`, about);
    const plain = await latestCheckpoint(`${folder.path}/plain`);
    expect(await restoreCheckpoint(second.trainers[0]!, null, plain.path)).not.toHaveProperty('hasNewMoments');
    const withNewEma = await second.trainers[0]!.snapshot();
    expect(withNewEma.tensors.get('average/bn2.bias')).toEqual(saved.tensors.get('bn2.bias'));
  });
});

it.each([
  ['a replicated head', {}, 4 * 4 * 8],
  ['a sharded head', { 'head.sharded': true, losses: [LOSSES['class-circle'], LOSSES['pair-circle']] }, 0],
])('freezeBackbone all-reduces no gradient of the backbone until it ends: %s', async (_, overrides, headBytes) => {
  await using job = workers([], { 'freezeBackbone.steps': 1, ...overrides });
  const before = await stateOf(job);
  expect(await bucketBytesOfStep(job)).toBe(headBytes);
  expect((await stateOf(job)).tensors.get('head.weight')).not.toEqual(before.tensors.get('head.weight'));
  expect(await bucketBytesOfStep(job)).toBeGreaterThan(4 * 850);
});
