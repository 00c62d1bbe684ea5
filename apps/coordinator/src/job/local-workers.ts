import { peerTimeoutMs } from '../membership/timeouts.ts';
import type { Reporter } from '../output/reporter.ts';
import type { JobSecurity } from '../security/job-security.ts';
import type { JobOptions } from './job-options.ts';
import type { MembershipDriver } from './membership-driver.ts';
import type { ProcessTree } from '../processes/process-tree.ts';
import {
  type LocalWorkers,
  type StartedProcess,
  startWorkers,
  type WorkerProcesses,
} from '../processes/worker-processes.ts';

/**
 * What a worker says, the end of its connection and the end of its process are seen in any order. Whichever tells most is
 * seen within this time of the others, which is less than a broken collective waits for its cause.
 */
const ALL_SEEN_MS = 1_500;
/** Workers told to leave have this long before they are ended. */
const LEAVE_MS = 4_000;

export interface LocalWorkersDependencies {
  /** Of the coordinator. */
  readonly address: string;
  readonly security: JobSecurity;
  readonly membership: MembershipDriver;
  readonly reporter: Reporter;
  readonly tree: ProcessTree;
  /** By which membership is decided. */
  readonly timeMs: () => number;
}

/**
 * Starts the workers of this host, or of all tasks of the job, and tells the membership of their ends.
 *
 * @param adopted those of a coordinator that was killed: none is started then
 */
export function startLocalWorkers(
  { recipe, numWorkers, plugins, scheduled, timeouts, membership: { coordinatorWaitMs: patienceMs } }: JobOptions,
  { threads, gpus, verbose }: LocalWorkers,
  {
    address: coordinatorAddress,
    security: { joinToken, memberToken },
    membership,
    reporter,
    tree,
    timeMs,
  }: LocalWorkersDependencies,
  adopted: readonly StartedProcess[] | undefined,
): WorkerProcesses {
  const { env: environment } = process;
  const each = {
    threads,
    gpus,
    plugins,
    verbose,
    environment,
    joinToken,
    patienceMs,
    peerTimeoutMs: peerTimeoutMs(timeouts),
    tree,
  };
  const group = scheduled?.group ?? null;
  const run = { threads: recipe.threads, hasTrained: () => membership.state.hasTrained };
  const start: typeof startWorkers =
    group === null ? startWorkers : (...args) => group.startWorkers(...args, { ...run, token: memberToken() || null });
  return start(
    { numWorkers, coordinatorAddress, ...each, ...(adopted === undefined ? {} : { adopted }) },
    {
      exited(slot, how, bySignal, lastLines) {
        const tell = (): void => {
          if (membership.state.phase === 'ended') return;
          lastLines.forEach((text) => reporter.warn(`worker ${slot}: ${text}`));
          membership.dispatch({ kind: 'exited', slot, how, nowMs: timeMs() });
        };
        // Nothing tells more than a signal.
        setTimeout(tell, bySignal ? 0 : ALL_SEEN_MS).unref();
      },
      line: (slot, text) => {
        if (verbose) reporter.note(`worker ${slot}: ${text}`);
      },
    },
  );
}

/** Waits for the workers to leave by themselves, then ends them. */
export async function leave(workers: WorkerProcesses | null): Promise<void> {
  if (workers === null) return;
  const timer = setTimeout(() => workers.kill(), LEAVE_MS);
  await workers.ended();
  clearTimeout(timer);
}
