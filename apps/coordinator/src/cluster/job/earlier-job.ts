import { realpathSync } from 'node:fs';
import { commandLine, messageOf, quotedPath } from '@circlet/common';
import { cancelsEarlierJob } from '../status/restart-rules.ts';
import { accessOf } from '../status/run-access.ts';
import { isLive } from '../status/run-summary.ts';
import type { Job } from './job.ts';

/**
 * A resume into a new folder shares no lock with the run that it continues. If a launcher may still restart that run's
 * job, this leaves a stop request for it, so that the run does not get two jobs. It returns a function that withdraws
 * the request, or null if it has left none.
 */
export async function cancelEarlierJob({
  options,
  directory,
  mirror,
  reporter,
}: Job): Promise<(() => Promise<void>) | null> {
  const { resumedRun, resumeFlag } = options;
  if (resumedRun === null || resumedRun === realpathSync(directory.path)) return null;
  // A run in a bucket is resumed from a local copy.
  const run =
    resumeFlag?.startsWith('s3://') === true ? resumeFlag.replace(/(?:\/checkpoints\/.*|\/+)$/, '') : resumedRun;
  const typedAt = options.scheduled?.overSsh?.launcher.startedAt ?? new Date(performance.timeOrigin).toISOString();
  try {
    const access = await accessOf(run);
    const facts = await access.read();
    if (facts?.status == null) return null;
    if (cancelsEarlierJob(facts, typedAt)) {
      const resumedIn = mirror?.url ?? directory.path;
      await access.requestStop({ job: facts.status.job, reason: `it was resumed in ${resumedIn}`, resumedIn });
      reporter.note(`This run continues ${run}, so the launcher of that run will not restart it.`);
      // A request that names no job is obeyed by none.
      return () => access.requestStop({ job: '', reason: 'withdrawn' }).catch(() => undefined);
    }
    if (isLive(facts) && facts.stopRequest === null) {
      reporter.warn(
        `${run} is still training, so this run is a second copy. To end that one: ${commandLine('stop')} ${quotedPath(run)}`,
      );
    }
  } catch (error) {
    reporter.warn(`If a launcher still waits to restart ${run}, end it by hand: ${messageOf(error)}`);
  }
  return null;
}
