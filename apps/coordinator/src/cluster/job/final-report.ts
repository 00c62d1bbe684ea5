import { join } from 'node:path';
import { EMBEDDINGS_FILE } from '@circlet/checkpoint';
import { duration, replaceFile } from '@circlet/common';
import { rmSync } from '@circlet/common/internal/files';
import { OWN_GROUP } from '@circlet/common/system';
import { gpuEnvironment } from '@circlet/tensorflow/hardware';
import type { MembershipState } from '../membership/state.ts';
import type { Report } from '../output/report.ts';
import type { Reporter } from '../output/reporter.ts';
import { lacksSummary, SUMMARY_FILE } from '../report/summary-file.ts';
import { runInWorker } from '../processes/worker-program.ts';
import type { JobOptions } from './job-options.ts';

/** A run that trains fewer images is a trial, and the report's plots would take longer than its training. */
const MIN_IMAGES_FOR_PLOTS = 1_000;
/** Embedding the held-out images may take as long as the training did, within these bounds. */
const MIN_TIMEOUT_SECONDS = 600;
const MAX_TIMEOUT_SECONDS = 86_400;

export interface FinalReportOptions {
  readonly folder: string;
  readonly reporter: Reporter;
  /** Resolves when this host's workers have exited and freed their memory and GPUs. */
  readonly waitForWorkers: () => Promise<void>;
  /** The run's last workers. Those with a rank have trained to the end, so their GPUs are known to work. */
  readonly members: MembershipState['members'];
  /** When this is aborted, the report is written without its slow plots. */
  readonly stop: AbortSignal;
}

/** Writes a run's HTML report and returns its path. The model is safe, so a failure only warns and returns null. */
export async function writeFinalReport(
  report: Report,
  job: Pick<JobOptions, 'recipe' | 'numWorkers' | 'local' | 'plugins' | 'skipEmbeddings'>,
  options: FinalReportOptions,
): Promise<string | null> {
  const { folder, reporter, members } = options;
  const finishedSlots = members.filter(({ rank }) => rank >= 0).map((member) => member.join.slot);
  const isTrialRun = report.steps * job.recipe.batch.global < MIN_IMAGES_FOR_PLOTS;
  const hasHeldOutScores = report.complete && report.scores !== null;
  if (hasHeldOutScores && !isTrialRun && !job.skipEmbeddings && lacksSummary(folder))
    await summarise(report, job, options, finishedSlots);
  // Rank 0 left the held-out embeddings in this file only for the summary above.
  rmSync(join(folder, EMBEDDINGS_FILE), { force: true });
  try {
    const { readRun } = await import('../report/read-run.ts');
    const { writeReport } = await import('../report/write-report.ts');
    return await writeReport([readRun(folder)], {
      folder: join(folder, 'report'),
      hourlyPrice: null,
      withPng: !isTrialRun,
      now: new Date(),
    });
  } catch (error) {
    reporter.warn(`the HTML report could not be written: ${(error as Error).message}`);
    return null;
  }
}

/** Has a worker process save the summary of the held-out embeddings, from which the report draws its plots. */
async function summarise(
  { trainSeconds }: Report,
  { numWorkers, local, plugins }: Pick<JobOptions, 'numWorkers' | 'local' | 'plugins'>,
  { folder, reporter, waitForWorkers, stop }: FinalReportOptions,
  finishedSlots: readonly number[],
): Promise<void> {
  // `local` is null under `circlet serve`, where this host runs no workers and may lack the data and TensorFlow.
  if (local === null) return;
  await waitForWorkers();
  reporter.note("Drawing the report's plots. Press Ctrl-C to skip this.");
  const limitSeconds = Math.min(Math.max(MIN_TIMEOUT_SECONDS, Math.ceil(trainSeconds)), MAX_TIMEOUT_SECONDS);
  const limit = AbortSignal.timeout(1000 * limitSeconds);
  try {
    // The task gets the threads of all workers that this process started, which `numOwn` counts in a multi-node job.
    const threads = local.threads * Math.max(1, local.numOwn ?? numWorkers);
    const gpu = local.gpus.find((_, slot) => finishedSlots.includes(slot));
    const write = (out: string): Promise<unknown> =>
      runInWorker(
        'summarise',
        { model: folder, out, threads, isAfterRun: true, plugin: plugins },
        { signal: AbortSignal.any([stop, limit]), onLine: (text) => reporter.note(text) },
        // In its own process group, the child does not get the terminal's Ctrl-C, which is for the coordinator alone.
        { env: { ...process.env, ...gpuEnvironment(gpu) }, ...OWN_GROUP },
      );
    // This process puts the file in place, because only it knows whether it still has the run.
    await replaceFile(join(folder, SUMMARY_FILE), write);
  } catch (error) {
    // The task writes no file if the run has no held-out images to plot, and says so itself.
    const { code, syscall } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' && syscall === 'rename') return;
    const without = 'the report has no embedding plots (circlet report adds them)';
    if (stop.aborted) return reporter.note(`${String(stop.reason)}: ${without}`);
    const why = limit.aborted ? `it took more than ${duration(limitSeconds)}` : (error as Error).message;
    reporter.warn(`${without}: ${why}`);
  }
}
