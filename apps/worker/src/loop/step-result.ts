import type { Trainer, TrainingBatch } from '@circlet/training';

/** The result of one applied optimizer step, for logs and metrics. */
export interface StepResult {
  /** Steps are numbered from 0. */
  readonly step: number;
  /** The batch's index in the global order. It exceeds `step` once a batch has been skipped. */
  readonly batch: number;
  readonly pending: Awaited<ReturnType<Trainer['gradients']>>;
  readonly seconds: Readonly<Record<string, number>>;
}

/** A batch that all ranks skipped, because its loss or gradient was not finite. */
export interface SkippedBatch extends Pick<StepResult, 'step' | 'batch' | 'pending'> {
  /** This rank's micro-batches. */
  readonly microBatches: readonly TrainingBatch[];
}
