import { EXIT } from '@circlet/common';
import type { Reporter } from '../../output/reporter.ts';
import type { Leader } from '../follower.ts';
import type { TaskState } from './messages.ts';
import type { RemoteHost } from './remote-host.ts';

/** The job is restarted this often after its coordinator has died or failed. */
export const MAX_JOB_RESTARTS = 3;
/** A task is restarted this often under one coordinator. */
export const MAX_TASK_RESTARTS = 10;

const POLL_MS = 100;
/** A task's restart waits this long, in case its exit is the first sign of the job's end. */
const RESTART_DELAY_MS = 3_000;
/** A task has this long to exit by itself after its coordinator. One that never reached it would wait for minutes. */
const EXIT_GRACE_MS = 15_000;
/** A stop waits this long for the coordinator's host to answer. */
const UNREACHABLE_STOP_MS = 60_000;

export interface SupervisedJob {
  readonly hosts: readonly RemoteHost[];
  /**
   * Begins an attempt, and returns the function that starts one of its tasks.
   *
   * @param runDir - The run's folder, if an earlier attempt has opened it.
   */
  beginAttempt(runDir: string | undefined): (rank: number, leader?: Leader) => void;
  /** Says how to stop the task of a host by hand. */
  stopCommand(rank: number): string;
  logFile(rank: number): string;
  /** It is aborted, with the reason, when the user asks the launcher to stop the job. */
  readonly stop: AbortSignal;
  readonly log: Pick<Reporter, 'note' | 'warn'>;
}

/**
 * Runs a job to its end, and returns the launcher's exit code. Nothing is started on the word of a silent host: a task
 * starts again only after its own host has reported its end, and the job only after all hosts have.
 */
export async function supervise(job: SupervisedJob): Promise<number> {
  const { hosts, log } = job;
  let runDir: string | undefined;
  for (let numRestarts = 0; ; numRestarts++) {
    const decisive = await runAttempt(job, job.beginAttempt(runDir));
    if (decisive === null) return giveUpStop(job);
    const { code } = decisive.state.end ?? {};
    const isFinal = (): boolean =>
      code === EXIT.OK ||
      code === EXIT.INTERRUPTED ||
      isStopped(job) ||
      isRefused(job) ||
      numRestarts === MAX_JOB_RESTARTS;
    const died = `The coordinator on ${decisive.target} ${howItEnded(decisive.state)}`;
    if (!isFinal()) log.warn(`${died}. The job restarts once all hosts have reported that their tasks have ended.`);
    await untilTasksEnd(job, isFinal);
    if (isFinal()) {
      for (const { target } of hosts.filter(({ state }) => state.end === undefined))
        log.warn(`${target} does not answer. Its task exits by itself, because it has no coordinator.`);
      if (code === EXIT.OK || code === EXIT.INTERRUPTED) return code;
      if (code === EXIT.PREEMPTED && isStopped(job)) return EXIT.OK;
      if (isRefused(job)) {
        if (code !== EXIT.USAGE) log.warn(`${died}. The job is not restarted, because a task has exited with code 2.`);
        return EXIT.USAGE;
      }
      log.warn(
        `${died}. The job is not restarted ${isStopped(job) ? 'after a stop' : `more than ${numRestarts} times`}.`,
      );
      return EXIT.FAILURE;
    }
    runDir = hosts.find(({ state }) => state.runDir !== undefined)?.state.runDir ?? runDir;
    log.note(`Restarting the job (${numRestarts + 1} of at most ${MAX_JOB_RESTARTS} times).`);
  }
}

function nextPoll(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, POLL_MS));
}

function isStopped({ stop, hosts }: SupervisedJob): boolean {
  return stop.aborted || hosts.some(({ state }) => state.isStopped === true);
}

/** A command that any host has refused would be refused again. */
function isRefused({ hosts }: SupervisedJob): boolean {
  return hosts.some(({ state }) => state.end?.code === EXIT.USAGE);
}

/** Task 0 leads until it hands over to the task whose host has the newest checkpoint. */
function leaderOf(hosts: readonly RemoteHost[]): RemoteHost {
  return hosts[hosts[0]?.state.leader?.rank ?? 0] as RemoteHost;
}

/**
 * Starts all tasks and keeps them running. Returns the host whose task's end has ended the attempt, or null if a stop
 * has not reached the coordinator's host.
 */
async function runAttempt(
  job: SupervisedJob,
  start: (rank: number, leader?: Leader) => void,
): Promise<RemoteHost | null> {
  const { hosts, stop, log } = job;
  const tasks = hosts.map((host, rank) => ({ host, rank, numRestarts: 0, endedMs: Infinity, isGivenUp: false }));
  tasks.forEach(({ rank }) => start(rank));
  let isStopSent = false;
  let announced = hosts[0];
  let lastContactMs = performance.now();
  for (;;) {
    await nextPoll();
    const nowMs = performance.now();
    const leader = leaderOf(hosts);
    if (leader !== announced)
      log.note(`The run’s log is now ${job.logFile(hosts.indexOf(leader))} on ${leader.target}.`);
    announced = leader;
    // Another task exits with 0 only when the coordinator has told it that the run is over.
    const decisive = leader.state.end === undefined ? hosts.find(({ state }) => state.end?.code === EXIT.OK) : leader;
    if (decisive !== undefined) return decisive;
    if (leader.isConnected || !isStopped(job)) lastContactMs = nowMs;
    if (isStopped(job)) {
      const reason = stop.aborted ? String(stop.reason) : 'the job was asked to stop';
      if (!isStopSent) hosts.forEach((host) => host.order({ stop: reason }));
      isStopSent = true;
      if (nowMs - lastContactMs > UNREACHABLE_STOP_MS) return null;
      continue;
    }
    for (const task of tasks) {
      const { host, rank } = task;
      if (host.state.end === undefined || task.isGivenUp) continue;
      task.endedMs = Math.min(task.endedMs, nowMs);
      if (nowMs - task.endedMs < RESTART_DELAY_MS || !leader.isConnected) continue;
      const what = `Task ${rank} on ${host.target} ${howItEnded(host.state)}`;
      task.isGivenUp = host.state.end.code === EXIT.USAGE || task.numRestarts === MAX_TASK_RESTARTS;
      if (task.isGivenUp) {
        log.warn(`${what}, and is not restarted${task.numRestarts === 0 ? '' : ' again'}.`);
        continue;
      }
      log.warn(`${what}. Restarting it (${++task.numRestarts} of at most ${MAX_TASK_RESTARTS} times).`);
      task.endedMs = Infinity;
      start(rank, host.state.leader);
    }
  }
}

/** Waits until the coordinator's tasks have ended. Once the job is over, it no longer waits for a silent host. */
async function untilTasksEnd({ hosts }: SupervisedJob, isFinal: () => boolean): Promise<void> {
  const killing = setTimeout(() => {
    // The coordinator may still be closing its files after it has dismissed the others.
    for (const host of hosts) if (host !== leaderOf(hosts)) host.order({ kill: true });
  }, EXIT_GRACE_MS);
  const isAwaited = ({ state, isConnected }: RemoteHost): boolean =>
    state.end === undefined && (isConnected || !isFinal());
  while (hosts.some(isAwaited)) await nextPoll();
  clearTimeout(killing);
}

function giveUpStop(job: SupervisedJob): number {
  const leader = leaderOf(job.hosts);
  job.log.warn(
    `${leader.target} does not answer, so the run may still be training there. Stop it with: ${job.stopCommand(job.hosts.indexOf(leader))}`,
  );
  return EXIT.FAILURE;
}

function howItEnded({ end }: TaskState): string {
  if (end?.code != null) return `exited with code ${end.code}`;
  return end?.signal == null ? 'was killed, or its host has restarted' : `was killed by ${end.signal}`;
}
