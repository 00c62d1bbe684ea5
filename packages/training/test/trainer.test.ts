import { firstInTest } from '@circlet/testing/cases';
import { batchOf, shardsOf } from '@circlet/testing/images';
import { failure } from '@circlet/testing/matchers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { modelTensors, type TrainerState } from '../src/index.ts';
import { cluster } from './support/cluster.ts';
import { tinyNetwork } from './support/tiny-network.ts';
import { LOSSES, tinyRecipe } from './support/tiny-recipe.ts';
import { batch, trainerOf, valuesOf } from './support/tiny-trainer.ts';

describe('training', () => {
  // Losses are computed in fp32 in either precision (test/precision), so that one of each level shows the other.
  const circles = ['pair-circle', 'class-circle'];
  const others = Object.keys(LOSSES).filter((name) => !circles.includes(name));
  const cases = [
    ['pair-circle', 'fp32'],
    ['class-circle', 'bf16'],
    ['pair-circle', 'bf16'],
    ['class-circle', 'fp32'],
    ...others.map((name) => [name, 'fp32']),
  ] as [keyof typeof LOSSES, string][];
  it.each(firstInTest(2, cases))('lowers %s in %s', async (name, precision) => {
    // Pairs: n-pair takes no other batches.
    const pairs = batchOf({ size: 16, numClasses: 8 });
    const recipe = tinyRecipe({
      precision,
      losses: [LOSSES[name]],
      'data.sampler': { P: 8, K: 2 },
      'head.sharded': name === 'proxy-anchor',
      optimizer: { kind: 'sgd', learningRate: 0.02, clipNorm: 5 },
    });
    await using trainer = trainerOf(recipe, { numClasses: 8 });
    const losses: number[] = [];
    for (let step = 0; step < 30; step += 1) {
      const pending = await trainer.gradients([pairs]);
      expect(pending.finite, `${name}, step ${step}`).toBe(true);
      losses.push(pending.loss);
      await trainer.apply(pending);
    }
    expect(losses.at(-1), `${name}: ${losses[0]} at the start`).toBeLessThan(0.7 * (losses[0] ?? NaN));
  });

  it('reports a sample of similarities in the first step, and then once a second', async () => {
    // The clock stands still, so a slow step cannot bring the next sample forward.
    vi.useFakeTimers({ toFake: ['performance'] });
    onTestFinished(() => void vi.useRealTimers());
    // Each sample has 3 positives and 12 negatives. The class-level loss gets the same embeddings as the first case.
    const batchCosines = new Map<number, number>();
    // With whole batches, cached over shards, and against class weights.
    for (const [losses, numMicroBatches, numPositive, numNegative] of [
      [[LOSSES['pair-circle']], 1, 3, 12],
      [[LOSSES['pair-circle']], 2, 3, 12],
      [[LOSSES['class-circle']], 1, 1, 3],
    ] as const) {
      await using trainer = trainerOf(tinyRecipe({ losses: [...losses] }), { numMicroBatches });
      const shards = shardsOf(batch, numMicroBatches);
      const first = await trainer.gradients(shards);
      const anchors = first.similarities ?? [];
      expect(anchors.length).toBe(16);
      for (const { positive, negative } of anchors) {
        expect([positive.length, negative.length]).toEqual([numPositive, numNegative]);
        expect([...positive, ...negative].every((s) => Math.abs(s) <= 1 + 1e-6)).toBe(true);
      }
      const mean = (values: readonly number[]): number => values.reduce((sum, s) => sum + s, 0) / values.length;
      // Of so small a batch the sample is all of it.
      expect(mean(anchors.flatMap(({ positive }) => positive))).toBeCloseTo(first.statistics.meanPositive, 5);
      expect(mean(anchors.flatMap(({ negative }) => negative))).toBeCloseTo(first.statistics.meanNegative, 5);
      if (numPositive === 3)
        batchCosines.set(
          numMicroBatches,
          mean(anchors.flatMap(({ positive, negative }) => [...positive, ...negative])),
        );
      expect(first.meanBatchCosine).toBeCloseTo(batchCosines.get(numMicroBatches) as number, 5);
      await trainer.apply(first);
      const soon = await trainer.gradients(shards);
      expect(soon.similarities).toBeNull();
      trainer.discard(soon);
      vi.advanceTimersByTime(1_001);
      const later = await trainer.gradients(shards);
      expect(later.similarities).toHaveLength(16);
      trainer.discard(later);
      expect(trainer.flopsPerStep).toBeGreaterThan(0);
    }
  });

  it('draws a new dropout mask in every step, and the same one for a repeated step', async () => {
    const network = tinyNetwork({ dropoutRate: 0.5 });
    const losses = [];
    await using trainer = trainerOf(tinyRecipe(), { network });
    for (const step of [0, 0, 1]) {
      await trainer.restore({ ...(await trainer.snapshot()), step });
      const pending = await trainer.gradients([batch]);
      losses.push(pending.loss);
      trainer.discard(pending);
    }
    expect(losses[1]).toBe(losses[0]);
    expect(losses[2]).not.toBe(losses[0]);
  });
});

describe('gradients and apply', () => {
  it('computing gradients changes no state, even if it is aborted', async () => {
    await using trainer = trainerOf();
    const hash = await trainer.weightsHash();
    const pending = await trainer.gradients([batch]);
    expect(await trainer.weightsHash()).toBe(hash);
    const controller = new AbortController();
    controller.abort();
    await expect(trainer.gradients([batch], controller.signal)).rejects.toThrow(
      failure('CIRCLET_TENSORFLOW_ABANDONED'),
    );
    const again = await trainer.gradients([batch]);
    expect(again.loss).toBe(pending.loss);
    trainer.discard(pending);
    await trainer.apply(again);
    expect(trainer.step).toBe(1);
    expect(await trainer.weightsHash()).not.toBe(hash);
  });

  it('a gradient that is not finite is reported, and discarding it keeps the weights', async () => {
    await using trainer = trainerOf();
    const state = await trainer.snapshot();
    const broken = new Map(state.tensors);
    broken.set('fc.weight', { shape: [32, 8], values: new Float32Array(256).fill(NaN) });
    await trainer.restore({ step: 0, tensors: broken });
    const pending = await trainer.gradients([batch]);
    expect(pending.finite).toBe(false);
    trainer.discard(pending);
    await trainer.restore(state);
    const healthy = await trainer.gradients([batch]);
    expect(healthy.finite).toBe(true);
    trainer.discard(healthy);
  });

  it('running statistics take the mean over micro-batches once a step, with momentum 0.1', async () => {
    const shards = shardsOf(batch, 2);
    const recipe = tinyRecipe();
    await using both = trainerOf(recipe, { numMicroBatches: 2 });
    await both.apply(await both.gradients(shards));
    const alone = await Promise.all(
      shards.map(async (shard) => {
        await using one = trainerOf(tinyRecipe({ 'batch.global': 8 }));
        await one.apply(await one.gradients([shard]));
        return one.snapshot();
      }),
    );
    const state = await both.snapshot();
    for (const name of ['bn1.running_mean', 'bn1.running_var', 'bn3.running_var']) {
      const [first, second] = alone.map((one) => valuesOf(one, name));
      // Each alone is 0.9 · initial + 0.1 · its own statistics, so their mean is what both should have.
      valuesOf(state, name).forEach((value, i) =>
        expect(value, name).toBeCloseTo(((first?.[i] ?? NaN) + (second?.[i] ?? NaN)) / 2, 5),
      );
      expect([...valuesOf(state, name)]).not.toEqual([...(first ?? [])]);
    }
  });

  it('a frozen backbone stays as it is while the head learns, and then trains too', async () => {
    await using trainer = trainerOf(
      tinyRecipe({ 'freezeBackbone.steps': 2, optimizer: { kind: 'adamw', learningRate: 0.01 } }),
    );
    const states = [await trainer.snapshot()];
    for (let step = 0; step < 3; step += 1) {
      await trainer.apply(await trainer.gradients([batch]));
      states.push(await trainer.snapshot());
    }
    const at = (step: number, name: string) => [...valuesOf(states[step] as TrainerState, name)];
    expect(at(2, 'conv1.weight')).toEqual(at(0, 'conv1.weight'));
    expect(at(1, 'head.weight')).not.toEqual(at(0, 'head.weight'));
    // Adam's first update is the learning rate in the direction of the gradient's sign.
    at(3, 'bn1.weight').forEach((value, i) =>
      expect(Math.abs(value - (at(2, 'bn1.weight')[i] ?? NaN))).toBeCloseTo(0.01, 4),
    );
  });

  it('a frozen start keeps the statistics of its layers, and trains the others from the first step', async () => {
    const freezeBackbone = { steps: 2, except: ['bn3'], keepStatistics: true };
    const optimizer = { kind: 'adam', learningRate: 0.01 };
    await using trainer = trainerOf(tinyRecipe({ freezeBackbone, optimizer }));
    await using withBatchStatistics = trainerOf(tinyRecipe({ 'freezeBackbone.steps': 2 }));
    const other = await withBatchStatistics.gradients([batch]);
    withBatchStatistics.discard(other);
    const [states, steps] = [[await trainer.snapshot()], [] as (typeof other)[]];
    for (let step = 0; step < 3; step += 1) {
      steps.push(await trainer.gradients([batch]));
      await trainer.apply(steps[step]!);
      states.push(await trainer.snapshot());
    }
    const change = (step: number, name: string) =>
      [...valuesOf(states[step + 1]!, name)].map((value, i) => Math.abs(value - valuesOf(states[step]!, name)[i]!));
    const changed = (step: number) =>
      [...states[0]!.tensors.keys()].filter((name) => !name.includes('/') && Math.max(...change(step, name)) > 0);
    for (const step of [0, 1])
      expect(changed(step)).toEqual(['bn3.weight', 'bn3.bias', 'head.weight', 'bn3.running_mean', 'bn3.running_var']);
    expect(changed(2)).toEqual(expect.arrayContaining(['conv1.weight', 'bn1.running_mean']));
    expect(steps[0]!.loss).not.toBeCloseTo(other.loss, 2);
    // Each layer's first update is the learning rate, and the second one with a steady gradient is too.
    for (const size of [...change(0, 'bn3.weight'), ...change(2, 'bn1.weight')]) expect(size).toBeCloseTo(0.01, 4);
    expect(Math.max(...change(1, 'bn3.weight'))).toBeCloseTo(0.01, 3);
    expect(steps.map(({ flops }) => flops! < trainer.flopsPerStep! / 2)).toEqual([true, true, false]);
  });

  it('loaded weights replace their EMA too, and nothing else', async () => {
    await using trainer = trainerOf(tinyRecipe({ movingAverage: { decay: 0.75 } }));
    await trainer.apply(await trainer.gradients([batch]));
    const { step, tensors } = await trainer.snapshot();
    const { shape, values } = tensors.get('fc.weight')!;
    const loaded = { shape, values: new Float32Array(values.length).fill(3) };
    trainer.loadWeights(new Map([['fc.weight', loaded]]));
    const expected = new Map([...tensors, ['fc.weight', loaded], ['average/fc.weight', loaded]]);
    expect(await trainer.snapshot()).toEqual({ step, tensors: expected });
  });

  it.each([
    { name: 'fc.weight', ema: { decay: 0.75 }, decays: [0.75, 0.75, 0.75] },
    { name: 'bn1.running_var', ema: { decay: 0.2, warmup: true, buffers: true }, decays: [1 / 10, 2 / 11, 0.2] },
  ])('the EMA $ema follows $name, and is used for embedding', async ({ name, ema, decays }) => {
    await using trainer = trainerOf(tinyRecipe({ movingAverage: ema }));
    let average = [...valuesOf(await trainer.snapshot(), name)];
    for (const decay of decays) {
      await trainer.apply(await trainer.gradients([batch]));
      const values = valuesOf(await trainer.snapshot(), name);
      average = average.map((value, i) => decay * value + (1 - decay) * (values[i] ?? NaN));
    }
    const state = await trainer.snapshot();
    expect(state.tensors.has('average/bn1.running_var')).toBe('buffers' in ema);
    valuesOf(state, `average/${name}`).forEach((value, i) => expect(value).toBeCloseTo(average[i] ?? NaN, 5));
    const embedded = await trainer.embed(batch.images, 16);
    await using plain = trainerOf();
    const tensors = new Map(
      [...modelTensors(state)].map(([name, tensor]) => [name, state.tensors.get(`average/${name}`) ?? tensor] as const),
    );
    const own = await plain.snapshot();
    await plain.restore({ step: 0, tensors: new Map([...own.tensors, ...tensors]) });
    expect(await plain.embed(batch.images, 16)).toEqual(embedded);
  });
});

describe('embedding', () => {
  it('uses the current weights after a step and after a restore', async () => {
    await using trainer = trainerOf();
    const initial = await trainer.snapshot();
    const before = await trainer.embed(batch.images, 16);
    expect(await trainer.embed(batch.images, 16)).toEqual(before);
    await trainer.apply(await trainer.gradients([batch]));
    const after = await trainer.embed(batch.images, 16);
    expect(after).not.toEqual(before);
    await trainer.restore(initial);
    expect(await trainer.embed(batch.images, 16)).toEqual(before);
  });

  it('does not depend on the other images of the batch', async () => {
    await using trainer = trainerOf();
    const many = batchOf({ size: 70, numClasses: 5, seed: 9 });
    const all = await trainer.embed(many.images, 70);
    expect(all.length).toBe(70 * 8);
    const last = await trainer.embed(many.images.subarray(69 * 192), 1);
    last.forEach((value, i) => expect(value).toBeCloseTo(all[69 * 8 + i] ?? NaN, 5));
    expect((await trainer.embed(new Uint8Array(), 0)).length).toBe(0);
  });
});

describe('state', () => {
  it('resumes bit for bit in another trainer', async () => {
    const recipe = tinyRecipe({ optimizer: { kind: 'adamw', learningRate: 0.01 }, movingAverage: { decay: 0.9 } });
    await using first = trainerOf(recipe);
    for (let step = 0; step < 2; step += 1) await first.apply(await first.gradients([batch]));
    const state = await first.snapshot();
    await first.apply(await first.gradients([batch]));
    await using second = trainerOf(recipe);
    await second.restore(state);
    await second.apply(await second.gradients([batch]));
    expect(second.step).toBe(3);
    expect(await second.weightsHash()).toBe(await first.weightsHash());
  });

  it('returns to its initial bits after startOver, and repeats the same steps', async () => {
    const recipe = tinyRecipe({ precision: 'fp16', movingAverage: { decay: 0.9 } });
    await using trainer = trainerOf(recipe);
    const begun = await trainer.weightsHash();
    const train = async (): Promise<string> => {
      for (let step = 0; step < 2; step += 1) await trainer.apply(await trainer.gradients([batch]));
      return await trainer.weightsHash();
    };
    const trained = await train();
    trainer.startOver();
    expect([trainer.step, await trainer.weightsHash()]).toEqual([0, begun]);
    expect(await train()).toBe(trained);
  });

  it('has the names of checkpoints', async () => {
    await using trainer = trainerOf(tinyRecipe({ movingAverage: { decay: 0.9 } }));
    const state = await trainer.snapshot();
    expect([...modelTensors(state).keys()]).toContain('bn1.running_mean');
    expect([...state.tensors.keys()]).toEqual(
      expect.arrayContaining(['head.weight', 'optimizer/momentum/head.weight', 'average/conv1.weight']),
    );
  });

  it('is rejected before anything is written if it belongs to another model', async () => {
    await using trainer = trainerOf();
    const state = await trainer.snapshot();
    const hash = await trainer.weightsHash();
    const tensors = new Map(state.tensors);
    tensors.set('conv1.weight', { shape: [1], values: new Float32Array(1) });
    tensors.delete('head.weight');
    const expected = failure('CIRCLET_TRAINING_STATE', 'conv1.weight', '[3, 3, 3, 6]', '[1]');
    expect(() => trainer.restore({ step: 1, tensors })).toThrow(expected);
    expect(await trainer.weightsHash()).toBe(hash);
  });

  it('follows from the seed alone', async () => {
    const hashes = [];
    for (const seed of [1, 1, 2]) {
      await using trainer = trainerOf(tinyRecipe({ seed }));
      hashes.push(await trainer.weightsHash());
    }
    expect(hashes[1]).toBe(hashes[0]);
    expect(hashes[2]).not.toBe(hashes[0]);
  });
});

describe('invalid plans and batches', () => {
  it.each([
    [
      'a number of micro-batches that suits neither the batch nor the ranks',
      { numMicroBatches: 3, place: { rank: 0, size: 2 } },
      {},
      failure('CIRCLET_TRAINING_PLAN', 'batch.global', 16, 3),
    ],
    [
      'freezing without a head',
      {},
      { losses: [LOSSES.triplet], 'freezeBackbone.steps': 1 },
      failure({ code: 'CIRCLET_RECIPE_INVALID' }, 'freezeBackbone.steps'),
    ],
    [
      'a frozen start that excepts an unknown layer',
      {},
      { freezeBackbone: { steps: 1, except: ['neck'] } },
      failure('CIRCLET_TRAINING_PLAN', 'freezeBackbone.except', 'neck'),
    ],
    [
      'pair-level losses of different inputs',
      {},
      { losses: [LOSSES.triplet, { ...LOSSES['pair-circle'], input: 'features' }] },
      failure('CIRCLET_TRAINING_PLAN', 'embeddings', 'features'),
    ],
  ])('%s is refused', (_name, options, overrides, expected) => {
    expect(() => trainerOf(tinyRecipe(overrides), options)).toThrow(expected);
  });

  it('rejects more workers than micro-batches', () => {
    expect(() => cluster({ recipe: tinyRecipe(), numWorkers: 3, numMicroBatches: 2 })).toThrow(
      failure('CIRCLET_TRAINING_PLAN', 3, 2),
    );
  });

  it('rejects micro-batches of the wrong size or number', async () => {
    await using trainer = trainerOf(tinyRecipe(), { numMicroBatches: 2 });
    await expect(trainer.gradients([batch])).rejects.toThrow(failure('CIRCLET_TRAINING_BATCH', 2, 8, 1, 16));
  });
});
