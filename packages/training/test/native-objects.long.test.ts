import { batchOf } from '@circlet/testing/images';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import type { PendingStep } from '../src/index.ts';
import { cluster, testRuntime } from './support/cluster.ts';
import { countingRuntime } from './support/native-objects.ts';
import { LOSSES, tinyRecipe } from './support/tiny-recipe.ts';

// growth.long.test.ts watches the memory of the process over thousands of steps.
it('steps that are applied or discarded leave no native object and no tensor behind', async () => {
  const { runtime, alive } = countingRuntime(testRuntime());
  const recipe = tinyRecipe({ losses: [LOSSES['pair-circle']] });
  await using workers = cluster({ recipe, numWorkers: 2, numMicroBatches: 4, runtime });
  const batch = batchOf({ size: 16, numClasses: 4 });
  const objectsAfter = async (numRounds: number) => {
    for (let round = 0; round < numRounds; round++) {
      await workers.step(batch);
      const pending = await workers.gradients(batch);
      workers.trainers.forEach((trainer, rank) => trainer.discard(pending[rank] as PendingStep));
    }
    return { ...alive(), tensors: tf.memory().numTensors };
  };
  const before = await objectsAfter(2);
  expect(await objectsAfter(5)).toEqual(before);
});
