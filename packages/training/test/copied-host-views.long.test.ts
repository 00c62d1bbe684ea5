import { type Group, memoryGroups } from '@circlet/collective';
import { type Engine, tensorflowEngine } from '@circlet/tensorflow';
import { batchOf } from '@circlet/testing/images';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { allReduceCheck } from '../src/index.ts';
import { cluster, largestDifference, testRuntime } from './support/cluster.ts';
import { LOSSES, tinyRecipe } from './support/tiny-recipe.ts';

// On a GPU the host sees a copy of a tensor. CIRCLET_COPY_HOST_VIEWS=1 makes that so on a CPU, where the arithmetic is real.

afterEach(() => void vi.unstubAllEnvs());

async function threeSteps(overrides: Parameters<typeof tinyRecipe>[0], numWorkers: number, copies: boolean) {
  vi.stubEnv('CIRCLET_COPY_HOST_VIEWS', copies ? '1' : undefined);
  const recipe = tinyRecipe({ 'optimizer.learningRate': 2e-3, ...overrides });
  await using workers = cluster({ recipe, numWorkers, numMicroBatches: 4 });
  for (const seed of [1, 2, 3]) await workers.step(batchOf({ size: 16, numClasses: 4, seed }));
  const hashes = await Promise.all(workers.trainers.map((trainer) => trainer.weightsHash()));
  expect(new Set(hashes).size, 'different replicas').toBe(1);
  const [state] = await workers.snapshots();
  // Each rank has its own rows of a sharded head. The backbone's weights depend on all of them.
  const shared = [...state!.tensors].filter(([name]) => !(recipe.head.sharded && name.includes('head')));
  return { ...state!, tensors: new Map(shared) };
}

describe('when every host view of a tensor is a copy', () => {
  it.each([
    ['a replicated head and gathered pairs', { losses: [LOSSES['class-circle'], LOSSES['pair-circle']] }, 5e-5],
    ['a sharded head and SyncBatchNorm', { 'head.sharded': true, 'model.batchNorm': 'synchronised' }, 5e-5],
    ['the deterministic mode', { deterministic: true, threads: 1, 'batch.shardSize': 4 }, 0],
  ])('1, 2 and 4 workers agree with one ordinary worker under %s', async (_name, overrides, tolerance) => {
    const ordinary = await threeSteps(overrides, 1, false);
    for (const numWorkers of [1, 2, 4]) {
      const copied = await threeSteps(overrides, numWorkers, true);
      expect(largestDifference(ordinary, copied), `${numWorkers} workers`).toBeLessThanOrEqual(tolerance);
    }
  });
});

describe('the all-reduce self-check', () => {
  async function outcomes(size: number, change: (engine: Engine, group: Group) => [Engine, Group]) {
    const groups = memoryGroups(size, { generation: 1 });
    const results = await Promise.all(
      groups.map(async (real) => {
        const [engine, group] = change(tensorflowEngine(testRuntime()), real);
        using check = allReduceCheck(engine);
        return await check.run(group).then(
          () => 'passed',
          (error: { code: string }) => error.code,
        );
      }),
    );
    for (const group of groups) await group[Symbol.asyncDispose]();
    return results;
  }

  it.each([1, 3])('passes on %i ranks whose host views are copies', async (size) => {
    vi.stubEnv('CIRCLET_COPY_HOST_VIEWS', '1');
    expect(await outcomes(size, (engine, group) => [engine, group])).toEqual(Array(size).fill('passed'));
  });

  it.each([1, 2])('fails on %i ranks if the sum never returns to the program', async (size) => {
    const losingSums = (engine: Engine): Engine => ({
      ...engine,
      compile(definition) {
        const program = engine.compile(definition);
        const run: typeof program.run = (inputs, options) => {
          const real = options!.collectives!;
          const allReduce: typeof real.allReduce = (port, buffers, signal) =>
            real.allReduce(
              port,
              buffers.map((buffer) => buffer.slice()),
              signal,
            );
          return program.run(inputs, { collectives: { ...real, allReduce } });
        };
        return { ...program, run };
      },
    });
    const codes = await outcomes(size, (engine, group) => [losingSums(engine), group]);
    expect(codes).toEqual(Array(size).fill('CIRCLET_TRAINING_ALL_REDUCE'));
  });

  it('fails on the rank that receives one wrong element', async () => {
    const damaging = (group: Group): Group =>
      ({
        rank: group.rank,
        size: group.size,
        async allReduce(buffers: Float32Array[], options) {
          await group.allReduce(buffers, options);
          if (group.rank === 1) buffers[0]![16_383]! += 1;
        },
      }) as Group;
    const codes = await outcomes(2, (engine, group) => [engine, damaging(group)]);
    expect(codes).toEqual(['passed', 'CIRCLET_TRAINING_ALL_REDUCE']);
  });
});
