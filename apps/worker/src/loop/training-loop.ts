import type { Recipe } from '@circlet/recipe';
import type { StepCommitFlags, Trainer, TrainingBatch } from '@circlet/training';
import type { TrainingData } from '@circlet/training/loader';
import type { Checkpoints } from '../checkpoint/checkpoints.ts';
import type { ReplicaCheck } from '../elastic/replica-check.ts';
import type { Phases } from './phases.ts';
import type { Progress } from './progress.ts';
import type { SkippedBatch, StepResult } from './step-result.ts';
import type { Validation } from './validation.ts';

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
  readonly validation: Validation;
  readonly checkpoints: Checkpoints;
  /** Whether the run would wait for more workers, if a step with these shards does not fit into memory. */
  readonly hasLargerShards?: boolean | undefined;
  /** Whether the run stops without a step, which its shards may be too large for. */
  readonly onlySaves?: boolean | undefined;
  /** Whether a rank may be killed for lack of memory in its first step, so that the weights are saved before it. */
  readonly mayLackMemory?: boolean;
  /** Tells all ranks whether a stop or only a leaver has interrupted their work. All must call it. */
  readonly interruption: () => Promise<'stopped' | 'drained'>;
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

/** The reason why the loop returned. */
export type LoopExit =
  /** All steps were trained. */
  | 'complete'
  /** The user or the scheduler stopped the run. */
  | 'stopped'
  /** A worker joins or leaves, and the next process group continues from this step. */
  | 'drained';
