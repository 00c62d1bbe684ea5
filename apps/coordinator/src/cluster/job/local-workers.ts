import { NOTE_PREFIX } from '@circlet/common';
import { joinTimeoutMs, peerTimeoutMs, taskTimeoutMs } from '../membership/timeouts.ts';
import type { Reporter } from '../output/reporter.ts';
import type { JobSecurity } from '../security/job-security.ts';
import type { CoordinatorMetrics } from '../telemetry/metrics.ts';
import type { GroupRun, JobOptions } from './job-options.ts';
import type { MembershipDriver } from './membership-driver.ts';
import type { RunObserver } from './observe-run.ts';
import type { ProcessTree } from '../processes/process-tree.ts';
import {
  type LocalWorkers,
  type StartedProcess,
  startWorkers,
  type WorkerProcesses,
} from '../processes/worker-processes.ts';

/**
 * A worker's last message, its disconnection and its exit arrive in any order. The exit is reported after this delay,
 * so that its error message can come first. Workers whose collective op has failed wait longer than this for the
 * coordinator to tell them why.
 */
const EXIT_REPORT_DELAY_MS = 1_500;
/** Workers that were asked to exit are killed after this time. */
const EXIT_GRACE_MS = 4_000;

export interface LocalWorkersDependencies {
  /** The coordinator's address. */
  readonly address: string;
  readonly security: JobSecurity;
  readonly membership: MembershipDriver;
  readonly reporter: Reporter;
  readonly observer: Pick<RunObserver, 'crashed'>;
  readonly metrics: Pick<CoordinatorMetrics, 'run'>;
  /** Looks up this host's processes. */
  readonly tree: ProcessTree;
  /** The clock by which workers time out, in ms. */
  readonly timeMs: () => number;
}

/**
 * Starts the worker processes of this host, and reports each exit to `membership`, the state machine that decides which
 * workers train. A worker is known by its slot, an index that it keeps across restarts. In a multi-node job, the other
 * tasks start their share of the workers too.
 *
 * @param adopted - The running workers of a killed coordinator that this one replaces. No new ones are started then.
 */
export function startLocalWorkers(
  { recipe, numWorkers, plugins, scheduled, timeouts, membership: { coordinatorWaitMs, portRange } }: JobOptions,
  { threads, gpus, verbose }: LocalWorkers,
  {
    address,
    security: { joinToken, memberToken },
    membership,
    reporter,
    observer,
    metrics,
    tree,
    timeMs,
  }: LocalWorkersDependencies,
  adopted: readonly StartedProcess[] | undefined,
): WorkerProcesses {
  // A task's workers end with their coordinator, so they never wait for a successor.
  const patienceMs = scheduled?.group == null ? coordinatorWaitMs : joinTimeoutMs(timeouts);
  const workerOptions = { threads, gpus, plugins, verbose, environment: process.env, joinToken, patienceMs, tree };
  const connection = { coordinatorAddress: address, portRange, peerTimeoutMs: peerTimeoutMs(timeouts) };
  // In a multi-node job, `taskGroup` starts the workers on all tasks. The token is empty with --security=plain.
  const taskGroup = scheduled?.group ?? null;
  const release: GroupRun['release'] = (slots, reason) => {
    // The first step waits for all workers.
    if (!membership.state.hasTrained && slots.length > 0)
      membership.dispatch({ kind: 'stop', reason, nowMs: timeMs() });
    const { stopping, phase, members } = membership.state;
    if (stopping || phase === 'ended') return false;
    const own = members.filter(({ join }) => slots.includes(join.slot));
    for (const { id } of own.filter(({ isLeaving }) => !isLeaving)) {
      metrics.run.expectBack(id);
      membership.dispatch({ kind: 'message', id, nowMs: timeMs(), message: { kind: 'leaving', body: { reason } } });
    }
    return own.length === 0;
  };
  const groupRun = {
    threads: recipe.threads,
    hasTrained: () => membership.state.hasTrained,
    taskTimeoutMs: () => taskTimeoutMs(timeouts, membership.state.settings.hasShardedHead),
    release,
  };
  const start: typeof startWorkers =
    taskGroup === null
      ? startWorkers
      : (...args) => taskGroup.startWorkers(...args, { ...groupRun, token: memberToken() || null });
  const shownNotes = new Set<string>();
  return start(
    // The launcher of `--hosts` restarts the whole job, so its workers must not wait for a successor.
    {
      numWorkers,
      isSupervised: scheduled?.overSsh != null,
      ...connection,
      ...workerOptions,
      ...(adopted === undefined ? {} : { adopted }),
    },
    {
      exited(slot, how, bySignal, lastLines) {
        const reportExit = (): void => {
          if (membership.state.phase === 'ended') return;
          lastLines.forEach((text) => reporter.warn(`worker ${slot}: ${text}`));
          membership.dispatch({ kind: 'exited', slot, how, lastLines, nowMs: timeMs() });
        };
        // A worker that a signal killed sends no error message, so there is nothing to wait for.
        setTimeout(reportExit, bySignal ? 0 : EXIT_REPORT_DELAY_MS).unref();
      },
      crashed: (crash) => observer.crashed(crash),
      line: (slot, text) => {
        // Without `verbose`, only lines that are marked as notes are shown, once for all workers.
        if (verbose) reporter.note(`worker ${slot}: ${text}`);
        else if (text.startsWith(NOTE_PREFIX) && !shownNotes.has(text)) {
          shownNotes.add(text);
          reporter.note(text);
        }
      },
    },
  );
}

/** Waits for the workers to exit, and kills those that take too long. */
export async function waitForExit(workers: WorkerProcesses | null): Promise<void> {
  if (workers === null) return;
  const timer = setTimeout(() => workers.kill(), EXIT_GRACE_MS);
  await workers.ended();
  clearTimeout(timer);
}
