import { checkpointName } from '@circlet/checkpoint';
import { commandLine, duration, quotedPath, type Style } from '@circlet/common';
import { counted, formatScore, formatSpeed } from '@circlet/common/format';
import { type Threshold, thresholdLines } from '@circlet/common/threshold';
import {
  type ControlBodies,
  COPIES,
  hasTrainedClasses,
  REFUSED_FILE,
  SAMPLE,
  SELECTION,
  TRAINED_CLASSES,
} from '@circlet/protocol';
import { resumeLine } from '../membership/describe.ts';
import { describeDevices, type WorkerDevice } from '../run-folder/worker-devices.ts';
import { behindBaselines } from './behind-baselines.ts';
import { currentResumeCommand } from './resume-command.ts';

/** The content of report.json. Metrics are fractions from 0 to 1. */
export interface Report {
  readonly recipe: string;
  /** The plugin files of the run, if it has any. */
  readonly plugins?: readonly string[];
  /** False when the run was stopped before its last step. */
  readonly complete: boolean;
  /** The number of trained steps, including those before a resume. */
  readonly steps: number;
  readonly epochs: number;
  readonly workers: number;
  readonly threadsPerWorker: number | null;
  readonly precision: string;
  /** What each worker computed on, as it reported. */
  readonly devices?: readonly WorkerDevice[];
  /** This run's time from its first step to its last, including validations and checkpoints. */
  readonly trainSeconds: number;
  readonly imagesPerSecond: number;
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
  return {
    recipe: recipe.name,
    ...(recipe.plugins === undefined ? {} : { plugins: recipe.plugins }),
    complete: finished.complete,
    steps: finished.step,
    epochs: (finished.step + (plan.offsets?.steps ?? 0)) / plan.stepsPerEpoch,
    workers: inputs.numWorkers,
    threadsPerWorker: inputs.threads,
    precision: recipe.precision,
    devices: inputs.devices ?? [],
    trainSeconds: finished.trainSeconds,
    imagesPerSecond: finished.trainSeconds > 0 ? images / finished.trainSeconds : 0,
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

/** Formats the summary that ends a run's log. @param page - The path of the HTML report, or null if there is none. */
export function formatReport(report: Report, directory: string, style: Style, page: string | null = null): string {
  const { devices = [] } = report;
  const lines = [
    '',
    `${style.bold(report.complete ? 'Trained' : 'Stopped after')} ${report.steps} step${report.steps === 1 ? '' : 's'} (${counted(Number(report.epochs.toFixed(1)), 'epoch')}) ` +
      `in ${duration(report.trainSeconds)} with ${report.workers} worker${report.workers === 1 ? '' : 's'}, ` +
      `${report.precision}, ${formatSpeed(report.imagesPerSecond)} images/s`,
  ];
  if (devices.length > 0) lines.push(`Computed on ${describeDevices(devices)}`);
  lines.push(...candidateLines(report, style));
  lines.push(...scoreLines(report, style));
  lines.push(...verificationLines(report, style));
  if (report.threshold !== null) lines.push('', ...thresholdLines(report.threshold));
  if (report.stragglers.length > 0) {
    lines.push('', style.bold('Stragglers that slowed all workers down'), ...report.stragglers.map(stragglerLine));
  }
  lines.push(...warningLines(report, style));
  lines.push(
    '',
    `${style.bold('Model ')}  ${report.model}${modelStepNote(report)}`,
    ...bestCheckpointLines(report, directory, style),
    `${style.bold('Report')}  ${page ?? `${directory}/report.json`}`,
    '',
  );
  return [...lines, ...nextCommandLines(report, directory)].join('\n');
}

/** Says which weights the model has, unless they are the last ones of a complete run. */
function modelStepNote({ complete, steps, modelStep, bestStep }: Report): string {
  if (complete) return modelStep > 0 && modelStep < steps ? ` (from step ${modelStep}, the best validation)` : '';
  const resumes = `the run resumes from step ${steps}`;
  if (modelStep === bestStep) return ` (from step ${modelStep}, the best validation; ${resumes})`;
  if (modelStep < steps) return ` (the first model, from step 0, which no validation has beaten; ${resumes})`;
  return ` (from step ${steps}, the last one)`;
}

/** Names the best checkpoint of a stopped run that could not make it its model. */
function bestCheckpointLines(
  { complete, modelStep, bestStep = null }: Report,
  directory: string,
  style: Style,
): string[] {
  if (complete || bestStep === null || bestStep === modelStep) return [];
  const path = `${directory}/checkpoints/${checkpointName(bestStep)}`;
  return [`${style.bold('Best  ')}  ${path} (step ${bestStep} had the best validation; --model takes this folder)`];
}

function scoreLines(report: Report, style: Style): string[] {
  const { scores, pretrained = null, trained = null, rawPixels, margins } = report;
  if (scores === null) return [];
  const title = hasTrainedClasses(report.conventions)
    ? 'Results on classes that do not count as held out'
    : 'Results on held-out classes';
  const lines = ['', style.bold(title), ''];
  const headings = COLUMNS.map(([, heading]) => heading);
  lines.push(style.dim(row('', headings)));
  lines.push(style.accent(row('  this model', metricCells(scores, margins?.scores))));
  if (trained !== null) lines.push(row('  trained', metricCells(trained, margins?.trained)));
  if (pretrained !== null) lines.push(row('  pretrained', metricCells(pretrained, margins?.pretrained)));
  if (rawPixels !== null) lines.push(row('  raw pixels', metricCells(rawPixels, margins?.rawPixels)));
  // These footnotes cover class overlap, confidence intervals, subsampling, duplicates and selection on test images.
  for (const name of [TRAINED_CLASSES, 'margins', SAMPLE, COPIES, SELECTION]) {
    const note = report.conventions.find((line) => line.startsWith(`${name}: `));
    if (note !== undefined) lines.push('', `${note.slice(`${name}: `.length)}.`);
  }
  if (report.modelStep === 0) lines.push('Training did not pay, so the pretrained backbone was kept.');
  return [...lines, ...behindBaselines(report).flatMap((remark) => ['', style.warning(remark)])];
}

function verificationLines({ verification, lastVerification }: Report, style: Style): string[] {
  const shown = verification ?? lastVerification;
  if (shown === undefined) return [];
  const whose = shown === verification ? 'of this model' : `after step ${shown.step} (the saved model was not scored)`;
  const rows = Object.entries(shown.scores).map(([name, value]) =>
    row(`  ${name}`, [formatScore(value, shown.margins[name])]),
  );
  return ['', style.bold(`Verification accuracy ${whose}`), '', ...rows];
}

function nextCommandLines(report: Report, directory: string): string[] {
  // Without scores, the run's own data cannot be evaluated.
  const [action, data] =
    report.scores === null ? ['Evaluate it on other images', ' --data=PATH'] : ['Evaluate it again', ''];
  const resume = currentResumeCommand(report.plugins);
  const model = [`--model=${quotedPath(report.model)}`, ...(resume.plugins ?? [])].join(' ');
  const lines = [
    report.complete
      ? `${action}:  ${commandLine('evaluate')} ${model}${data}`
      : `Resume it${resume.how === undefined ? '' : ` ${resume.how}`}:  ${resumeLine(directory, resume)}`,
  ];
  if (report.threshold !== null) {
    lines.push(`Compare two images:  ${commandLine('compare')} A.jpg B.jpg ${model}`);
  }
  return lines;
}

function candidateLines({ candidates = [] }: Report, style: Style): string[] {
  if (candidates.length < 2) return [];
  const width = Math.max(...candidates.map(({ name }) => name.length));
  // Only the first and last of the columns are shown, which are Recall@1 and mAP@R.
  const line = (name: string, cells: readonly string[]): string =>
    row(`  ${name.padEnd(width)}`, [cells[0] ?? '', cells.at(-1) ?? '']);
  const rows = candidates.map(({ name, chosen, scores, margins }) => {
    const text = line(name, metricCells(scores ?? {}, margins));
    return chosen ? style.accent(`${text}  chosen`) : text;
  });
  const headings = COLUMNS.map(([, heading]) => heading);
  return ['', style.bold('Candidates on the validation images'), '', style.dim(line('', headings)), ...rows];
}

function stragglerLine({ text, firstStep, lastStep }: ReportedStraggler): string {
  return `  from step ${firstStep} to ${lastStep === null ? 'the end' : lastStep}: ${text}`;
}

function warningLines(report: Report, style: Style): string[] {
  const { checkpoints, refusedBatches, warnings = [] } = report;
  const lines = warnings.flatMap((warning) => ['', style.warning(`warning: ${warning}`)]);
  const diverged = report.replicaDifferences.flatMap(({ ranks }) => ranks);
  if (diverged.length > 0) {
    lines.push(
      '',
      `The weights of rank ${[...new Set(diverged)].join(', ')} diverged and were replaced; report.json says when. ` +
        "Test that host's memory.",
    );
  }
  const numSkipped = report.data.skipped.length;
  if (numSkipped > 0) {
    lines.push(
      '',
      `${numSkipped} unreadable image${numSkipped === 1 ? ' was' : 's were'} skipped; report.json lists them.`,
    );
  }
  const last = checkpoints.failed.at(-1);
  const { length } = checkpoints.failed;
  if (last !== undefined) {
    const failed = `${length} checkpoint${length === 1 ? '' : 's'} could not be written`;
    lines.push('', style.warning(`${failed}, the last at step ${last.step}: ${last.reason}`));
  }
  if (refusedBatches !== 0) {
    const skipped = `${refusedBatches} step${refusedBatches === 1 ? ' was' : 's were'} skipped`;
    lines.push('', `${skipped} because the loss or gradient was not finite; ${REFUSED_FILE} lists the images.`);
  }
  return lines;
}

const COLUMNS = [
  ['recallAt1', 'Recall@1'],
  ['recallAt8', 'Recall@8'],
  ['map', 'mAP'],
  ['mapAtR', 'mAP@R'],
] as const;

function metricCells(scores: Readonly<Record<string, number>>, margins?: Report['scores']): string[] {
  return COLUMNS.map(([key]) => (scores[key] === undefined ? '–' : formatScore(scores[key], margins?.[key])));
}

function row(label: string, cells: readonly string[]): string {
  return `${label.padEnd(12)}${cells.map((cell) => cell.padStart(17)).join('')}`;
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
