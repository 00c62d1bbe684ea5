import { memoryGroups } from '@circlet/collective';
import { applyOverrides, formatRecipe, type OverrideValue, parseRecipe, presetText } from '@circlet/recipe';
import { tensorflowEngine } from '@circlet/tensorflow';
import { temporaryFolder } from '@circlet/testing/folders';
import { batchOf, shardsOf } from '@circlet/testing/images';
import { describe, expect, it } from 'vitest';
import {
  copyState,
  latestCheckpoint,
  type PendingStep,
  assignMicroBatches,
  restoreCheckpoint,
  saveCheckpoint,
  type Trainer,
} from '../../src/index.ts';
import { numValues } from '../../src/plan/model.ts';
import { allReducedParameters, planTraining } from '../../src/plan/training-plan.ts';
import { totalsLength } from '../../src/step/gradient-programs.ts';
import { LOSS_SCALING } from '../../src/step/loss-scaling.ts';
import { type Cluster, cluster, largestDifference, testRuntime } from '../support/cluster.ts';
import { LOSSES, tinyRecipe } from '../support/tiny-recipe.ts';

type Overrides = Readonly<Record<string, OverrideValue>>;

const OFF = { 'collective.powerSGD': null };
const ABOUT = { epoch: 1, recipe: 'name: tiny\n', sampler: null, random: null, metadata: {} };
const batch = (seed: number) => batchOf({ size: 16, numClasses: 4, seed });

function workers(overrides: Overrides = {}, numWorkers = 2, numMicroBatches = numWorkers): Cluster {
  const recipe = tinyRecipe({
    'optimizer.learningRate': 2e-3,
    'collective.powerSGD': { rank: 1, startStep: 0 },
    ...overrides,
  });
  return cluster({ recipe, numWorkers, numMicroBatches, numClasses: 16 });
}

/** Returns the hash that all replicas must share. */
async function commonHash({ trainers }: Pick<Cluster, 'trainers'>): Promise<string> {
  const hashes = await Promise.all(trainers.map((trainer) => trainer.weightsHash()));
  expect(new Set(hashes).size).toBe(1);
  return hashes[0]!;
}

async function train(own: Cluster, ...seeds: number[]): Promise<string> {
  for (const seed of seeds) await own.step(batch(seed));
  return commonHash(own);
}

const isCompressed = ({ exchanges }: PendingStep): boolean => exchanges.some(({ name }) => name.startsWith('powersgd'));
const bytesOf = ({ exchanges }: PendingStep): number => exchanges.reduce((sum, { bytes }) => sum + bytes, 0);

describe('a recipe with collective.powerSGD', () => {
  it('sends at least 30 times fewer bytes for IResNet100 at the default rank', () => {
    const recipe = applyOverrides(parseRecipe(presetText('face-r100')), { 'collective.powerSGD': {} });
    const engine = tensorflowEngine(testRuntime());
    const options = { engine, recipe, numClasses: 1000, numMicroBatches: 2, totalSteps: 1, stepsPerEpoch: 1 };
    const plan = planTraining(options, { rank: 0, size: 2 });
    const { rank, stacks } = plan.compression!;
    const plain = numValues(allReducedParameters(plan)) + totalsLength(plan.model);
    // P travels twice.
    const saved = stacks.map(
      ({ names, rows, columns }) => names.length * (rows * columns - rank * (rows + 2 * columns)),
    );
    expect(plain / saved.reduce((rest, values) => rest - values, plain)).toBeGreaterThan(30);
  });

  it('is rejected together with deterministic', () => {
    const deterministic = { deterministic: true, threads: 1, 'batch.shardSize': 4 };
    expect(() => tinyRecipe({ ...deterministic, ...OFF })).not.toThrow();
    expect(() => tinyRecipe({ ...deterministic, 'collective.powerSGD': {} })).toThrow(/collective\.powerSGD/);
  });

  it('leaves no key in other recipes, whose text is part of the plan hash', () => {
    expect(JSON.stringify(tinyRecipe()) + formatRecipe(tinyRecipe())).not.toContain('powerSGD');
  });

  it.each([
    ['startStep', { 'collective.powerSGD': { rank: 1, startStep: 2 } }, {}],
    ['the end of a frozen backbone', {}, { 'freezeBackbone.steps': 2 }],
  ])('trains bit for bit as without it until %s', async (_name, own, both) => {
    await using compressed = workers({ ...own, ...both });
    await using plain = workers({ ...OFF, ...both });
    const planHash = compressed.trainers[0]!.planHash;
    expect(await train(compressed, 1, 2)).toBe(await train(plain, 1, 2));
    const [[small], [large]] = [await compressed.step(batch(3)), await plain.step(batch(3))];
    expect(bytesOf(small!)).toBeLessThan(bytesOf(large!) / 2);
    expect(await commonHash(compressed)).not.toBe(await commonHash(plain));
    // A worker that joins at step 0 must agree with those that are further.
    compressed.trainers[0]!.regroup(compressed.groups[0]!);
    expect(compressed.trainers[0]!.planHash).toBe(planHash);
  });

  it.each([
    ['gradient accumulation', {}],
    ['a sharded head', { 'head.sharded': true }],
    ['a pair-level loss', { losses: [LOSSES['pair-circle']] }],
    ['kept activations', { losses: [LOSSES['pair-circle']], 'batch.keepActivations': true }],
    ['SyncBatchNorm', { 'model.batchNorm': 'synchronised' }],
  ])('trains alike on 2 and 3 workers with %s', async (_name, overrides) => {
    await using two = workers(overrides, 2, 4);
    await using three = workers(overrides, 3, 4);
    expect(new Set(three.trainers.map(({ planHash }) => planHash)).size).toBe(1);
    for (const own of [two, three]) {
      await train(own, 1, 2);
      expect((await own.step(batch(3))).every(isCompressed)).toBe(true);
      await commonHash(own);
    }
    const [a, b] = [(await two.snapshots())[0]!, (await three.snapshots())[0]!];
    const tensors = new Map([...a.tensors].filter(([, { part }]) => part === undefined));
    expect(largestDifference({ ...a, tensors }, b)).toBeLessThan(1e-3);
  });

  it('compresses a replicated head, and leaves the gradient of a sharded one exact', async () => {
    const headAfterStep = async (overrides: Overrides) => {
      await using own = workers(overrides);
      await train(own, 1);
      return (await own.snapshots())[0]!.tensors.get('head.weight');
    };
    expect(await headAfterStep({})).not.toEqual(await headAfterStep(OFF));
    const sharded = { 'head.sharded': true };
    expect(await headAfterStep(sharded)).toEqual(await headAfterStep({ ...sharded, ...OFF }));
  });

  it('is unaffected by a discarded step, finite or not', async () => {
    await using own = workers();
    const expected = await train(own, 1, 2, 3);
    own.trainers.forEach((trainer) => trainer.startOver());
    await train(own, 1);
    const discard = (pending: PendingStep[]): boolean[] =>
      own.trainers.map((trainer, rank) => {
        trainer.discard(pending[rank]!);
        return pending[rank]!.finite;
      });
    expect(discard(await own.gradients(batch(9)))).toEqual([true, true]);
    // Rank 1's all-reduces receive NaN for one step.
    const group = own.groups[1]!;
    const poisoned = Object.create(group, {
      allReduce: {
        value: (buffers: Float32Array[], options: Parameters<typeof group.allReduce>[1]) => {
          if (options.name.startsWith('powersgd/p')) buffers[0]!.fill(NaN, 0, 1);
          return group.allReduce(buffers, options);
        },
      },
    }) as typeof group;
    own.trainers[1]!.regroup(poisoned);
    expect(discard(await own.gradients(batch(9)))).toEqual([false, false]);
    own.trainers[1]!.regroup(group);
    expect(await train(own, 2, 3)).toBe(expected);
  });

  it('is unaffected by a step that was abandoned between its two all-reduces', async () => {
    await using own = workers();
    const expected = await train(own, 1, 2, 3);
    own.trainers.forEach((trainer) => trainer.startOver());
    await train(own, 1);
    const abandon = new AbortController();
    const doomed = memoryGroups(2, { generation: 2 });
    const steps = own.trainers.map((trainer, rank) => {
      const group = doomed[rank]!;
      const allReduce: typeof group.allReduce = (buffers, options) => {
        if (options.name.startsWith('powersgd/q')) abandon.abort(new Error('a worker was lost'));
        return group.allReduce(buffers, options);
      };
      trainer.regroup(Object.create(group, { allReduce: { value: allReduce } }) as typeof group);
      return trainer.gradients([shardsOf(batch(9), 2)[rank]!], abandon.signal);
    });
    expect(await Promise.allSettled(steps)).toMatchObject([{ status: 'rejected' }, { status: 'rejected' }]);
    for (const group of doomed) await group[Symbol.asyncDispose]();
    own.trainers.forEach((trainer, rank) => trainer.regroup(own.groups[rank]!));
    expect(await train(own, 2, 3)).toBe(expected);
  });

  it('keeps its error buffers unscaled in fp16, and clean of attempts that overflowed', async () => {
    await using own = workers({ precision: 'fp16' });
    const stateAfter = async (scale: number) => {
      for (const trainer of own.trainers) {
        trainer.startOver();
        const { tensors } = await trainer.snapshot();
        tensors.get(LOSS_SCALING)!.values[0] = scale;
        await trainer.restore({ step: 0, tensors });
      }
      await train(own, 1, 2, 3);
      const [state] = await own.snapshots();
      const tensors = new Map([...state!.tensors].filter(([name]) => name !== LOSS_SCALING));
      return { step: 3, tensors, scale: state!.tensors.get(LOSS_SCALING)!.values[0]! };
    };
    const [overflowed, low] = [await stateAfter(2 ** 24), await stateAfter(2 ** 6)];
    expect(overflowed.scale).toBeLessThan(2 ** 24);
    expect(low.scale).toBe(2 ** 6);
    expect(largestDifference(low, overflowed)).toBeLessThan(1e-2);
  });

  it('resumes with empty error buffers, from checkpoints that are those of an uncompressed run', async () => {
    await using folder = await temporaryFolder();
    await using own = workers();
    await using plain = workers(OFF);
    const saved = await train(own, 1, 2);
    await Promise.all(own.trainers.map((each, rank) => saveCheckpoint(each, own.groups[rank]!, folder.path, ABOUT)));
    const uninterrupted = await train(own, 3);
    const { path } = (await latestCheckpoint(folder.path))!;
    const resume = async (into: Cluster): Promise<Cluster> => {
      await Promise.all(into.trainers.map((each, rank) => restoreCheckpoint(each, into.groups[rank]!, path)));
      expect(await commonHash(into)).toBe(saved);
      return into;
    };
    await resume(plain);
    await using fresh = workers();
    const resumed = await train(await resume(fresh), 3);
    expect(resumed).not.toBe(uninterrupted);
    expect(await train(await resume(own), 3)).toBe(resumed);
  });

  it('keeps replicas equal over resizes, and drops the error buffers of a worker that trained alone', async () => {
    await using own = workers({}, 3, 4);
    let generation = 1;
    const step = async (trainers: readonly Trainer[], seed: number, receivers: number[] = []) => {
      const groups = memoryGroups(trainers.length, { generation: ++generation });
      const shards = shardsOf(batch(seed), 4);
      const steps = assignMicroBatches(4, trainers.length).map(async ({ first, count }, rank) => {
        const trainer = trainers[rank]!;
        trainer.regroup(groups[rank]!);
        if (receivers.length > 0) await copyState(trainer, groups[rank]!, 0, receivers);
        const pending = await trainer.gradients(shards.slice(first, first + count));
        await trainer.apply(pending);
        return isCompressed(pending);
      });
      expect(await Promise.all(steps)).toEqual(trainers.map(() => trainers.length > 1));
      for (const group of groups) await group[Symbol.asyncDispose]();
      return commonHash({ trainers });
    };
    const [a, b, c] = own.trainers as [Trainer, Trainer, Trainer];
    await step([a, b, c], 1);
    await step([a, c], 2);
    // The worker that returns starts from the seed's warm start, and the others from their own.
    await step([a, b, c], 3, [1]);
    await step([a], 4);
    const alone = await a.snapshot();
    const regrown = await step([a, b], 5, [1]);
    await a.restore(alone);
    expect(await step([a, b], 5, [1])).toBe(regrown);
  });
});
