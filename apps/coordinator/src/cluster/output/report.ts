import type { Threshold } from '@circlet/common/threshold';
import type { ControlBodies } from '@circlet/protocol';
import { scheduledSteps } from '@circlet/recipe';
import type { StepTime } from '../run-folder/step-time.ts';
import type { WorkerDevice } from '../run-folder/worker-devices.ts';

/** The content of report.json. Metrics are fractions from 0 to 1. */
export interface Report {
  readonly recipe: string;
  /** The plugin files of the run, if it has any. */
  readonly plugins?: readonly string[];
  /** False when the run was stopped before its last step. */
  readonly complete: boolean;
  /** A complete run has this key if `validation.earlyStop` has ended it. */
  readonly stoppedEarly?: true;
  /** The number of trained steps, including those before a resume. */
  readonly steps: number;
  /** The length of the learning-rate schedule, if `--steps` has completed the run before its end. */
  readonly scheduledSteps?: number;
  readonly epochs: number;
  /** The number of workers that the run was started with. */
  readonly workers: number;
  readonly threadsPerWorker: number | null;
  /** If the run's jobs have differed, it names all their precisions, as in `bf16 and fp32`. */
  readonly precision: string;
  /** What each worker computed on, as it reported. */
  readonly devices?: readonly WorkerDevice[];
  /** The last job's time from its first step to its last, including validations and checkpoints. */
  readonly trainSeconds: number;
  /** The last job's mean speed. */
  readonly imagesPerSecond: number;
  /** The totals of all of the run's jobs, with any repeated steps. It is null if those of an earlier job are unknown. */
  readonly wholeRun?: {
    readonly trainSeconds: number;
    /** The same time, summed over the workers that took part. */
    readonly workerSeconds?: number;
    readonly images: number;
    readonly imagesPerSecond: number;
  } | null;
  /** Where the time of the steps went, in all jobs that have measured it. It is null after a single step. */
  readonly stepTime?: StepTime | null;
  /** The same for the last job alone. */
  readonly jobStepTime?: StepTime | null;
  readonly loss: number | null;
  /** The saved model's metrics on held-out images. A stopped run has them only if it validated that model on those images. */
  readonly scores: Readonly<Record<string, number>> | null;
  /** The metrics of the initial weights on the same images, if the run started from pretrained ones. */
  readonly pretrained?: Readonly<Record<string, number>> | null;
  /** The metrics of the trained model on the same images, if the run kept the pretrained backbone instead. */
  readonly trained?: Readonly<Record<string, number>> | null;
  /** The models that the run chose from, with their validation metrics and confidence intervals (`margins`). */
  readonly candidates?: readonly {
    readonly name: string;
    readonly chosen: boolean;
    readonly scores: Report['scores'];
    readonly margins: Report['scores'];
  }[];
  /** The metrics of a baseline without learning, which uses each image's pixels as its embedding. */
  readonly rawPixels: Readonly<Record<string, number>> | null;
  /** The CMC curves that belong to `scores` and `rawPixels`: the fraction of queries with a match in the top 1, 2, 3 and so on. */
  readonly cmc?: Readonly<Record<'scores' | 'rawPixels', readonly number[]>> | undefined;
  /** The half-widths of the 95% confidence intervals over classes of `scores`, `pretrained`, `trained` and `rawPixels`. */
  readonly margins?:
    | Readonly<Record<'scores' | 'pretrained' | 'rawPixels', Report['scores']> & { trained?: Report['scores'] }>
    | undefined;
  /** The saved model's accuracy on each set of `--validate-on`. The key is absent if that model was not scored. */
  readonly verification?: VerificationScores;
  /** Without `verification`, the last accuracies that the job has measured. They are not those of the saved model. */
  readonly lastVerification?: VerificationScores;
  /** The similarity from which two images count as the same, with its error rates. Null without held-out pairs. */
  readonly threshold: Threshold | null;
  /** Notes of the form `name: value` on how the scores were computed. */
  readonly conventions: readonly string[];
  /** Each divergence between the workers' weights, and how it was handled. */
  readonly replicaDifferences: readonly ControlBodies['replicasDiffered'][];
  /** The path of the model file. */
  readonly model: string;
  /** The step of the saved weights. It is earlier than the last if the best validation was kept, and 0 for the pretrained backbone. */
  readonly modelStep: number;
  /** The step of the checkpoint with the best validation, or null if there is none. */
  readonly bestStep?: number | null;
  /** This run's checkpoints. `leftOut` counts those skipped because the previous one was still being written. */
  readonly checkpoints: {
    readonly saved: number;
    readonly leftOut: number;
    readonly failed: readonly { readonly step: number; readonly reason: string }[];
  };
  /** The number of this run's batches that were skipped because the loss or gradient was not finite. */
  readonly refusedBatches: number;
  /** The run has this key if it ended without any gradient, or with collapsed embeddings. */
  readonly warnings?: readonly string[];
  readonly parameters: number;
  /** A description of the backend that ran the model. */
  readonly engine: string;
  /** The ranks that the others had to wait for in this run, with the cause. */
  readonly stragglers: readonly ReportedStraggler[];
  readonly versions: Readonly<Record<'circlet' | 'node', string>>;
  readonly data: {
    readonly classes: number;
    readonly images: number;
    readonly notes: readonly string[];
    /** The corrupt images, each with the reason. */
    readonly skipped: readonly string[];
  };
}

export const EARLY_STOP =
  'It stopped early, because its validation score no longer improved (validation.earlyStop.patience).';

/** Only an early stop completes a run before its last step. */
export function hasStoppedEarly(isComplete: boolean, step: number | null, totalSteps: number | null): boolean {
  return isComplete && step !== null && totalSteps !== null && step < totalSteps;
}

/** The accuracies of one step's weights on the verification sets, by the name of the set. */
export interface VerificationScores {
  readonly step: number;
  readonly scores: Readonly<Record<string, number>>;
  /** The half-widths of the 95% confidence intervals over the sets' folds. */
  readonly margins: Readonly<Record<string, number>>;
}

/** The data that a finished run's report is built from. */
export interface ReportInputs {
  readonly recipe: {
    readonly name: string;
    readonly epochs: number;
    readonly plugins?: readonly string[] | undefined;
    readonly precision: string;
    readonly batch: { readonly global: number };
  };
  readonly numWorkers: number;
  readonly threads: number | null;
  readonly devices?: Report['devices'];
  readonly finished: ControlBodies['finished'];
  /** The plan that all ranks agreed on before training, such as the data's size and the first step. */
  readonly agreed: ControlBodies['ready'];
  readonly wholeRun?: Omit<NonNullable<Report['wholeRun']>, 'imagesPerSecond'> | null;
  readonly stepTime?: StepTime | null;
  readonly jobStepTime?: StepTime | null;
  readonly lastLoss: number | null;
  /** The evaluation of the saved model on the held-out images. */
  readonly unseen: ControlBodies['evaluation'] | null;
  readonly pretrained?: ControlBodies['evaluation'] | null;
  readonly trained?: ControlBodies['evaluation'] | null;
  readonly rawPixels: ControlBodies['evaluation'] | null;
  /** The latest scores on the verification sets. Those of the saved model are in `finished`. */
  readonly lastVerification?: ControlBodies['evaluation'] | undefined;
  readonly threshold?: Threshold | null;
  readonly replicaDifferences: Report['replicaDifferences'];
  readonly stragglers: Report['stragglers'];
  readonly checkpoints: Report['checkpoints'];
  readonly refusedBatches: number;
  readonly warnings?: readonly string[];
  readonly versions: Report['versions'];
}

export function buildReport(inputs: ReportInputs): Report {
  const { recipe, finished, agreed: plan, unseen: testEvaluation, rawPixels } = inputs;
  const images = (finished.step - plan.firstStep) * recipe.batch.global;
  const { wholeRun = { trainSeconds: finished.trainSeconds, images } } = inputs;
  const numScheduled = scheduledSteps(recipe, plan.stepsPerEpoch) - (plan.offsets?.steps ?? 0);
  const isCutShort = finished.complete && finished.step === plan.totalSteps && finished.step < numScheduled;
  return {
    recipe: recipe.name,
    ...(recipe.plugins === undefined ? {} : { plugins: recipe.plugins }),
    complete: finished.complete,
    ...(hasStoppedEarly(finished.complete, finished.step, plan.totalSteps) && { stoppedEarly: true }),
    steps: finished.step,
    ...(isCutShort && { scheduledSteps: numScheduled }),
    epochs: (finished.step + (plan.offsets?.steps ?? 0)) / plan.stepsPerEpoch,
    workers: inputs.numWorkers,
    threadsPerWorker: inputs.threads,
    precision: [...new Set([recipe, ...(inputs.devices ?? [])].map(({ precision }) => precision))].sort().join(' and '),
    devices: inputs.devices ?? [],
    trainSeconds: finished.trainSeconds,
    imagesPerSecond: finished.trainSeconds > 0 ? images / finished.trainSeconds : 0,
    wholeRun: wholeRun && {
      ...wholeRun,
      imagesPerSecond: wholeRun.trainSeconds > 0 ? wholeRun.images / wholeRun.trainSeconds : 0,
    },
    stepTime: inputs.stepTime ?? null,
    jobStepTime: inputs.jobStepTime ?? null,
    loss: inputs.lastLoss,
    scores: scoresOf(testEvaluation),
    ...(inputs.pretrained == null ? {} : { pretrained: scoresOf(inputs.pretrained) }),
    ...(inputs.trained == null ? {} : { trained: scoresOf(inputs.trained) }),
    ...(testEvaluation?.choice !== undefined && {
      candidates: testEvaluation.choice.candidates.map((each) => ({
        name: each.name,
        chosen: each.isChosen,
        scores: scoresOf(each),
        margins: scoresOf(each, 'margin'),
      })),
    }),
    rawPixels: scoresOf(rawPixels),
    cmc: { scores: testEvaluation?.cmc ?? [], rawPixels: rawPixels?.cmc ?? [] },
    margins: {
      scores: scoresOf(testEvaluation, 'margin'),
      pretrained: scoresOf(inputs.pretrained ?? null, 'margin'),
      ...(inputs.trained == null ? {} : { trained: scoresOf(inputs.trained, 'margin') }),
      rawPixels: scoresOf(rawPixels, 'margin'),
    },
    ...verificationOf(inputs),
    threshold: inputs.threshold ?? null,
    conventions: testEvaluation?.conventions ?? [],
    replicaDifferences: inputs.replicaDifferences,
    model: finished.modelPath,
    modelStep: finished.model?.step ?? finished.step,
    bestStep: finished.model?.bestStep || null,
    checkpoints: inputs.checkpoints,
    refusedBatches: inputs.refusedBatches,
    ...(inputs.warnings?.length ? { warnings: inputs.warnings } : {}),
    parameters: plan.numParameters,
    engine: plan.engine,
    stragglers: inputs.stragglers,
    versions: inputs.versions,
    data: {
      classes: plan.numClasses,
      images: plan.numImages,
      notes: plan.notes,
      skipped: finished.skippedImages,
    },
  };
}

function verificationOf({
  finished,
  lastVerification,
}: ReportInputs): Pick<Report, 'verification' | 'lastVerification'> {
  const evaluation = finished.model?.verification ?? lastVerification;
  // A return to a checkpoint may have abandoned the step that was scored last.
  if (evaluation === undefined || evaluation.step > finished.step) return {};
  const scores = {
    step: evaluation.step,
    scores: scoresOf(evaluation) ?? {},
    margins: scoresOf(evaluation, 'margin') ?? {},
  };
  return evaluation === lastVerification ? { lastVerification: scores } : { verification: scores };
}

function scoresOf(
  evaluation: Pick<ControlBodies['evaluation'], 'scores'> | null,
  field: 'value' | 'margin' = 'value',
): Report['scores'] {
  return evaluation === null ? null : Object.fromEntries(evaluation.scores.map((score) => [score.name, score[field]]));
}

/** A straggler's entry in report.json. */
export interface ReportedStraggler {
  readonly rank: number;
  readonly cause: Cause;
  readonly text: string;
  readonly firstStep: number;
  /** It is null if the rank was slow until the end. */
  readonly lastStep: number | null;
}

/** What makes a straggler slow. */
export type Cause = 'compute' | 'host' | 'input' | 'network';
