import { join } from 'node:path';
import { duration } from '@circlet/common';
import type { JobOptions } from './job-options.ts';
import type { Report } from '../output/report.ts';
import type { Reporter } from '../output/reporter.ts';
import { lacksSummary } from '../report/summary-file.ts';
import { summariseRun } from '../report/summary-process.ts';

/** Who trains fewer images tries something out: the report's pictures would take longer than that. */
const LEAST_IMAGES = 1_000;
/** What the model makes of images is worked out within this time, or within that of the training where it was longer, up to a day. */
const LEAST_LIMIT_SECONDS = 600;
const MOST_LIMIT_SECONDS = 86_400;

export interface FinalPageOptions {
  readonly folder: string;
  readonly reporter: Reporter;
  /** Resolves when the workers of this host have left it their memory and GPUs. */
  readonly workersGone: () => Promise<void>;
  /** Somebody asks to stop, for this reason: the page is made without what takes long. */
  readonly stop: AbortSignal;
}

/**
 * Writes the page of a run that has just ended. What was trained is safe already: whatever goes wrong here is a warning.
 *
 * @returns its path; null: there is none
 */
export async function finalPage(
  report: Report,
  job: Pick<JobOptions, 'recipe' | 'numWorkers' | 'local' | 'plugins' | 'skipEmbeddings'>,
  options: FinalPageOptions,
): Promise<string | null> {
  const { folder, reporter } = options;
  const isTry = report.steps * job.recipe.batch.global < LEAST_IMAGES;
  const hasUnseen = report.complete && report.scores !== null;
  if (hasUnseen && !isTry && !job.skipEmbeddings && lacksSummary(folder)) await summarise(report, job, options);
  try {
    const { readRun } = await import('../report/read-run.ts');
    const { writeReport } = await import('../report/write-report.ts');
    return await writeReport([readRun(folder)], {
      folder: join(folder, 'report'),
      hourlyPrice: null,
      withPng: !isTry,
      now: new Date(),
    });
  } catch (error) {
    reporter.warn(`the HTML report could not be written: ${(error as Error).message}`);
    return null;
  }
}

async function summarise(
  { trainSeconds }: Report,
  { numWorkers, local, plugins }: Pick<JobOptions, 'numWorkers' | 'local' | 'plugins'>,
  { folder, reporter, workersGone, stop }: FinalPageOptions,
): Promise<void> {
  // Where workers come on their own, this host may have neither data nor TensorFlow.
  if (local === null) return;
  await workersGone();
  reporter.note("Embedding the held-out images for the report's plots. Press Ctrl-C to skip this.");
  const limitSeconds = Math.min(Math.max(LEAST_LIMIT_SECONDS, Math.ceil(trainSeconds)), MOST_LIMIT_SECONDS);
  const limit = AbortSignal.timeout(1000 * limitSeconds);
  try {
    await summariseRun(folder, {
      threads: local.threads * (local.numOwn ?? numWorkers),
      plugins,
      gpu: local.gpus[0] ?? '',
      signal: AbortSignal.any([stop, limit]),
      onLine: (text) => reporter.note(text),
    });
  } catch (error) {
    const without = 'the report has no embedding plots (circlet report adds them)';
    if (stop.aborted) return reporter.note(`${String(stop.reason)}: ${without}`);
    const why = limit.aborted ? `it took more than ${duration(limitSeconds)}` : (error as Error).message;
    reporter.warn(`${without}: ${why}`);
  }
}
