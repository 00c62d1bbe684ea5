import { checkpointName } from '@circlet/checkpoint';
import { commandLine, duration, quotedPath, type Style } from '@circlet/common';
import { counted, formatScore, formatSpeed } from '@circlet/common/format';
import { thresholdLines, UNFIT_ADVICE } from '@circlet/common/threshold';
import {
  COPIES,
  hasTrainedClasses,
  LEFT_OUT,
  noteOf,
  REFUSED_FILE,
  SAMPLE,
  SELECTION,
  TRAINED_CLASSES,
} from '@circlet/protocol';
import { resumeLine } from '../membership/describe.ts';
import { describeDevices } from '../run-folder/worker-devices.ts';
import { behindBaselines } from './behind-baselines.ts';
import { EARLY_STOP, type Report, type ReportedStraggler } from './report.ts';
import { currentResumeCommand } from './resume-command.ts';
import { stepTimeLine } from '../run-folder/step-time.ts';

/** Formats the summary that ends a run's log. @param page - The path of the HTML report, or null if there is none. */
export function formatReport(report: Report, directory: string, style: Style, page: string | null = null): string {
  const { devices = [], wholeRun, stepTime, jobStepTime } = report;
  const { trainSeconds, imagesPerSecond } = wholeRun ?? report;
  const lines = [
    '',
    `${style.bold(report.complete ? 'Trained' : 'Stopped after')} ${report.steps} step${report.steps === 1 ? '' : 's'} (${counted(Number(report.epochs.toFixed(1)), 'epoch')}) ` +
      `in ${duration(trainSeconds)} with ${describeWorkers(report)}, ` +
      `${report.precision}, ${formatSpeed(imagesPerSecond)} images/s${wholeRun === null ? ' (the time and the speed are those of this job alone)' : ''}`,
  ];
  if (report.stoppedEarly === true) lines.push(EARLY_STOP);
  if (devices.length > 0) lines.push(`Computed on ${describeDevices(devices)}`);
  if (stepTime != null && stepTime.steps !== jobStepTime?.steps) lines.push(stepTimeLine(stepTime, 'all jobs'));
  if (jobStepTime != null) lines.push(stepTimeLine(jobStepTime, 'this job'));
  lines.push(...candidateLines(report, style));
  lines.push(...scoreLines(report, style));
  lines.push(...verificationLines(report, style));
  lines.push(...verdictLines(report, style));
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

/** Counts the workers that have trained, which losses and joins make differ from those that the run started with. */
function describeWorkers({ workers, wholeRun }: Report): string {
  const { workerSeconds = 0, trainSeconds = 0 } = wholeRun ?? {};
  const mean = workerSeconds > 0 && trainSeconds > 0 ? Number((workerSeconds / trainSeconds).toFixed(1)) : workers;
  return `${counted(mean, 'worker')}${mean === workers ? '' : ' on average'}`;
}

/** Describes the threshold. A run that `--steps` has cut short gets that cause in place of advice on its data. */
function verdictLines({ threshold, steps, scheduledSteps }: Report, style: Style): string[] {
  const lines = threshold === null ? [] : ['', ...thresholdLines(threshold)];
  if (scheduledSteps === undefined) return lines;
  const cause = `Only ${steps} of the recipe's ${scheduledSteps} steps ran (--steps), so this model does not show what the recipe reaches.`;
  return [...lines.map((line) => line.replace(UNFIT_ADVICE, '')), '', style.warning(cause)];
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
  const columns = 'minp' in scores ? RE_IDENTIFICATION_COLUMNS : RETRIEVAL_COLUMNS;
  lines.push(style.dim(row('', Object.values(columns))));
  lines.push(style.accent(row('  this model', metricCells(columns, scores, margins?.scores))));
  if (trained !== null) lines.push(row('  trained', metricCells(columns, trained, margins?.trained)));
  if (pretrained !== null) lines.push(row('  pretrained', metricCells(columns, pretrained, margins?.pretrained)));
  if (rawPixels !== null) lines.push(row('  raw pixels', metricCells(columns, rawPixels, margins?.rawPixels)));
  // These footnotes cover class overlap, missing queries, confidence intervals, subsampling, duplicates and the choice of the model.
  for (const name of [TRAINED_CLASSES, LEFT_OUT, 'margins', SAMPLE, COPIES, SELECTION]) {
    const note = noteOf(report.conventions, name);
    if (note !== undefined) lines.push('', `${note}.`);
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
  const line = (name: string, cells: readonly string[]): string => row(`  ${name.padEnd(width)}`, cells);
  const rows = candidates.map(({ name, chosen, scores, margins }) => {
    const text = line(name, metricCells(CANDIDATE_COLUMNS, scores ?? {}, margins));
    return chosen ? style.accent(`${text}  chosen`) : text;
  });
  const headings = Object.values(CANDIDATE_COLUMNS);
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

const RETRIEVAL_COLUMNS = { recallAt1: 'Recall@1', recallAt8: 'Recall@8', map: 'mAP', mapAtR: 'mAP@R' };
const RE_IDENTIFICATION_COLUMNS = {
  recallAt1: 'Rank-1',
  recallAt5: 'Rank-5',
  recallAt10: 'Rank-10',
  map: 'mAP',
  minp: 'mINP',
};
const CANDIDATE_COLUMNS = { recallAt1: 'Recall@1', mapAtR: 'mAP@R' };

function metricCells(columns: object, scores: Readonly<Record<string, number>>, margins?: Report['scores']): string[] {
  return Object.keys(columns).map((key) =>
    scores[key] === undefined ? '–' : formatScore(scores[key], margins?.[key]),
  );
}

function row(label: string, cells: readonly string[]): string {
  return `${label.padEnd(12)}${cells.map((cell) => cell.padStart(17)).join('')}`;
}
