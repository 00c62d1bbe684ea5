import { batchOf } from '@circlet/testing/images';
import * as tf from '@tensorflow/tfjs-core';
import { describe, expect, it } from 'vitest';
import type { PendingStep } from '../src/index.ts';
import { cluster, testRuntime } from './support/cluster.ts';
import { bytesInUse } from './support/memory-in-use.ts';
import { countingRuntime } from './support/native-objects.ts';
import { LOSSES, tinyRecipe } from './support/tiny-recipe.ts';

const WARM_UP_STEPS = 200;

/** A batch's images are 24 kB: what stays of them in every step would be 24 MB after a thousand. */
const SIZE = 128;

/** These limits leave room for V8's compiler, whose code is in the heap and whose working memory comes from `malloc`. */
const MAX_GROWTH_BYTES = { heap: 2 * 2 ** 20, native: 16 * 2 ** 20 };

const { runtime, alive } = countingRuntime(testRuntime());

describe('over thousands of steps', () => {
  it.each([
    { name: 'gradient caching', numWorkers: 1, numMicroBatches: 2, numSteps: 2_000 },
    { name: 'gathers and sums through ports', numWorkers: 2, numMicroBatches: 2, numSteps: 1_000 },
  ])('nothing of a step stays of $name', async ({ numWorkers, numMicroBatches, numSteps }) => {
    const recipe = tinyRecipe({
      losses: [LOSSES['pair-circle']],
      'batch.global': SIZE,
      'optimizer.learningRate': 1e-4,
    });
    await using workers = cluster({ recipe, numWorkers, numMicroBatches, runtime });
    const batch = batchOf({ size: SIZE, numClasses: 4 });
    const objects = () => ({ ...alive(), tensors: tf.memory().numTensors });
    const steps = async (count: number): Promise<void> => {
      for (let step = 0; step < count; step++) {
        if (step % 10 === 9) {
          const pending = await workers.gradients(batch);
          workers.trainers.forEach((trainer, rank) => trainer.discard(pending[rank] as PendingStep));
        } else {
          await workers.step(batch);
        }
      }
    };
    await steps(WARM_UP_STEPS);
    const before = { objects: objects(), bytes: bytesInUse() };
    await steps(numSteps);
    expect(objects()).toEqual(before.objects);
    const { heap, native } = bytesInUse();
    expect(heap - before.bytes.heap).toBeLessThan(MAX_GROWTH_BYTES.heap);
    expect(native - before.bytes.native).toBeLessThan(MAX_GROWTH_BYTES.native);
  });
});
