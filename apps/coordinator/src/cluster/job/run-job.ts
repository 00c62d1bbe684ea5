import { addAbortListener } from 'node:events';
import { commandLine, counted, EXIT, hostForOthers, messageOf } from '@circlet/common';
import { RAISE_LIMIT, resourceLimits } from '@circlet/common/system';
import { hostAndPort, tcpAddress } from '@circlet/protocol';
import { pageToken } from '@circlet/security/internal';
import { lockPrefix } from '@circlet/storage';
import type { Caller } from '../../caller.ts';
import { exitCodeOf, SupersededError } from '../../errors.ts';
import type { Predecessor } from '../failover/predecessor.ts';
import { describeStop } from '../membership/ending.ts';
import type { Reporter } from '../output/reporter.ts';
import { makeRoomIn } from '../run-folder/make-room.ts';
import { seizeLock } from '../run-folder/run-lock.ts';
import { keepTokenFile, type TokenFile } from '../security/token-file.ts';
import { assembleJob } from './assemble-job.ts';
import { conclude, recordFailure } from './conclude.ts';
import { cancelEarlierJob } from './earlier-job.ts';
import { openControl, openDashboard, openSecurity, sendHeartbeats } from './endpoints.ts';
import { createJobContext, type Job } from './job.ts';
import type { JobOptions } from './job-options.ts';
import { keepPretrainedModel } from './keep-pretrained.ts';
import { type StatusKeeper, statusKeeper } from './keep-status.ts';
import { waitForExit, startLocalWorkers } from './local-workers.ts';
import { rememberEarlierFiles, writeRunSettings, removeFailoverFiles } from './run-files.ts';
import { isHangup, onStopRequests } from '../processes/stop-requests.ts';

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
  // A run in S3 locks its prefix against other jobs. After a failover only the uploads wait for that lock, because the
  // workers must hear from their coordinator at once.
  const inheritedUrl = predecessor?.state.membership.settings.runUrl;
  await using inheritedLock =
    inheritedUrl === undefined ? undefined : lockPrefix(inheritedUrl, (line) => reporter.note(line));
  const prefixLock = options.prefixLock ?? inheritedLock;
  // A job that was suspended since it took the lock would otherwise refuse the folder for its successor's files.
  const lostEarly = options.folderLock?.lostError();
  if (lostEarly != null) throw lostEarly;
  const roomIn = (folder: string): Disposable => makeRoomIn(folder, context.warn, options.recipe);
  using roomInPlace = options.runs.path === undefined ? null : roomIn(options.runs.path);
  const restoreEarlierFiles = rememberEarlierFiles(options, context.warn);
  using job = assembleJob(
    context,
    { security, control, origin: page.origin, pageTokenFile: dashboardToken.file },
    prefixLock,
  );
  using _room = roomInPlace === null ? roomIn(job.directory.path) : null;
  using ownLock = options.folderLock == null ? seizeLock(job.directory.path) : null;
  const folderLock = options.folderLock ?? ownLock;
  void folderLock?.whenFailed.then(job.warn);
  // A job that takes the run has workers of its own.
  const loseRun = (error: Error): void => {
    job.workers?.kill();
    job.superseded(error);
  };
  folderLock?.whenLost.catch(loseRun);
  prefixLock?.whenLost.catch(() => loseRun(new SupersededError(`the job that locks ${job.mirror?.url}`)));
  if (options.scheduled?.overSsh != null) countUnaskedStopAs(job, 'preempted');
  else job.metrics.run.countStopAs(() => (options.scheduled?.isEvicted() === true ? 'preempted' : 'stopped'));
  const ticking = startTicking(job);
  const reporting = new AbortController();
  using status = statusKeeper(job, prefixLock, (reason) => {
    job.stop.isAsked = true;
    beginStop(job, reporting, reason);
  });
  const stopListening = listenForStop(job, reporting, status, caller);
  const waitForWorkers = async (): Promise<void> => {
    clearInterval(ticking);
    await waitForExit(job.workers);
  };
  let superseded: Error | null = null;
  job.whenSuperseded.catch((error: Error) => (superseded = error));
  const supersededError = (): Error | null => superseded ?? folderLock?.lostError() ?? null;
  let failure: Error | undefined;
  let withdrawCancel: (() => Promise<void>) | null = null;
  try {
    if (predecessor === null) {
      writeRunSettings(options, job.directory);
      keepPretrainedModel(options, job.directory.path, job.warn);
    }
    job.failover.save(job.membership.state);
    // An S3 bucket that cannot be written to is reported now, not at the first checkpoint.
    if (predecessor === null) await job.mirror?.saveAll();
    await status.open();
    const { minWorkers, waitMs } = options.membership;
    options.scheduled?.overSsh?.record({
      runDir: job.directory.path,
      shares: options.scheduled.group?.shares,
      limits: { minWorkers, waitMs },
    });
    if (predecessor === null) withdrawCancel = await cancelEarlierJob(job);
    reporter.note(`The dashboard is at ${page.origin}/, with Prometheus metrics at ${page.origin}/metrics`);
    // If this process starts no workers itself, the user starts them on other hosts.
    using _tokenFile = options.local === null ? inviteWorkers(job) : null;
    startOrAdoptWorkers(job);
    // The second promise only rejects: when another coordinator takes over, or when a lock is lost.
    const outcome = await Promise.race([job.membership.outcome, job.whenSuperseded]);
    job.metrics.lastScrape.ended();
    return await conclude(job, outcome, { waitForWorkers, stop: reporting.signal });
  } catch (error) {
    // Whatever has failed after the run was lost has failed because of that.
    if (supersededError() !== null) throw supersededError() as Error;
    failure = error as Error;
    if (!job.membership.state.hasTrained && exitCodeOf(error) === EXIT.USAGE) restoreEarlierFiles(job.directory);
    job.metrics.run.override('failed');
    job.metrics.lastScrape.ended();
    await recordFailure(job, error as Error);
    throw error;
  } finally {
    clearInterval(ticking);
    stopListening();
    // After a failover the workers and the run folder belong to the new coordinator.
    if (supersededError() !== null) await job.mlflow?.close(null);
    else {
      await waitForExit(job.workers);
      await status.close(failure && messageOf(failure));
      // A resume that has ended for good without training must not cost the earlier job its restart.
      const isRetried =
        options.scheduled?.overSsh != null && !job.stop.isAsked && exitCodeOf(failure ?? {}) !== EXIT.USAGE;
      if (!job.membership.state.hasTrained && !isRetried) await withdrawCancel?.();
      removeFailoverFiles(job.stateFile, job.directory);
      job.directory.discardIfEmpty();
      await job.metrics.lastScrape.wait(() => reporter.note('Waiting for Prometheus to read how the run has ended.'));
    }
  }
}

/** Starts the periodic work: heartbeats, timeouts, writing buffered logs and plots, and checks for hangs. */
function startTicking(job: Job): NodeJS.Timeout {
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
    live.tick();
    void job.plots.tick();
    job.reporter.workers(live.workers());
  }, TICK_MS);
}

function countUnaskedStopAs({ metrics, stop }: Job, state: 'failed' | 'preempted'): void {
  metrics.run.countStopAs(() => (stop.isAsked ? 'stopped' : state));
}

/** Stops the run after a checkpoint, or aborts `reporting` if it has ended. */
function beginStop(job: Job, reporting: AbortController, reason: string, hint = ''): void {
  const { membership, reporter } = job;
  if (membership.state.phase === 'ended') return reporting.abort(reason);
  if (isHangup(reason) && !membership.state.stopping) countUnaskedStopAs(job, 'failed');
  reporter.note(`Stopping (${reason}). ${describeStop(membership.state)}${hint}`);
  membership.dispatch({ kind: 'stop', reason, nowMs: job.timeMs() });
}

/** Listens for signals. The first one begins a stop, and the second exits at once. */
function listenForStop(job: Job, reporting: AbortController, status: StatusKeeper, caller?: Caller): () => void {
  const { reporter, directory } = job;
  const hint = job.options.scheduled === undefined ? ' Press Ctrl-C again to stop at once.' : '';
  const onStop = (reason: string): void => beginStop(job, reporting, reason, hint);
  const onForce = (): void => {
    job.workers?.kill();
    void status.close('a second request has ended the job at once, before it had written its last files');
    removeFailoverFiles(job.stateFile, directory);
    directory.discardIfEmpty('stopped');
    reporter[Symbol.dispose]();
    process.exit(EXIT.INTERRUPTED);
  };
  // Under a launcher such as Slurm, stop requests come from any of the job's nodes.
  if (job.options.scheduled !== undefined)
    return job.options.scheduled.stop.subscribe({ first: onStop, second: onForce });
  const aborting = caller === undefined ? undefined : addAbortListener(caller.signal, () => onStop('aborted'));
  const stopListening =
    caller?.handlesSignals === false ? undefined : onStopRequests({ first: onStop, second: onForce });
  return () => {
    aborting?.[Symbol.dispose]();
    stopListening?.();
  };
}

/** Writes the token file, if workers need one, and prints the command that joins the run. @throws UsageError */
function inviteWorkers({ options, predecessor, security, control, reporter, warn }: Job): TokenFile | null {
  const { tokenFile: path, tokenMs } = options.access;
  const initialToken = security.joinToken();
  // The file is refreshed several times in a token's lifetime, so that its token never expires.
  const everyMs = Math.min(30_000, tokenMs / 8);
  const tokenFile =
    initialToken === null
      ? null
      : keepTokenFile({
          path,
          address: control.address,
          token: () => security.joinToken() ?? initialToken,
          everyMs,
          warn,
        });
  if (predecessor === null) {
    const { host, port } = hostAndPort(control.address);
    const withToken = tokenFile === null ? '' : ` --token-file=${tokenFile.path}`;
    const flags = `--coordinator=${tcpAddress(hostForOthers(host), port)}${withToken}`;
    reporter.note(
      `The coordinator is waiting for ${counted(options.numWorkers, 'worker')}. On each host, run: ${commandLine('join')} ${flags}`,
    );
  }
  return tokenFile;
}

/** Starts the workers of this node. After a failover it adopts the predecessor's instead. */
function startOrAdoptWorkers(job: Job): void {
  const { options, predecessor, membership, tree: processes } = job;
  if (options.local !== null) {
    const dependencies = { ...job, address: job.control.address };
    job.workers = startLocalWorkers(options, options.local, dependencies, predecessor?.state.processes);
    job.failover.save(membership.state);
  }
  if (predecessor !== null) {
    const alive = predecessor.state.processes.filter((worker) => processes.isAlive(worker)).map(({ slot }) => slot);
    membership.dispatch({ kind: 'takenOver', alive, nowMs: job.timeMs() });
  }
}
