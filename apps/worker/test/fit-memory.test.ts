import { memoryPlans, parseRecipe } from '@circlet/recipe';
import { tensorflowEngine } from '@circlet/tensorflow';
import { testRuntime } from '@circlet/testing/runtime';
import { estimateMemory } from '@circlet/training';
import { expect, it } from 'vitest';
import { ShareTooLarge } from '../src/errors.ts';
import { assertPlanFits, assertShareFits } from '../src/fit-memory.ts';
import { LINEAR } from './support/linear-network.ts';

const recipe = parseRecipe(`
name: linear
model: { backbone: iresnet, inputShape: [16, 16, 1], embeddingDimension: 8 }
losses: [{ kind: softmax }]
batch: { global: 1536 }
optimizer: { kind: sgd, learningRate: 0.05 }
epochs: 1
`);
const length = { numClasses: 1000, totalSteps: 6, stepsPerEpoch: 6 };
const optionsAt = (size: number) => ({
  engine: tensorflowEngine(testRuntime()),
  recipe,
  network: LINEAR,
  place: { rank: 0, size },
  ...length,
});
const bytesOf = (numMicroBatches: number, size = 4) => estimateMemory({ ...optionsAt(size), numMicroBatches });

it('accumulates no more micro-batches than the memory needs', () => {
  const plans = memoryPlans(recipe, 4, true, 4);
  const [first, , third] = plans.slice(0, 3).map(({ numMicroBatches }) => bytesOf(numMicroBatches));
  expect(assertPlanFits(optionsAt(4), plans, first!)).toBe(first);
  expect(() => assertPlanFits(optionsAt(4), plans, third!)).toThrow(
    expect.objectContaining({ nextMemoryPlan: 2, fitsNoPlan: false }),
  );
  expect(() => assertPlanFits(optionsAt(4), plans.slice(0, 2), third!)).toThrow(
    expect.objectContaining({ nextMemoryPlan: 1, fitsNoPlan: true }),
  );
});

it('refuses the larger share of fewer workers only if it does not fit', () => {
  const [planned, larger] = [bytesOf(4), bytesOf(3, 3)];
  const check = (availableBytes: number, tooLarge: number) => () => {
    const shares = () => ({ globalBatch: 1536, plannedWorkers: 4, tooLarge });
    assertShareFits({ ...optionsAt(3), numMicroBatches: 4, shares }, planned, availableBytes);
  };
  expect(check(larger, 0)).not.toThrow();
  expect(check(planned, 0)).toThrow(ShareTooLarge);
  expect(check(planned, 512)).not.toThrow();
});
