import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { writeModelMetadata } from '@circlet/checkpoint';
import { commandLine, EXIT, UsageError } from '@circlet/common';
import { writesDone } from '@circlet/common/internal';
import { parseThreshold, type Threshold, thresholdMetadata } from '@circlet/common/threshold';
import { parseStoredRecipe } from '@circlet/recipe';
import { StorageError } from '@circlet/storage';
import { isNodeFault, NodeFaultError, RunFailedError } from '../../errors.ts';
import { withResumeHint } from '../membership/describe.ts';
import type { Outcome } from '../membership/state.ts';
import { buildReport } from '../output/report.ts';
import { ifMeasured } from '../run-folder/step-time.ts';
import { TRAINED_RECIPE_FILE } from '../run-folder/file-names.ts';
import { describeFraming } from '../settings/framing.ts';
import { MODEL } from '../storage/bucket-layout.ts';
import { coversWholeRun } from '../telemetry/history/read-history.ts';
import { withEarlierScores } from './earlier-scores.ts';
import { writeFinalReport, type FinalReportOptions } from './final-report.ts';
import type { Job } from './job.ts';
import { waitForExit } from './local-workers.ts';
import { writePretrainedInput } from './recipe-files.ts';

/** The last messages of workers on other nodes arrive within this time of a failure. */
const LAST_MESSAGES_MS = 500;

/** A worker's error with one of these codes is about the user's own code, and reaches the caller under that code. */
const PLUGIN_FAULT = /^CIRCLET_(?:PLUGIN|TENSORFLOW_TRACE)_/;

type ReportOptions = Pick<FinalReportOptions, 'waitForWorkers' | 'stop'>;
type Trained = Extract<Outcome, { kind: 'complete' | 'stopped' }>;

/** Turns a run's outcome into a report and an exit code. @throws UsageError, RunFailedError if the run failed */
export async function conclude(job: Job, outcome: Outcome, { waitForWorkers, stop }: ReportOptions): Promise<number> {
  const { options, reporter, metrics, observer } = job;
  job.ledger.end(outcome);
  await Promise.all([job.ledger.flush(), job.history.save(), job.plots.save()]);
  job.live.ended(outcome);
  // A failed run still receives traces while its workers leave, so `recordFailure` writes its timeline.
  if (outcome.kind !== 'failed') await writeTimeline(job, job.mirror);
  switch (outcome.kind) {
    case 'failed':
      metrics.failure(outcome.code);
      // Under a launcher such as Slurm, a node's fault gets an exit code that makes the job retry.
      if (options.scheduled !== undefined && (isNodeFault(outcome) || hasLostData(options, outcome.code))) {
        throw new NodeFaultError(outcome.message);
      }
      if (!outcome.userError) throw new RunFailedError(observer.withCrash(outcome));
      if (PLUGIN_FAULT.test(outcome.code)) throw Object.assign(new UsageError(outcome.message), { code: outcome.code });
      if (observer.first !== null) throw new UsageError(outcome.message);
      throw new UsageError(options.explainRefusal?.(outcome.code, outcome.message) ?? outcome.message);
    case 'cancelled':
      if (job.membership.state.hasTrained) await recordStopWithoutWeights(job);
      else reporter.note(`The run was stopped before the first step, so nothing was trained${whatIsKept(job)}.`);
      return EXIT.OK;
    case 'complete':
    case 'stopped':
      await publishReport(job, outcome, { waitForWorkers, stop });
      return EXIT.OK;
  }
}

/** The coordinator has found the data before it started the workers. A folder that a run has trained on is empty while it is not mounted. */
function hasLostData({ resumesInPlace, resumePath }: Job['options'], code: string): boolean {
  if (code === 'CIRCLET_DATA_NO_IMAGES') return resumesInPlace === true && resumePath !== '';
  return code === 'CIRCLET_DATA_MISSING' || code === 'CIRCLET_DATA_UNREADABLE';
}

async function recordStopWithoutWeights(job: Job): Promise<void> {
  const { state } = job.membership;
  const text =
    state.savedStep === state.step
      ? `The run was stopped after step ${state.step}, and has saved its checkpoint. It could not write a model file, because it had lost a worker or a connection`
      : `The run was stopped in step ${state.step}. It could not save that step, because it had lost some of its weights with a worker or a connection`;
  job.reporter.warn(withResumeHint(text, state));
  job.directory.log('ended', { complete: false, steps: state.step });
  await Promise.all([uploadRunFolder(job), job.mlflow?.close('KILLED')]);
}

function whatIsKept({ options, directory, mirror }: Job): string {
  if (options.resumesInPlace === true) return '';
  const firstModel = join(directory.path, MODEL);
  if (!existsSync(firstModel)) return ' and nothing is kept';
  return `. Its first model is kept in ${mirror?.lastingPath(firstModel) ?? firstModel}`;
}

/** Builds the report of a run that has trained, writes it to the run folder, and shows it to the user. */
async function publishReport(job: Job, outcome: Trained, { waitForWorkers, stop }: ReportOptions): Promise<void> {
  const { options, reporter, directory, observer, stragglers, history } = job;
  const { numWorkers, local, circletVersion } = options;
  const { generation, settings } = job.membership.state;
  const { first: firstPlan } = observer;
  if (firstPlan === null) throw new RunFailedError('the workers finished without a plan; report this as a bug');
  const reported = withEarlierScores(outcome.finished, directory.path, job.warn);
  const evaluation = reported.model?.evaluation ?? null;
  if (evaluation?.choice?.hasPretrainedInput === true) adoptPretrainedInput(job);
  // A worker times only generations that it was in. With several, the observer's total is used.
  const finished = generation === 1 ? reported : { ...reported, trainSeconds: observer.trainSeconds };
  history.ended(finished.trainSeconds);
  await history.save();
  const { trainSeconds = 0, workerSeconds, images, stepTime, jobStepTime } = history.work;
  const report = buildReport({
    // The workers' hardware may have decided the recipe's precision since the start.
    recipe: parseStoredRecipe(settings.recipe),
    devices: observer.observed.devices ?? [],
    numWorkers: numWorkers - (settings.badGpus?.length ?? 0),
    threads: local?.threads ?? null,
    finished,
    wholeRun:
      firstPlan.firstStep === 0 || coversWholeRun(history.curves) ? { trainSeconds, workerSeconds, images } : null,
    stepTime: ifMeasured(stepTime),
    jobStepTime: ifMeasured(jobStepTime),
    agreed: firstPlan,
    lastLoss: observer.last?.loss ?? null,
    unseen: evaluation,
    pretrained: observer.pretrained,
    trained: observer.trained,
    rawPixels: observer.rawPixels,
    lastVerification: observer.observed.evaluations['verification'],
    threshold: outcome.finished.complete ? await storeMetadata(job, evaluation?.threshold?.json) : null,
    replicaDifferences: observer.replicaDifferences,
    stragglers: stragglers.seen,
    checkpoints: observer.checkpoints,
    refusedBatches: observer.refusedBatches,
    warnings: observer.warnings,
    versions: { circlet: circletVersion, node: process.version },
  });
  job.tensorboard.finish(report);
  job.mlflow?.finish(report);
  directory.write('report.json', `${JSON.stringify(report, null, 2)}\n`);
  // This points `runs/latest` to the run.
  directory.publish(job.warn);
  directory.log('ended', { complete: report.complete, steps: report.steps, stoppedEarly: report.stoppedEarly });
  const folder = directory.path;
  await writesDone(folder);
  const { members } = job.membership.state;
  const page = await writeFinalReport(report, options, { folder, reporter, waitForWorkers, members, stop });
  await Promise.all([uploadRunFolder(job), job.mlflow?.close(report.complete ? 'FINISHED' : 'KILLED')]);
  const location = { directory: job.mirror?.url ?? folder, page: page && (job.mirror?.lastingPath(page) ?? page) };
  reporter.report(report, location.directory, location.page);
  options.scheduled?.onReport({ ...report, ...location });
}

/** The pretrained model scored best, at another input size or crop than training used. */
function adoptPretrainedInput({ membership, directory, reporter }: Job): void {
  const { model, data } = writePretrainedInput(directory, membership.state.settings.recipe);
  reporter.note(
    `The model takes ${model.inputShape.slice(0, 2).join('×')} pixels and sees ${describeFraming(data.resize, model.inputShape)}. ` +
      `${TRAINED_RECIPE_FILE} repeats this run.`,
  );
}

/** Saves what helps to explain a failure: the curves, each worker's last operations and the trace. */
export async function recordFailure(job: Job, error: Error): Promise<void> {
  job.observer.failed(error);
  await Promise.all([job.history.save(), job.plots.save()]);
  await waitForExit(job.workers);
  // An error that the user can correct needs no flight record.
  if (!(error instanceof UsageError)) {
    if (job.options.local === null) await sleep(LAST_MESSAGES_MS);
    job.health.failed(error.message);
  }
  // A failed run keeps its working folder, and may not reach its bucket.
  await writeTimeline(job, /* mirror */ null);
  if (!(error instanceof StorageError)) await uploadRunFolder(job);
  await job.mlflow?.close('FAILED');
}

/**
 * Uploads the run folder to its S3 bucket, if it has one. Checkpoints and the model were uploaded when they were
 * written, so a failure here loses only logs and reports, and is a warning.
 */
async function uploadRunFolder({ mirror, directory, reporter }: Job): Promise<void> {
  await writesDone(directory.path);
  await mirror?.saveAll().catch((error: Error) => {
    reporter.warn(`${error.message}. The bucket lacks the newest files of ${directory.path}`);
  });
}

/** A timeline that cannot be written must not hide how the run has ended. */
async function writeTimeline({ timeline, directory, membership, reporter }: Job, mirror: Job['mirror']): Promise<void> {
  try {
    const file = (await timeline?.write(directory.path, membership.state.members)) ?? null;
    if (file === null) return;
    const kept = mirror?.lastingPath(file) ?? file;
    reporter.note(`The trace of the last steps is in ${kept}. Open it at https://ui.perfetto.dev`);
  } catch (error) {
    reporter.warn(`cannot write the trace: ${(error as Error).message}. Choose another file with --trace=FILE.`);
  }
}

/**
 * Stores in the run's model what it was trained on and its calibrated threshold, the cosine from which two images count
 * as the same class. Returns that threshold. The weights are already saved, so a failure only warns.
 */
async function storeMetadata(
  { directory, mirror, reporter }: Job,
  json: string | undefined,
): Promise<Threshold | null> {
  let threshold: Threshold | null = null;
  try {
    threshold = json === undefined ? null : parseThreshold(json);
    const { recordInFolder, recordMetadata } = await import('@circlet/training/record');
    const entries = { ...thresholdMetadata(threshold), ...recordMetadata(recordInFolder(directory.path)) };
    if (Object.keys(entries).length === 0) return null;
    await writeModelMetadata(join(directory.path, MODEL), entries);
    await mirror?.saveFile(MODEL);
  } catch (error) {
    // Without a threshold no warning is needed, because the run's folder has a copy of the training record.
    if (json === undefined) return null;
    reporter.warn(
      `The threshold was not stored in the model: ${(error as Error).message}. ` +
        `Add it with: ${commandLine('evaluate')} --model=${mirror?.lastingPath(directory.path) ?? directory.path} --save-threshold`,
    );
  }
  return threshold;
}
