// A loss's own parameters and buffers must change once in a step, however the batch is divided.
import { applyOverrides } from '@circlet/recipe';
import { batchOf } from '@circlet/testing/images';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import { defineLoss } from '../../src/objective/define-loss.ts';
import { cluster, largestDifference } from '../support/cluster.ts';
import { pluginRecipe } from '../support/plugin-recipe.ts';
import { trainerOf, valuesOf } from '../support/tiny-trainer.ts';

const LOSSES = (['pair', 'class'] as const).map((level) =>
  defineLoss({
    name: `stateful-${level}`,
    level,
    build() {
      const [gain, total] = [tf.variable(tf.scalar(0.5), true, 'gain'), tf.variable(tf.zeros([8]), false, 'total')];
      return ({ embeddings, cosines }: Record<'embeddings' | 'cosines', tf.Tensor>) => {
        total.assign(tf.add(total, tf.mean(embeddings, 0)));
        return tf.mean(tf.square(tf.mul(cosines, gain)), level === 'class' ? 1 : undefined);
      };
    },
  } as never),
);

it('trains them as the whole batch does, with gradient caching and with kept activations', async () => {
  const losses = LOSSES.map(({ name }) => ({ kind: name }));
  const recipe = await pluginRecipe(LOSSES, { losses, 'model.batchNorm': 'frozen' });
  const stateWith = async (numWorkers: number, numMicroBatches: number, keys = {}) => {
    await using run = cluster({ recipe: applyOverrides(recipe, keys), numWorkers, numMicroBatches });
    await run.step(batchOf({ size: 16, numClasses: 4 }));
    return await run.trainers.at(-1)!.snapshot();
  };
  const expected = await stateWith(1, 1);
  for (const loss of [0, 1]) {
    expect(expected.tensors.get(`loss/${loss}.gain`)!.values[0]).toBeLessThan(0.5);
    expect(expected.tensors.get(`loss/${loss}.total`)!.values[0]).not.toBe(0);
  }
  for (const keys of [{}, { 'batch.keepActivations': true }])
    expect(largestDifference(expected, await stateWith(2, 4, keys))).toBeLessThan(1e-3);
});

it('gives them their initial values even with skipInit, because a checkpoint may lack them', async () => {
  const recipe = await pluginRecipe(LOSSES, { losses: LOSSES.map(({ name }) => ({ kind: name })) });
  await using trainer = trainerOf(recipe, { skipInit: true });
  expect([...valuesOf(await trainer.snapshot(), 'loss/0.gain')]).toEqual([0.5]);
});
