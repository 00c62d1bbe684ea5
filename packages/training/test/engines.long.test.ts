import { tensorflowEngine } from '@circlet/tensorflow';
import { batchOf, shardsOf } from '@circlet/testing/images';
import { expect, it } from 'vitest';
import { createTrainer } from '../src/index.ts';
import { largestDifference, testRuntime } from './support/cluster.ts';
import { eagerEngine } from './support/eager-engine.ts';
import { LOSSES, tinyRecipe } from './support/tiny-recipe.ts';

/** Of the smallest size there is. */
const MODELS: Readonly<Record<string, readonly [inputShape: readonly [number, number, number], dimension: number]>> = {
  'bn-inception': [[32, 32, 3], 8],
  abe: [[32, 32, 3], 32],
  bier: [[32, 32, 3], 16],
  mgn: [[96, 16, 3], 8],
  pcb: [[96, 16, 3], 12],
};

it.each(Object.entries(MODELS))(
  'the compiled step of %s equals the eager step',
  async (backbone, [inputShape, embeddingDimension]) => {
    const model = { backbone, inputShape: [...inputShape], width: 0.0625, embeddingDimension };
    const optimizer = { kind: 'sgd', learningRate: 1e-3, clipNorm: 1 };
    const recipe = tinyRecipe({ model, optimizer, losses: [LOSSES['class-circle']], 'batch.global': 4 });
    const batch = batchOf({ size: 4, numClasses: 4, pixels: inputShape[0] * inputShape[1] });
    const [compiled, eager] = await Promise.all(
      [tensorflowEngine(testRuntime()), eagerEngine()].map(async (engine) => {
        const options = {
          engine,
          group: null,
          recipe,
          numClasses: 4,
          numMicroBatches: 1,
          totalSteps: 10,
          stepsPerEpoch: 5,
        };
        const trainer = createTrainer(options);
        const pending = await trainer.gradients(shardsOf(batch, 1));
        await trainer.apply(pending);
        const state = await trainer.snapshot();
        await trainer[Symbol.asyncDispose]();
        return { loss: pending.loss, norm: pending.gradientNorm, state };
      }),
    );
    // Fifty layers and more, with norms over as few as four values a channel: as against PyTorch (packages/backbone/test/parity.long.test.ts).
    expect(Math.abs((compiled?.loss ?? NaN) / (eager?.loss ?? NaN) - 1)).toBeLessThan(1e-3);
    expect(Math.abs((compiled?.norm ?? NaN) / (eager?.norm ?? NaN) - 1)).toBeLessThan(5e-3);
    expect(largestDifference(compiled!.state, eager!.state)).toBeLessThan(2e-2);
  },
);
