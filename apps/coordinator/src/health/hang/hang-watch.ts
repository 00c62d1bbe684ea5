import type { ControlBodies } from '@circlet/protocol';
import { isEvaluating } from '../../membership/timeouts.ts';
import { FLOOR_SECONDS, phaseDeadlines } from './deadline.ts';
import { findHang, type Hang, isNobodyLate, sameCause } from './find-hang.ts';

/** Looks every second whether the run hangs, and tells when it begins and ends. */
export interface HangWatch {
  /** A worker has said where it is. */
  heard(id: string, whereabouts: ControlBodies['whereabouts'], nowMs: number): void;
  /** A step was applied. */
  applied(progress: ControlBodies['progress']): void;
  /** @param training the workers that train now, by id; empty while none does */
  tick(training: readonly { readonly id: string; readonly rank: number }[], nowMs: number): void;
  /** What was last heard of a worker, and how long ago. */
  latest(id: string, nowMs: number): { whereabouts: ControlBodies['whereabouts']; secondsAgo: number } | null;
}

export interface HangListeners {
  /** Once for each hang. */
  readonly began: (hang: Hang) => void;
  /** Once for each hang, when it has lasted for so long that what they wait for will never come. */
  readonly inVain: (hang: Hang) => void;
  /** While it lasts, every second; 0 when it is over. */
  readonly lasts: (seconds: number) => void;
  readonly ended: (hang: Hang) => void;
}

/** Where nobody is late: of the time after which a hang is told of. */
const IN_VAIN_AFTER = 2;
/** Where one is: a disk or a network may stall for minutes, and a worker that is given up is started anew. */
const LATE_IN_VAIN_AFTER = 10;
const LATE_IN_VAIN_SECONDS = 300;

/**
 * @param numShards that all workers have together
 * @param floorSeconds - The hang timeout: a shorter pause is never a hang.
 */
export function hangWatch(
  numShards: number,
  { began, inVain, lasts, ended }: HangListeners,
  floorSeconds: number = FLOOR_SECONDS,
): HangWatch {
  const deadlines = phaseDeadlines(numShards, floorSeconds);
  let workers = '';
  const heard = new Map<string, { readonly whereabouts: ControlBodies['whereabouts']; readonly atMs: number }>();
  let current: Hang | null = null;
  /** When what they wait for is given up, after how long; infinite: it was, or never is. */
  let inVainSeconds = Infinity;
  return {
    heard: (id, whereabouts, atMs) => void heard.set(id, { whereabouts, atMs }),
    applied: ({ seconds }) => deadlines.observe(seconds),
    tick(training, nowMs) {
      const now = training.map(({ id }) => id).join();
      if (now !== '' && now !== workers) {
        workers = now;
        deadlines.regrouped(Math.ceil(numShards / training.length));
      }
      const views = training.flatMap(({ id, rank }) => {
        const latest = heard.get(id);
        if (latest === undefined) return [];
        return [{ rank, heardSecondsAgo: (nowMs - latest.atMs) / 1000, whereabouts: latest.whereabouts }];
      });
      const hang = findHang(views, (phase) => deadlines.seconds(phase), floorSeconds);
      const before = current;
      current = hang;
      if (before !== null && hang === null) ended(before);
      if (hang !== null && (before === null || !sameCause(before.cause, hang.cause))) {
        inVainSeconds = secondsInVain(hang);
        began(hang);
      }
      // Where nobody waits for whoever is late, all are: a disk that they share, say.
      const isWaitedFor = hang !== null && (isNobodyLate(hang) || hang.chain.length > 0);
      if (isWaitedFor && hang.seconds >= inVainSeconds) {
        inVainSeconds = Infinity;
        inVain(hang);
      }
      if (hang !== null || before !== null) lasts(hang?.seconds ?? 0);
    },
    latest(id, nowMs) {
      const latest = heard.get(id);
      return latest === undefined
        ? null
        : { whereabouts: latest.whereabouts, secondsAgo: (nowMs - latest.atMs) / 1000 };
    },
  };
}

function secondsInVain(hang: Hang): number {
  const { cause, seconds } = hang;
  if (isNobodyLate(hang)) return IN_VAIN_AFTER * seconds;
  // Whoever is silent is lost by its silence. How long scores take depends on what is scored, and the last ones come once.
  if (cause.kind !== 'busy' || isEvaluating(cause.phase)) return Infinity;
  return Math.max(LATE_IN_VAIN_SECONDS, LATE_IN_VAIN_AFTER * seconds);
}
