import type { PendingStep } from '@circlet/training';
import { expect, it } from 'vitest';
import { countEvents } from '../src/index.ts';
import { logged } from './support/this-process.ts';
import { type Overrides, smallRecipe, twoRanks } from './support/trainers.ts';

/** Counts what one rank's second optimizer step asks of the driver. */
async function countOptimizerStep(overrides: Overrides) {
  await using job = twoRanks(smallRecipe({ movingAverage: { decay: 0.9 }, xla: false, ...overrides }));
  await job.onBoth(async (rank) => rank.trainer.apply(await rank.gradients()));
  const [first, second] = (await job.onBoth((rank) => rank.gradients())) as [PendingStep, PendingStep];
  job.ranks[1].trainer.discard(second);
  return countEvents((await logged(() => job.ranks[0].trainer.apply(first))).events);
}

it.each(['sgd', 'adamw'])(
  'launches as many kernels in a %s step for a deep network as for a shallow one',
  async (kind) => {
    const optimizer = { kind, learningRate: 0.01, weightDecay: 0.1, clipNorm: 5 };
    const shallow = await countOptimizerStep({ optimizer });
    const deep = await countOptimizerStep({ optimizer, 'model.depth': 18 });
    expect(shallow.launches).toBeGreaterThan(0);
    expect(deep.launches).toBe(shallow.launches);
    // Packing or unpacking the variables would copy within the device, or upload a table of their addresses.
    expect(deep.deviceToDevice.count).toBe(0);
    expect(deep.hostToDevice.count).toBe(1);
    expect(deep.deviceToHost.count).toBe(0);
  },
);
