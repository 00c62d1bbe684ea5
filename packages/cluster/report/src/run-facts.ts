import type { Threshold } from '@circlet/common/threshold';
import type { ModelSummary } from '@circlet/common/internal';

/**
 * The data of one training run that its report shows. All text is untrusted, because it comes from recipes (training
 * configurations), host names and class folders. NaN in a curve marks a missing value.
 */
export interface RunFacts {
  /** The name of the run's folder. */
  readonly name: string;
  readonly recipe: RecipeFacts;
  readonly outcome: { readonly kind: 'complete' | 'stopped' | 'failed' | 'unfinished'; readonly text: string };
  readonly startedAt: string;
  /** The rows of the table of the training setup, such as the model, the data and the versions. */
  readonly facts: readonly Fact[];
  /** Further sentences about the setup, such as missing weights or the data's source, licenses and split. */
  readonly notes: readonly string[];
  readonly steps: number;
  readonly epochs: number | null;
  readonly curves: Curves;
  /** The metrics on held-out classes, from 0 to 1. */
  readonly scores: Scores | null;
  /** The images whose scores rank the run: their data's path, its `hash` if that is known, and which of them were scored. */
  readonly scoredImages?:
    | {
        readonly source: string;
        readonly hash?: string;
        readonly selection: string;
        /** If verification sets rank the run, `source` lists their names, and this has the known fingerprints by name. */
        readonly fingerprints?: Readonly<Record<string, string | undefined>>;
      }
    | undefined;
  /** The hash of the workers' code in the run's last job. */
  readonly codeHash?: string | undefined;
  /** The name or the folder of the run from whose checkpoint this one has branched off. */
  readonly forkedFrom?: string | undefined;
  /** Whether a fork's model is a checkpoint from before the fork, so that its own settings have not earned its scores. */
  readonly keepsParentWeights?: boolean;
  /** The same metrics for the baseline that uses raw pixels as embeddings. */
  readonly rawPixels: Scores | null;
  /** The same metrics for the pretrained weights before any training, if the run evaluated them. */
  readonly pretrained?: Scores | null;
  /** The same metrics for the trained weights, if the run kept the pretrained backbone instead. */
  readonly trained?: Scores | null;
  /** The margins of error (95%, over classes) of the four sets of metrics above, keyed by the name of their field. */
  readonly margins?:
    Readonly<Record<'scores' | 'pretrained' | 'rawPixels', Scores | null> & { trained?: Scores | null }> | undefined;
  /** The CMC curves that belong to `scores` and `rawPixels`. */
  readonly cmc?: Readonly<Record<'scores' | 'rawPixels', readonly number[]>> | undefined;
  /** The saved model's accuracy on each verification set, such as LFW, with its margin of error. */
  readonly verification?: { readonly scores: Scores; readonly margins: Scores } | undefined;
  /** The last accuracies of a run that stopped before its saved model was scored. */
  readonly lastVerification?: { readonly step: number; readonly scores: Scores; readonly margins: Scores } | undefined;
  /** The calibrated cosine similarity from which two images count as the same. */
  readonly threshold?: Threshold | null;
  /** Sentences that say how the metrics were computed. */
  readonly conventions: readonly string[];
  /** The scores leave out this many queries, which have no match. */
  readonly leftOutQueries?: number;
  readonly work: WorkFacts;
  readonly history: ClusterHistory;
  /** The data for the embedding plots, or null if it has not been computed. */
  readonly summary: ModelSummary | null;
}

export interface Fact {
  readonly name: string;
  readonly value: string;
}

export type Scores = Readonly<Record<string, number>>;

export interface RecipeFacts {
  readonly name: string;
  readonly description: string;
  /** The effective recipe as YAML, with every default written out. */
  readonly text: string;
  readonly values: unknown;
}

/** The training curves as columns of equal length. */
export interface Curves {
  /** The number of steps that each row covers. */
  readonly stride: number;
  readonly steps: Readonly<Record<StepColumn, readonly number[]>>;
  /** Whether `validations` are of other images than the run's scores. */
  readonly hasValidationClasses?: boolean;
  readonly validations: Readonly<Record<'step' | 'recallAt1' | 'recallAt8' | 'mapAtR', readonly number[]>>;
}

/** `lossLeast` and `lossMost` are the extremes within a row. `meanPositive` and `meanNegative` are mean cosines. */
export type StepColumn =
  | 'step'
  | 'loss'
  | 'lossLeast'
  | 'lossMost'
  | 'learningRate'
  | 'gradientNorm'
  | 'imagesPerSecond'
  | 'meanPositive'
  | 'meanNegative'
  | QuantileColumn;

/** The 5th, 25th, 50th, 75th and 95th percentiles of the same-class (positive) and different-class cosines. */
export type QuantileColumn = `${'positive' | 'negative'}${5 | 25 | 50 | 75 | 95}`;

/** The time and compute that the run used. */
export interface WorkFacts {
  /** Whether the folder lacks the work of the run's first jobs. The amounts then give rates, but no totals. */
  readonly isPartial?: boolean;
  /** The number of trained images, including those of repeated steps. */
  readonly images: number;
  /** The images of the steps that were lost in a return to a checkpoint. */
  readonly repeatedImages?: number;
  /** The time from the first step to the last, including validations and checkpoints. */
  readonly trainSeconds: number;
  /** The sum of all workers' time in the run, or null if it is unknown. */
  readonly workerSeconds: number | null;
  /** The CPU time of the worker processes. */
  readonly processorSeconds: number | null;
  /** The floating-point operations of convolutions and matrix products in applied steps. */
  readonly flops: number | null;
  /** The measured peak FLOP/s of one worker, against which the utilization (MFU) is computed. */
  readonly limitPerWorker: number | null;
  /** Where the time of the measured steps went. The percentages add up to 100. */
  readonly stepTime?: {
    readonly steps: number;
    readonly parts: readonly { readonly words: string; readonly seconds: number; readonly percentage: number }[];
  } | null;
  /** The same for the last job alone, if the run has had several. */
  readonly jobStepTime?: WorkFacts['stepTime'];
  /** The total time of rank 0 in each phase, for a run without `stepTime`. */
  readonly phases: readonly { readonly phase: string; readonly seconds: number }[];
}

/** The run's events, such as workers joining or failing. `counts` says how often each kind occurred. */
export interface ClusterHistory {
  readonly counts: readonly Fact[];
  readonly events: readonly HistoryEvent[];
  /** The number of earlier events that `events` omits. */
  readonly numLeftOut: number;
  /** The steps at which the workers changed, to mark on the curves. */
  readonly markers: readonly { readonly step: number; readonly text: string }[];
}

export interface HistoryEvent {
  /** The time since the start of the run. */
  readonly seconds: number;
  readonly kind: 'good' | 'info' | 'warning' | 'failure';
  readonly text: string;
  readonly reason: string;
}
