import type { Recipe } from '@circlet/recipe';
import type { StepCommitFlags, Trainer, TrainingBatch } from '@circlet/training';
import type { TrainingData } from '@circlet/training/loader';
import type { ReplicaCheck } from '../elastic/replica-check.ts';
import type { Phases } from './phases.ts';
import type { Progress } from './progress.ts';
import type { SkippedBatch, StepResult } from './step-result.ts';
import type { Saving } from './validate-and-save.ts';

/** The collaborators of the training loop. Tests pass their own. */
export interface TrainingLoop {
  readonly trainer: Trainer;
  readonly data: TrainingData;
  /** `progress` counts the batches drawn and skipped. `phases` times each part of a step. */
  readonly progress: Progress;
  readonly phases: Phases;
  /** Returns this rank's flags (stop, save, regroup, its weights' hash), which are all-reduced with the gradients. */
  readonly nextCommitFlags: (mustStop: boolean) => Promise<StepCommitFlags>;
  /** Tells all ranks whether any has failed to load its batch, as `shareInterruption` does. */
  readonly shareInterruption: (own: Error | null) => Promise<boolean>;
  /** Returns micro-batches of the right shape without reading any, or undefined if their shape is not known yet. */
  readonly blankBatches: () => TrainingBatch[] | undefined;
  /** Resolves when all ranks have called it. */
  readonly barrier: () => Promise<void>;
  /** Validates and saves between two steps, and says whether training goes on. */
  readonly saving: Saving;
  /** Whether the run would wait for more workers, if a step with these shards does not fit into memory. */
  readonly hasLargerShards?: boolean | undefined;
  /** Lets a leaver or a stop end a long wait for the images, until the result is disposed of. */
  readonly watchWait: () => Disposable;
  /** Whether the next generation would have smaller micro-batches, if these do not fit into memory. */
  readonly canShrink?: boolean;
  /** Whether the run can return to its planned micro-batches if the model fails on these. */
  readonly dividesAnew?: boolean;
  /** Its `settle` compares the ranks' copies of the weights, and repairs those that differ. */
  readonly replicas: ReplicaCheck;
  /** Compiles graphs for neighboring world sizes while the step runs. */
  readonly precompileForResize: () => void;
  readonly signal: AbortSignal;
  /** Is called when the ranks have agreed on a checkpoint that the user requested. */
  readonly onCheckpointAgreed: () => void;
  /** Is called when this rank's batch is loaded. From then on the step may be applied, even if this rank is lost. */
  readonly onLoaded: () => void;
  /** Is called after each applied step. */
  readonly onStep: (step: StepResult) => void;
  readonly onSkipped: (skipped: SkippedBatch) => void;
  /** The run fails after this many batches in a row whose loss or gradient is not finite. */
  readonly maxSkipped: number;
  readonly precision: Recipe['precision'];
  /** Waits until the skipped batches are recorded on disk, and returns the file that lists them. */
  readonly flushSkippedBatches: () => Promise<string>;
}
