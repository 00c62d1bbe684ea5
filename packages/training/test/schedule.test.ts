import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ScheduleRecipe } from '@circlet/recipe';
import { describe, expect, it } from 'vitest';
import { scheduleFactor } from '../src/index.ts';
import { tinyRecipe } from './support/tiny-recipe.ts';

interface GoldenSchedule {
  readonly recipe: ScheduleRecipe;
  readonly total: number;
  readonly stepsPerEpoch: number;
  /** PyTorch's rate at every step, for a learning rate of 1. */
  readonly factors: readonly number[];
}

const goldens = JSON.parse(
  readFileSync(join(import.meta.dirname, 'golden/schedules.json'), 'utf8'),
) as GoldenSchedule[];

describe('schedules match PyTorch', () => {
  it.each(goldens.map((golden) => [JSON.stringify(golden.recipe), golden] as const))('%s', (_name, golden) => {
    const { schedule } = tinyRecipe({ schedule: golden.recipe as never });
    const length = { totalSteps: golden.total, stepsPerEpoch: golden.stepsPerEpoch };
    golden.factors.forEach((factor, step) =>
      // PyTorch multiplies its rate up from step to step; we compute each from scratch.
      expect(scheduleFactor(schedule, step, length), `step ${step}`).toBeCloseTo(factor, 9),
    );
  });
});

describe('edge cases', () => {
  const length = { totalSteps: 10, stepsPerEpoch: 5 };

  it('a run that was stored without dropsInWarmup drops its rate when the warm-up ends', () => {
    const { schedule } = tinyRecipe({ schedule: { kind: 'step', milestones: [0.2], warmupSteps: 4, warmupFrom: 0 } });
    expect([3, 4].map((step) => scheduleFactor(schedule, step, length))).toEqual([0.75, 0.1]);
  });

  it('the cosine keeps its final value after the last step', () => {
    const { schedule } = tinyRecipe({ schedule: { kind: 'cosine', final: 0.25 } });
    expect(scheduleFactor(schedule, 10, length)).toBeCloseTo(0.25, 12);
    expect(scheduleFactor(schedule, 25, length)).toBeCloseTo(0.25, 12);
  });

  it('a linear decay falls to its final value, as LinearLR does to its end_factor', () => {
    const { schedule } = tinyRecipe({ schedule: { kind: 'polynomial', power: 1, final: 0.25 } });
    expect([0, 5, 10, 25].map((step) => scheduleFactor(schedule, step, length))).toEqual([1, 0.625, 0.25, 0.25]);
  });

  it('a warm-up as long as the training causes no division by zero', () => {
    const { schedule } = tinyRecipe({ schedule: { kind: 'cosine', warmupSteps: 10 } });
    expect(scheduleFactor(schedule, 9, length)).toBeCloseTo(0.01 + 0.99 * 0.9, 12);
    expect(scheduleFactor(schedule, 10, length)).toBe(1);
  });

  it('a warm-up from 1 keeps the rate constant', () => {
    const { schedule } = tinyRecipe({ schedule: { kind: 'constant', warmupSteps: 5, warmupFrom: 1 } });
    expect([0, 3, 7].map((step) => scheduleFactor(schedule, step, length))).toEqual([1, 1, 1]);
  });
});
