import type { ControlBodies } from '@circlet/protocol';
import type { PendingStep } from '@circlet/training';
import { pairDensity } from './pair-density.ts';

/** Sends the histogram of a batch's negative and positive similarities to the dashboard every two seconds. */
export interface DensityReporter {
  /** Is called after each applied step. */
  step(step: number, pending: Pick<PendingStep, 'similarities'>): void;
}

export interface DensityReporterDependencies {
  readonly send: (density: ControlBodies['density']) => void;
  readonly nowMs: () => number;
  /** Only rank 0 reports. */
  readonly isRankZero: boolean;
  /** Whether the loss compares images with each other rather than with class weights. */
  readonly betweenImages: boolean;
}

const INTERVAL_MS = 2_000;

export function densityReporter(dependencies: DensityReporterDependencies): DensityReporter {
  const { send, nowMs, isRankZero, betweenImages } = dependencies;
  let lastMs = -Infinity;
  return {
    step(step, { similarities }) {
      if (!isRankZero || similarities === null || nowMs() - lastMs < INTERVAL_MS) return;
      lastMs = nowMs();
      const density = pairDensity(similarities);
      if (density !== null) send({ step, betweenImages, ...density });
    },
  };
}
