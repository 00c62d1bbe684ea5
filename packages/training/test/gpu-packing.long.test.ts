import { applyOverrides, parseRecipe } from '@circlet/recipe';
import { batchOf } from '@circlet/testing/images';
import { expect, it } from 'vitest';
import type { TrainerState } from '../src/index.ts';
import { cluster, largestDifference } from './support/cluster.ts';

/** The last convolutions have more than 4,096 values, so only a GPU keeps them in flat variables. */
const RECIPE = parseRecipe(`
name: packing
model: { backbone: iresnet, depth: 10, width: 0.0625, inputShape: [16, 16, 3], embeddingDimension: 8 }
losses: [{ kind: class-circle, gamma: 16, margin: 0.25 }]
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.01 }
precision: fp32
epochs: 1
`);

it.each([
  { kind: 'sgd', learningRate: 0.01, momentum: 0.9, weightDecay: 0.1, clipNorm: 1 },
  {
    kind: 'adam',
    learningRate: 1e-3,
    weightDecay: 0.1,
    epsilon: 1e-3,
    clipNorm: 1,
    rateFactors: [{ layer: 'layer2', factor: 3 }],
  },
])("updates with $kind in a GPU's flat variables as in a CPU's separate ones", async (optimizer) => {
  const train = async (usesGpu: boolean, seeds: number[]): Promise<TrainerState> => {
    await using job = cluster({
      recipe: applyOverrides(RECIPE, { optimizer, movingAverage: { decay: 0.5 } }),
      network: null,
      numWorkers: 1,
      numMicroBatches: 1,
      watch: (engine) => ({ ...engine, usesGpu }),
    });
    for (const seed of seeds) await job.step(batchOf({ size: 8, numClasses: 4, pixels: 16 * 16, seed }));
    return (await job.snapshots())[0] as TrainerState;
  };
  const difference = async (...seeds: number[]) =>
    largestDifference(await train(false, seeds), await train(true, seeds));
  // On rare batches, the two graphs round a PReLU's input to different signs. A fault of the packing shows on all batches.
  expect(Math.min(await difference(1, 2), await difference(3, 4))).toBeLessThan(1e-4);
});
