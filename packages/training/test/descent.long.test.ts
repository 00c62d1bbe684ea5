// The arithmetic of whole steps. `recipe-keys/optimizer.test.ts` checks quickly that each key reaches the update.
import { expect, it } from 'vitest';
import { modelTensors } from '../src/index.ts';
import { LOSSES, tinyRecipe } from './support/tiny-recipe.ts';
import { batch, trainerOf, valuesOf } from './support/tiny-trainer.ts';

it('overfits a small batch: embeddings of a class end on one side', async () => {
  const recipe = tinyRecipe({ losses: [LOSSES['pair-circle']], optimizer: { kind: 'adamw', learningRate: 0.01 } });
  await using trainer = trainerOf(recipe);
  for (let step = 0; step < 60; step += 1) await trainer.apply(await trainer.gradients([batch]));
  const last = await trainer.gradients([batch]);
  trainer.discard(last);
  expect(last.statistics.validAnchors).toBe(16);
  expect(last.statistics.meanPositive).toBeGreaterThan(0.9);
  expect(last.statistics.meanNegative).toBeLessThan(0.3);
});

it('follows the gradient: a step along it changes the loss by its squared length', async () => {
  // Centred difference of the loss along the gradient g: (L(w + εg) − L(w − εg)) / 2ε = |g|².
  // Circle loss with its weights attached: detached, as in the paper, what it descends is not the gradient of its value.
  const pair = { ...LOSSES['pair-circle'], detachWeights: false };
  for (const losses of [
    [{ ...LOSSES['class-circle'], detachWeights: false }],
    [pair, { ...LOSSES.softmax, weight: 0.5 }],
  ]) {
    const rate = 2 ** -10;
    const recipe = tinyRecipe({ losses, optimizer: { kind: 'sgd', learningRate: rate, momentum: 0 } });
    await using trainer = trainerOf(recipe);
    const before = await trainer.snapshot();
    const first = await trainer.gradients([batch]);
    await trainer.apply(first);
    const after = await trainer.snapshot();
    const lossAt = async (distance: number): Promise<number> => {
      const tensors = new Map(
        [...before.tensors].map(([name, { shape, values }]) => {
          const end = valuesOf(after, name);
          const moved = values.map((value, i) => value + (distance * (value - (end[i] ?? NaN))) / rate);
          return [name, { shape, values: moved }] as const;
        }),
      );
      await trainer.restore({ step: 0, tensors });
      const pending = await trainer.gradients([batch]);
      trainer.discard(pending);
      return pending.loss;
    };
    const epsilon = 2e-4 / first.gradientNorm;
    const slope = ((await lossAt(epsilon)) - (await lossAt(-epsilon))) / (2 * epsilon);
    expect(Math.abs(slope / first.gradientNorm ** 2 - 1), JSON.stringify(losses)).toBeLessThan(2e-3);
  }
});

it('clipping limits the step to clipNorm, in the direction of the gradient', async () => {
  const optimizer = { kind: 'sgd', learningRate: 1, momentum: 0 };
  const moved = async (clipNorm: number | null) => {
    await using trainer = trainerOf(tinyRecipe({ optimizer: { ...optimizer, clipNorm } }));
    const before = await trainer.snapshot();
    const pending = await trainer.gradients([batch]);
    await trainer.apply(pending);
    const after = await trainer.snapshot();
    const step = [...modelTensors(before)]
      .filter(([name]) => !name.includes('running'))
      .flatMap(([name, { values }]) => [...values].map((value, i) => value - (valuesOf(after, name)[i] ?? NaN)));
    return { step, norm: Math.hypot(...step), gradientNorm: pending.gradientNorm };
  };
  const free = await moved(null);
  const clipped = await moved(0.5);
  expect(free.norm / free.gradientNorm).toBeCloseTo(1, 4);
  expect(free.gradientNorm).toBeGreaterThan(1);
  expect(clipped.norm).toBeCloseTo(0.5, 4);
  const product = free.step.reduce((sum, value, i) => sum + value * (clipped.step[i] ?? NaN), 0);
  expect(product / (free.norm * clipped.norm)).toBeCloseTo(1, 5);
});

it('a shrunken class weight stalls the backbone only if the head is clipped with it', async () => {
  const backboneStep = async (clipHead: boolean, rowScale: number): Promise<number> => {
    const optimizer = { kind: 'sgd', learningRate: 1, momentum: 0, clipNorm: 0.5, clipHead };
    await using trainer = trainerOf(tinyRecipe({ optimizer }));
    const before = await trainer.snapshot();
    const values = valuesOf(before, 'head.weight').map((value, i) => (i < 8 ? rowScale * value : value));
    trainer.loadWeights(new Map([['head.weight', { shape: [4, 8], values }]]));
    await trainer.apply(await trainer.gradients([batch]));
    const after = await trainer.snapshot();
    const names = [...modelTensors(before).keys()].filter((name) => !/running|head/.test(name));
    return Math.hypot(
      ...names.flatMap((name) => [...valuesOf(before, name)].map((value, i) => value - valuesOf(after, name)[i]!)),
    );
  };
  expect(await backboneStep(true, 1e-3)).toBeLessThan(0.005);
  expect(await backboneStep(false, 1e-3)).toBeCloseTo(0.5, 4);
});

it.each(['sgd', 'adam', 'adamw'])('weight decay in %s skips the class weights below headDecayFloor', async (kind) => {
  // The first row is below the floor. The second is above it only by its negative value.
  const values = Float32Array.from({ length: 32 }, (_, i) => (i === 9 ? -0.5 : 0.01 * Math.sin(i) * (i < 16 ? 1 : 50)));
  const rowsAfterStep = async (keys: object): Promise<Float32Array> => {
    const optimizer = { kind, learningRate: 0.01, ...(kind !== 'sgd' && { epsilon: 1 }), ...keys };
    await using trainer = trainerOf(tinyRecipe({ optimizer }));
    trainer.loadWeights(new Map([['head.weight', { shape: [4, 8], values }]]));
    await trainer.apply(await trainer.gradients([batch]));
    return valuesOf(await trainer.snapshot(), 'head.weight');
  };
  const [free, decayed] = [await rowsAfterStep({}), await rowsAfterStep({ weightDecay: 10 })];
  const floored = await rowsAfterStep({ weightDecay: 10, headDecayFloor: 0.1 });
  expect(Math.max(...free.subarray(0, 8).map((value, i) => Math.abs(value - decayed[i]!)))).toBeGreaterThan(1e-6);
  floored.forEach((value, i) => expect(value).toBeCloseTo((i < 8 ? free : decayed)[i]!, 6));
});
