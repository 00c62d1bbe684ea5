import { EXIT, messageOf } from '@circlet/common';
import { writesDone } from '@circlet/common/internal';
import { RAISE_LIMIT, resourceLimits } from '@circlet/common/system';
import { pageToken } from '@circlet/security/internal';
import type { Caller } from '../../caller.ts';
import { exitCodeOf } from '../../errors.ts';
import type { Predecessor } from '../failover/predecessor.ts';
import type { Reporter } from '../output/reporter.ts';
import { conclude, recordFailure } from './conclude.ts';
import { cancelEarlierJob } from './earlier-job.ts';
import { openControl, openDashboard, openSecurity, sendHeartbeats } from './endpoints.ts';
import { holdRun, type RunHold } from './hold-run.ts';
import { createJobContext, type Job } from './job.ts';
import type { JobOptions } from './job-options.ts';
import { keepBorrowedModels } from './keep-models.ts';
import { type StatusKeeper, statusKeeper } from './keep-status.ts';
import { waitForExit } from './local-workers.ts';
import { writeRunSettings, removeFailoverFiles } from './run-files.ts';
import { inviteWorkers, startOrAdoptWorkers } from './start-workers.ts';
import { beginStop, listenForStop } from './stop-job.ts';

const TICK_MS = 500;
const TICKS_PER_SECOND = 2;

/**
 * Coordinates one training job from the workers' start to the final report, and returns the exit code. The job's
 * `membership` decides which workers train, its `ledger` logs the trained samples, and `live` feeds the dashboard.
 *
 * @param predecessor - The dead coordinator that this one replaces, or null for a new run.
 * @param caller - The program that runs the job through the library, and can stop it.
 * @throws UsageError, PortInUseError, LedgerVersionError, RunFailedError, SupersededError
 */
export async function runJob(
  options: JobOptions,
  reporter: Reporter,
  predecessor: Predecessor | null = null,
  caller?: Caller,
): Promise<number> {
  const context = createJobContext(options, reporter, predecessor);
  // A limit can end this process in native code, where it could no longer be named.
  for (const { isTight, text } of resourceLimits()) {
    if (isTight) context.warn(`${text}. If the run fails, ${RAISE_LIMIT}.`);
  }
  using security = await openSecurity(context);
  using dashboardToken = pageToken(options.metrics, context.warn);
  await options.scheduled?.releaseMetricsPort?.();
  await using page = await openDashboard(context, dashboardToken);
  await using control = await openControl(context, security);
  const endpoints = { security, control, origin: page.origin, pageTokenFile: dashboardToken.file };
  return await holdRun(context, endpoints, (job, hold) => superviseJob(job, hold, caller));
}

/** Starts the workers, waits for the run's outcome, and records it. */
async function superviseJob(job: Job, hold: RunHold, caller?: Caller): Promise<number> {
  const { options, reporter, predecessor, origin } = job;
  const ticking = startTicking(job, hold);
  const reporting = new AbortController();
  using status = statusKeeper(job, hold.prefixLock, (reason) => {
    job.stop.isAsked = true;
    beginStop(job, reporting, reason);
  });
  const stopListening = listenForStop(job, reporting, status, caller);
  const waitForWorkers = async (): Promise<void> => {
    clearInterval(ticking);
    await waitForExit(job.workers);
  };
  let failure: Error | undefined;
  let withdrawCancel: (() => Promise<void>) | null = null;
  try {
    await writeFirstFiles(job, status);
    if (predecessor === null) withdrawCancel = await cancelEarlierJob(job);
    reporter.note(`The dashboard is at ${origin}/, with Prometheus metrics at ${origin}/metrics`);
    // If this process starts no workers itself, the user starts them on other hosts.
    using _tokenFile = options.local === null ? inviteWorkers(job) : null;
    startOrAdoptWorkers(job);
    // The outcome counts once the state that has it is saved, and the workers have been told.
    const ended = job.membership.outcome.finally(() => writesDone(job.directory.path));
    // The second promise only rejects: when another coordinator takes over, or when a lock is lost.
    const outcome = await Promise.race([ended, job.whenSuperseded]);
    job.metrics.lastScrape.ended();
    return await conclude(job, outcome, { waitForWorkers, stop: reporting.signal });
  } catch (error) {
    // Whatever has failed after the run was lost has failed because of that.
    if (hold.lostError() !== null) throw hold.lostError() as Error;
    failure = error as Error;
    if (!job.membership.state.hasTrained && exitCodeOf(error) === EXIT.USAGE) hold.restoreEarlierFiles(job.directory);
    job.metrics.run.override('failed');
    job.metrics.lastScrape.ended();
    await recordFailure(job, error as Error);
    throw error;
  } finally {
    clearInterval(ticking);
    stopListening();
    // After a failover the workers and the run folder belong to the new coordinator.
    if (hold.lostError() !== null) await job.mlflow?.close(null);
    else {
      await waitForExit(job.workers);
      await status.close(failure && messageOf(failure));
      // A resume that has ended for good without training must not cost the earlier job its restart.
      const isRetried =
        options.scheduled?.overSsh != null && !job.stop.isAsked && exitCodeOf(failure ?? {}) !== EXIT.USAGE;
      if (!job.membership.state.hasTrained && !isRetried) await withdrawCancel?.();
      await writesDone(job.directory.path);
      removeFailoverFiles(job.stateFile, job.directory);
      job.directory.discardIfEmpty();
      await job.metrics.lastScrape.wait(() => reporter.note('Waiting for Prometheus to read how the run has ended.'));
    }
  }
}

/** Writes what a successor, `circlet status` and the launcher of `--hosts` need to find the job. */
async function writeFirstFiles(job: Job, status: StatusKeeper): Promise<void> {
  const { options, predecessor } = job;
  if (predecessor === null) {
    writeRunSettings(options, job.directory);
    await keepBorrowedModels(job);
  }
  job.failover.save(job.membership.state);
  // A successor must not wait, because no worker's message may arrive before it has adopted the workers.
  if (predecessor === null) {
    await writesDone(job.directory.path);
    // A bucket that cannot be written to is reported now, not at the first checkpoint.
    await job.mirror?.saveAll();
  }
  await status.open();
  const { minWorkers, waitMs } = options.membership;
  options.scheduled?.overSsh?.record({
    runDir: job.mirror?.lastingPath(job.directory.path) ?? job.directory.path,
    shares: options.scheduled.group?.shares,
    limits: { minWorkers, waitMs },
  });
}

/** Starts the periodic work: heartbeats, timeouts, writing buffered logs and plots, and checks for hangs. */
function startTicking(job: Job, hold: RunHold): NodeJS.Timeout {
  const { membership, live } = job;
  let numTicks = 0;
  return setInterval(() => {
    sendHeartbeats(job, numTicks);
    const lostSlots = membership.state.restarts
      .map(({ slot }) => slot)
      .filter((slot) => job.workers?.placeOf(slot).isLost === true);
    membership.dispatch({ kind: 'tick', lostSlots, nowMs: job.timeMs() });
    job.ledger.tick();
    // This saves the state, and tells the workers which messages they need not resend after a failover.
    job.failover.acknowledge(membership.state);
    if (++numTicks % TICKS_PER_SECOND === 0) job.health.tick();
    hold.tick();
    live.tick();
    void job.plots.tick();
    job.reporter.workers(live.workers());
  }, TICK_MS);
}
