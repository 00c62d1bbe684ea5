import type { OverrideValue } from '@circlet/recipe';
import type { Variable } from '@circlet/tensorflow';
import { firstInTest } from '@circlet/testing/cases';
import { temporaryFolder } from '@circlet/testing/folders';
import { batchOf } from '@circlet/testing/images';
import { describe, expect, it } from 'vitest';
import { copyState, latestCheckpoint, restoreCheckpoint, saveCheckpoint, type TrainerState } from '../src/index.ts';
import { LOSS_SCALING, lossScaling } from '../src/step/loss-scaling.ts';
import { type Cluster, cluster, largestDifference } from './support/cluster.ts';
import { LOSSES, tinyRecipe } from './support/tiny-recipe.ts';

type Overrides = Readonly<Record<string, OverrideValue>>;

const ABOUT = { epoch: 1, recipe: 'name: tiny\n', sampler: null, random: null, metadata: {} };
const batches = [1, 2, 3].map((seed) => batchOf({ size: 16, numClasses: 4, seed }));
const [batch] = batches as [(typeof batches)[0]];

function workers(overrides: Overrides = {}, numWorkers = 1, numMicroBatches = numWorkers): Cluster {
  const recipe = tinyRecipe({ 'optimizer.learningRate': 2e-3, precision: 'fp16', ...overrides });
  return cluster({ recipe, numWorkers, numMicroBatches });
}

const scalingOf = ({ tensors }: TrainerState): number[] => [...(tensors.get(LOSS_SCALING)?.values ?? [])];

async function setScale({ trainers }: Cluster, scale: number, tensors: TrainerState['tensors'] = new Map()) {
  for (const trainer of trainers) {
    const state = await trainer.snapshot();
    const scaling = { shape: [2], values: Float32Array.of(scale, 0) };
    await trainer.restore({ ...state, tensors: new Map([...state.tensors, ...tensors, [LOSS_SCALING, scaling]]) });
  }
}

describe('fp16 trains as fp32 does', () => {
  const outcome = async (overrides: Overrides, numMicroBatches: number) => {
    await using own = workers(overrides, 2, numMicroBatches);
    const losses: number[] = [];
    for (const each of batches) losses.push((await own.step(each))[0]?.loss ?? NaN);
    const hashes = await Promise.all(own.trainers.map((trainer) => trainer.weightsHash()));
    expect(new Set(hashes).size).toBe(1);
    return { losses, state: (await own.snapshots())[0] as TrainerState };
  };

  it.each(
    firstInTest(1, [
      // A loss of 1e-7 has gradients that fp16 would make zero; the rate makes up for it.
      ['small gradients', { losses: [{ ...LOSSES['class-circle'], weight: 1e-7 }], 'optimizer.learningRate': 2e4 }, 2],
      ['pair-level, gathered in the step', { losses: [LOSSES['pair-circle']] }, 2],
      ['class-level', {}, 2],
      ['all shards at once', { 'batch.keepActivations': true }, 4],
    ]),
  )('%s', async (_name, overrides, numMicroBatches) => {
    const exact = await outcome({ ...overrides, precision: 'fp32' }, numMicroBatches);
    const half = await outcome(overrides, numMicroBatches);
    // Eleven bits of mantissa in every product.
    exact.losses.forEach((loss, step) => expect(Math.abs((half.losses[step] ?? NaN) / loss - 1)).toBeLessThan(5e-3));
    expect(half.losses).not.toEqual(exact.losses);
    expect(largestDifference(exact.state, half.state)).toBeLessThan(5e-2);
  });
});

describe('the loss scale', () => {
  it('is halved until no gradient overflows on any rank, and the step equals one that started with that scale', async () => {
    await using own = workers({}, 2);
    await setScale(own, 2 ** 24);
    const pending = await own.step(batch);
    expect(pending.map(({ finite }) => finite)).toEqual([true, true]);
    const states = await own.snapshots();
    const [scale = NaN, steps] = scalingOf(states[0] as TrainerState);
    expect(scale).toBeLessThan(2 ** 20);
    expect(steps).toBe(1);
    await using other = workers({}, 2);
    await setScale(other, scale);
    await other.step(batch);
    expect(await other.snapshots()).toEqual(states);
  });

  it('stays unchanged if the loss is not finite, or if the gradients overflow at scale 1', async () => {
    await using own = workers({ losses: [{ ...LOSSES['class-circle'], weight: 1e9 }] });
    const [trainer] = own.trainers as [Cluster['trainers'][0]];
    await setScale(own, 4);
    const [overflow] = await own.gradients(batch);
    expect([overflow?.finite, Number.isFinite(overflow?.loss)]).toEqual([false, true]);
    trainer.discard(overflow!);
    expect(scalingOf(await trainer.snapshot())).toEqual([4, 0]);
    await setScale(own, 4, new Map([['fc.weight', { shape: [32, 8], values: new Float32Array(256).fill(NaN) }]]));
    const [broken] = await own.gradients(batch);
    expect([broken?.finite, broken?.loss]).toEqual([false, NaN]);
    trainer.discard(broken!);
  });

  it('is stored in checkpoints and copied to joining workers', async () => {
    await using folder = await temporaryFolder();
    await using own = workers({}, 2);
    await setScale({ ...own, trainers: own.trainers.slice(0, 1) }, 2 ** 9);
    await Promise.all(own.trainers.map((trainer, rank) => copyState(trainer, own.groups[rank]!, 0)));
    await own.step(batch);
    await Promise.all(
      own.trainers.map((trainer, rank) => saveCheckpoint(trainer, own.groups[rank]!, folder.path, ABOUT)),
    );
    const [saved, joined] = await own.snapshots();
    expect(scalingOf(saved!)).toEqual([2 ** 9, 1]);
    expect(joined).toEqual(saved);
    const { path } = (await latestCheckpoint(folder.path))!;
    const resume = async (into: Cluster): Promise<TrainerState> => {
      await Promise.all(into.trainers.map((trainer, rank) => restoreCheckpoint(trainer, into.groups[rank]!, path)));
      return (await into.snapshots())[1]!;
    };
    await using resumed = workers({}, 2);
    expect(await resume(resumed)).toEqual(saved);
    // A run that goes on in another precision has no use for it.
    await using exact = workers({ precision: 'fp32' }, 2);
    const { tensors } = await resume(exact);
    expect(tensors.get('head.weight')).toEqual(saved!.tensors.get('head.weight'));
    expect(tensors.has(LOSS_SCALING)).toBe(false);
    // And one that comes from there begins with the first.
    await Promise.all(
      exact.trainers.map((trainer, rank) => saveCheckpoint(trainer, exact.groups[rank]!, folder.path, ABOUT)),
    );
    await using back = workers({}, 2);
    expect(scalingOf(await resume(back))).toEqual([2 ** 16, 0]);
  });

  it('is doubled after 2,000 steps in a row, to 2²⁴ at most', () => {
    const written: number[][] = [];
    const scaling = lossScaling({ write: (values: Float32Array) => written.push([...values]) } as unknown as Variable);
    const apply = (steps: number) => {
      for (let step = 0; step < steps; step++) scaling.applied(scaling.scale);
      return written.at(-1);
    };
    expect(apply(1_999)).toEqual([2 ** 16, 1_999]);
    scaling.applied(2 ** 15);
    expect(apply(1_998)).toEqual([2 ** 15, 1_999]);
    expect(apply(1)).toEqual([2 ** 16, 0]);
    expect(apply(9 * 2_000)).toEqual([2 ** 24, 0]);
  });
});
