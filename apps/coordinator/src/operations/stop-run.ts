import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RunFacts } from '../cluster/status/run-facts.ts';
import { isLive, type RunSummary, type RunView, summarize } from '../cluster/status/run-summary.ts';
import type { FoundRun } from './find-runs.ts';

/** How a request to stop has ended. `summary` is null if the job has left no folder. */
export interface StopResult {
  /**
   * With `idle`, no job was running. With `resumed`, the job has ended and another one has begun. With `unanswered`,
   * the job has not confirmed the request in time. With `cancelled`, the launcher has exited while the run's host is down.
   */
  readonly outcome: 'idle' | 'ended' | 'cancelled' | 'resumed' | 'unanswered';
  /** Whether a request was written, which a job that answers later still obeys. */
  readonly isRequested: boolean;
  readonly summary: RunSummary | null;
  /** Whether a job that was at work has ended otherwise than by saving and exiting. */
  readonly hasFailed?: boolean;
}

export interface StopOptions {
  /** The time within which the job must confirm the request. Saving may then take any time. */
  readonly timeoutMs: number;
  readonly note: (text: string) => void;
}

const POLL_MS = 500;
/** A launcher may lose its connection before it has passed a request on. The repeated one then gets its own login. */
const REPEAT_MS = 10_000;
/** A coordinator that has ended keeps its lock until Prometheus has read that, for at most about two minutes. */
const LOCK_WAIT_MS = 150_000;

/** Asks the job of a run to save a checkpoint and exit, and waits for that. @throws UsageError, StorageError */
export async function stopRun(found: FoundRun, first: RunView, { timeoutMs, note }: StopOptions): Promise<StopResult> {
  const reason = `asked by circlet stop on ${hostname()}`;
  if (!mayGoOn(first)) {
    const summary = summarize(first);
    // The Slurm script may be between two attempts of this job. The folder of an ended run may also be read-only.
    const mayBeRetried = summary.launcher === null && summary.state !== 'finished' && first.facts?.stopRequest === null;
    if (mayBeRetried) await found.requestStop(first, reason).catch(() => undefined);
    return { outcome: 'idle', isRequested: false, summary };
  }
  // A job that is only starting gets its id with its first status.
  const awaitsJob = isStarting(first);
  let asked: { readonly job: string | undefined; readonly atMs: number } | undefined;
  let [view, answeredMs, isConfirmed]: [RunView | null, number, boolean] = [first, performance.now(), false];
  note(`Asking the job of ${first.run} to save a checkpoint and exit.`);
  while (view !== null && mayGoOn(view)) {
    const job = view.facts?.status?.job;
    const isLaterResume = !awaitsJob && job !== undefined && job !== first.facts?.status?.job;
    if (isLaterResume) return { outcome: 'resumed', isRequested: true, summary: summarize(view) };
    if (asked === undefined || asked.job !== job || (!isConfirmed && performance.now() - asked.atMs > REPEAT_MS)) {
      await found.requestStop(view, reason);
      asked = { job, atMs: performance.now() };
    }
    if (isLive(view.facts) && ['stopping', 'finishing'].includes(view.facts?.status?.phase ?? '')) {
      if (!isConfirmed) note('The job has received the request.');
      [answeredMs, isConfirmed] = [performance.now(), true];
    }
    const isOutOfReach = view.unreachable !== undefined && view.launcher?.isActive !== true;
    if (isOutOfReach || performance.now() - answeredMs > timeoutMs) {
      const isRequested = job !== undefined && view.unreachable === undefined && !isStarting(view);
      return { outcome: 'unanswered', isRequested, summary: summarize(view) };
    }
    await sleep(POLL_MS);
    view = await found.look();
  }
  // A resume in the same folder is refused until the lock is free.
  const deadlineMs = performance.now() + LOCK_WAIT_MS;
  while (view?.facts?.lock?.isOfStatus === true && view.unreachable === undefined && performance.now() < deadlineMs) {
    await sleep(POLL_MS);
    view = await found.look();
  }
  const summary = view && summarize(view);
  if (view?.unreachable !== undefined) return { outcome: 'cancelled', isRequested: true, summary };
  // A job that dies before it has confirmed the request looks like one whose restart the request has cancelled.
  const hasDied = isLive(first.facts) && summary?.state === 'stopped' && !hasEndedInOrder(view?.facts ?? null);
  const hasFailed = hasDied || summary?.state === 'failed' || summary?.state === 'silent';
  return { outcome: 'ended', isRequested: true, summary, hasFailed };
}

function hasEndedInOrder(facts: RunFacts | null): boolean {
  return facts?.status == null || ['stopped', 'preempted'].includes(facts.recordedEnd?.phase ?? facts.status.phase);
}

function isStarting({ facts, launcher }: RunView): boolean {
  const isBeforeRun = facts?.lock?.isOfStatus === false || facts?.status?.phase === 'rendezvous';
  return isBeforeRun || (launcher !== undefined && launcher.job !== facts?.status?.job);
}

/** Returns whether the run trains, or may do so again without a new command. */
function mayGoOn(view: RunView): boolean {
  const { state, launcher } = summarize(view);
  if (state === 'training' || state === 'waiting') return true;
  if (state === 'finished' || state === 'stopped' || view.launcher?.exit?.code === 0) return false;
  // A launcher that is only asleep would restart the job when it wakes.
  if (launcher !== null && view.facts?.stopRequest === null && view.launcher?.exit == null) return true;
  const mayBeRunning = view.facts?.status != null && view.facts.isProcessAlive !== false;
  return state === 'silent' && (mayBeRunning || view.unreachable !== undefined);
}
