import { EXIT, UsageError } from '@circlet/common';
import { parseStoredRecipe } from '@circlet/recipe';
import { RunFailedError } from '../errors.ts';
import type { StragglerObserver } from '../health/stragglers/observe-stragglers.ts';
import type { MembershipState, Outcome } from '../membership/state.ts';
import { buildReport } from '../output/report.ts';
import { finalPage, type FinalPageOptions } from '../report/final-page.ts';
import type { CoordinatorMetrics } from '../telemetry/metrics.ts';
import type { JobOptions } from './job-options.ts';
import type { RunObserver } from './observe-run.ts';
import type { RunDirectory } from './run-directory.ts';

export interface Ending extends Pick<FinalPageOptions, 'reporter' | 'workersGone' | 'stop'> {
  readonly metrics: CoordinatorMetrics;
  readonly directory: RunDirectory;
  readonly observer: RunObserver;
  readonly stragglers: StragglerObserver;
}

/**
 * Turns an outcome into a report and an exit code, or into the error that says what went wrong.
 *
 * @throws UsageError, RunFailedError
 */
export async function conclude(
  outcome: Outcome,
  options: JobOptions,
  { generation, settings }: MembershipState,
  { reporter, metrics, directory, observer, stragglers, workersGone, stop }: Ending,
): Promise<number> {
  const { numWorkers, local, circletVersion } = options;
  switch (outcome.kind) {
    case 'failed':
      metrics.failure(outcome.code);
      throw outcome.userError ? new UsageError(outcome.message) : new RunFailedError(outcome.message);
    case 'cancelled':
      reporter.note('stopped before the first step: nothing was trained, nothing is kept');
      return EXIT.OK;
    case 'complete':
    case 'stopped': {
      const { first } = observer;
      if (first === null) throw new RunFailedError('the workers finished without a plan; report this as a bug');
      const report = buildReport({
        // The workers' hardware may have decided its precision since the start.
        recipe: parseStoredRecipe(settings.recipe),
        devices: observer.observed.devices ?? [],
        numWorkers,
        threads: local?.threads ?? null,
        // A worker knows of its own generations only.
        finished: generation === 1 ? outcome.finished : { ...outcome.finished, trainSeconds: observer.trainSeconds },
        agreed: first,
        lastLoss: observer.last?.loss ?? null,
        unseen: observer.unseen,
        rawPixels: observer.rawPixels,
        replicaDifferences: observer.replicaDifferences,
        stragglers: stragglers.seen,
        checkpoints: observer.checkpoints,
        refusedBatches: observer.refusedBatches,
        versions: { circlet: circletVersion, node: process.version },
      });
      directory.write('report.json', `${JSON.stringify(report, null, 2)}\n`);
      directory.publish();
      directory.log('ended', { complete: report.complete, steps: report.steps });
      const page = await finalPage(report, options, { folder: directory.path, reporter, workersGone, stop });
      reporter.report(report, directory.path, page);
      return EXIT.OK;
    }
  }
}
