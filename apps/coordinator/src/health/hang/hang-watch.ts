import type { ControlBodies } from '@circlet/protocol';
import { isEvaluating } from '../../membership/timeouts.ts';
import { FLOOR_SECONDS, phaseDeadlines } from './deadline.ts';
import { findHang, type Hang, isMessageLost, sameCause } from './find-hang.ts';

/**
 * Checks every second whether training hangs, from each worker's `whereabouts`: its current phase and the collective
 * ops that it waits in. The cause is a late rank that the others wait for, or a message lost on the network. A late
 * rank is `busy` if it still reports but stays in one phase for too long, and `silent` if it has stopped reporting.
 */
export interface HangWatch {
  /** Records a worker's status. */
  receive(id: string, whereabouts: ControlBodies['whereabouts'], nowMs: number): void;
  /** Learns how long phases take from a finished step. */
  applied(progress: ControlBodies['progress']): void;
  /** Checks for a hang among the workers in `training`, which is empty while the process group is formed again. */
  tick(training: readonly { readonly id: string; readonly rank: number }[], nowMs: number): void;
  /** Returns a worker's last status and its age. */
  latest(id: string, nowMs: number): { whereabouts: ControlBodies['whereabouts']; secondsAgo: number } | null;
}

export interface HangListeners {
  /** Is called once when a hang is detected. */
  readonly began: (hang: Hang) => void;
  /** Is called once when a hang has lasted so long that it is considered permanent. */
  readonly becamePermanent: (hang: Hang) => void;
  /** Is called every second with the hang's duration, and with 0 when it ends. */
  readonly lasts: (seconds: number) => void;
  readonly ended: (hang: Hang) => void;
}

/** A hang from a lost message is permanent after this multiple of the time that it took to detect. */
const LOST_MESSAGE_FACTOR = 2;
/** A late rank gets much longer, because a disk or network may stall for minutes and dropping it costs a restart. */
const LATE_RANK_FACTOR = 10;
const LATE_RANK_MIN_SECONDS = 300;

/** Watches a run with `numShards` micro-batches in a step. A pause shorter than `floorSeconds` is never a hang. */
export function hangWatch(
  numShards: number,
  { began, becamePermanent, lasts, ended }: HangListeners,
  floorSeconds: number = FLOOR_SECONDS,
): HangWatch {
  const deadlines = phaseDeadlines(numShards, floorSeconds);
  let workers = '';
  const statuses = new Map<string, { readonly whereabouts: ControlBodies['whereabouts']; readonly atMs: number }>();
  let current: Hang | null = null;
  /** The current hang becomes permanent after this long. It is infinite once reported, or if there is no limit. */
  let giveUpSeconds = Infinity;
  return {
    receive: (id, whereabouts, atMs) => void statuses.set(id, { whereabouts, atMs }),
    applied: ({ seconds }) => deadlines.observe(seconds),
    tick(training, nowMs) {
      const now = training.map(({ id }) => id).join();
      if (now !== '' && now !== workers) {
        workers = now;
        deadlines.regrouped(Math.ceil(numShards / training.length));
      }
      const views = training.flatMap(({ id, rank }) => {
        const latest = statuses.get(id);
        if (latest === undefined) return [];
        return [{ rank, ageSeconds: (nowMs - latest.atMs) / 1000, whereabouts: latest.whereabouts }];
      });
      const hang = findHang(views, (phase) => deadlines.seconds(phase), floorSeconds);
      const before = current;
      current = hang;
      if (before !== null && hang === null) ended(before);
      if (hang !== null && (before === null || !sameCause(before.cause, hang.cause))) {
        giveUpSeconds = secondsUntilGivingUp(hang);
        began(hang);
      }
      // `chain` lists the waiting ranks. If none waits, all are slow, as on a shared disk, and dropping one is no use.
      const isWaitedFor = hang !== null && (isMessageLost(hang) || hang.chain.length > 0);
      if (isWaitedFor && hang.seconds >= giveUpSeconds) {
        giveUpSeconds = Infinity;
        becamePermanent(hang);
      }
      if (hang !== null || before !== null) lasts(hang?.seconds ?? 0);
    },
    latest(id, nowMs) {
      const latest = statuses.get(id);
      return latest === undefined
        ? null
        : { whereabouts: latest.whereabouts, secondsAgo: (nowMs - latest.atMs) / 1000 };
    },
  };
}

function secondsUntilGivingUp(hang: Hang): number {
  const { cause, seconds } = hang;
  if (isMessageLost(hang)) return LOST_MESSAGE_FACTOR * seconds;
  // The heartbeat timeout drops a silent rank. An evaluation gets no limit, because its length cannot be predicted.
  if (cause.kind !== 'busy' || isEvaluating(cause.phase)) return Infinity;
  return Math.max(LATE_RANK_MIN_SECONDS, LATE_RANK_FACTOR * seconds);
}
