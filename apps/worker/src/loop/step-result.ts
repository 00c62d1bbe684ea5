import type { Trainer, TrainingBatch } from '@circlet/training';

/** The result of one applied optimizer step, for logs and metrics. */
export interface StepResult {
  /** Steps are numbered from 0. */
  readonly step: number;
  /** The batch's index in the global order. It exceeds `step` once a batch has been skipped. */
  readonly batch: number;
  /** The step's loss, gradient norm and other measurements from before the update. */
  readonly pending: Awaited<ReturnType<Trainer['gradients']>>;
  /** The duration of each phase of the step, such as waiting for data. */
  readonly seconds: Readonly<Record<string, number>>;
}

/** A batch that all ranks skipped, because its loss or gradient was not finite. */
export interface SkippedBatch extends Pick<StepResult, 'step' | 'batch' | 'pending'> {
  /** This rank's micro-batches. */
  readonly microBatches: readonly TrainingBatch[];
}
