import type { ScheduleRecipe } from '@circlet/recipe';
import { type StepClock, UNSHIFTED_CLOCK } from './step-clock.ts';

export interface TrainingLength {
  readonly totalSteps: number;
  readonly stepsPerEpoch: number;
}

/**
 * Returns the factor on the learning rate at a step (0, 1, …). It equals PyTorch's CosineAnnealingLR, MultiStepLR or
 * PolynomialLR after a LinearLR warm-up, stepped once per step. The warm-up counts towards the total, and the decay
 * spans the steps after the warm-up and the hold.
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
  const isWarmingUp = step < warmupSteps;
  const warmup = isWarmingUp ? schedule.warmupFrom + (1 - schedule.warmupFrom) * (step / warmupSteps) : 1;
  if (schedule.kind === 'step' && (!isWarmingUp || schedule.dropsInWarmup === true)) {
    // Milestones are fractions of the whole run, including the warm-up.
    const passed = schedule.milestones.filter((fraction) => step >= Math.round(fraction * totalSteps)).length;
    return warmup * schedule.factor ** passed;
  }
  if (isWarmingUp || schedule.kind === 'constant' || schedule.kind === 'step') return warmup;

  const { final = 0, holdUntil = 0 } = schedule;
  const decayStart = Math.max(warmupSteps, Math.round(holdUntil * totalSteps));
  const progress = Math.min(1, Math.max(0, step - decayStart) / Math.max(1, totalSteps - decayStart));
  return schedule.kind === 'cosine'
    ? final + ((1 - final) * (1 + Math.cos(Math.PI * progress))) / 2
    : final + (1 - final) * (1 - progress) ** schedule.power;
}
