import type { ScheduleRecipe } from '@circlet/recipe';
import { type StepClock, UNSHIFTED_CLOCK } from './step-clock.ts';

export interface TrainingLength {
  readonly totalSteps: number;
  readonly stepsPerEpoch: number;
}

/**
 * Returns the factor on the learning rate at a step (0, 1, …). It equals PyTorch's CosineAnnealingLR, MultiStepLR or
 * PolynomialLR after a LinearLR warm-up, stepped once per step. The warm-up counts towards the total, and the schedule
 * spans the remaining steps.
 */
export function scheduleFactor(
  schedule: ScheduleRecipe,
  appliedSteps: number,
  { totalSteps, stepsPerEpoch }: TrainingLength,
  { stepOffset, warmupScale }: StepClock = UNSHIFTED_CLOCK,
): number {
  const step = appliedSteps + stepOffset;
  const warmupSteps =
    schedule.warmupSteps > 0 ? schedule.warmupSteps * warmupScale : Math.round(schedule.warmupEpochs * stepsPerEpoch);
  // `warmupFrom` is LinearLR's `start_factor`, `final` the last factor, and `factor` MultiStepLR's `gamma`.
  if (step < warmupSteps) return schedule.warmupFrom + (1 - schedule.warmupFrom) * (step / warmupSteps);
  const progress = Math.min(1, (step - warmupSteps) / Math.max(1, totalSteps - warmupSteps));
  switch (schedule.kind) {
    case 'constant':
      return 1;
    case 'cosine':
      return schedule.final + ((1 - schedule.final) * (1 + Math.cos(Math.PI * progress))) / 2;
    case 'polynomial': {
      const { final = 0, power } = schedule;
      return final + (1 - final) * (1 - progress) ** power;
    }
    case 'step': {
      // Milestones are fractions of the whole run, including the warm-up.
      const passed = schedule.milestones.filter((fraction) => step >= Math.round(fraction * totalSteps)).length;
      return schedule.factor ** passed;
    }
  }
}
