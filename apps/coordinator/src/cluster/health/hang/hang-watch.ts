import type { ControlBodies } from '@circlet/protocol';
import { isEvaluating } from '../../membership/timeouts.ts';
import type { CpuWatch } from './cpu-watch.ts';
import {
  COMPUTING_SECONDS,
  FLOOR_SECONDS,
  IDLE_FIRST_RUN,
  IDLE_STEP,
  type PhaseDeadlines,
  phaseDeadlines,
  SLOW_SECONDS,
} from './deadline.ts';
import { findHang, type Hang, isMessageLost, type RankStatus, sameCause, SILENT_SECONDS } from './find-hang.ts';

/**
 * Checks every second whether training hangs, from each worker's status: its current phase and the collective
 * ops that it waits in. The cause is a late rank that the others wait for, or a message lost on the network. A late
 * rank is `busy` if it still reports but stays in one phase for too long, and `silent` if it has stopped reporting.
 */
export interface HangWatch {
  /** Records a worker's status. */
  receive(id: string, whereabouts: ControlBodies['whereabouts'], nowMs: number): void;
  /** Learns how long phases take from a finished step, which also shows that a hang is over. */
  applied(progress: ControlBodies['progress']): void;
  /** Checks for a hang among the workers in `training`, which is empty while the process group is formed again. */
  tick(training: readonly TrainingWorker[], nowMs: number): void;
  /** Returns a worker's last status and its age. */
  latest(id: string, nowMs: number): { whereabouts: ControlBodies['whereabouts']; secondsAgo: number } | null;
}

interface TrainingWorker {
  readonly id: string;
  readonly rank: number;
  /** The phase in the worker's last heartbeat. */
  readonly activity?: string;
}

export interface HangListeners {
  /** Is called once when a hang is detected. */
  readonly began: (hang: Hang) => void;
  /** Is called when a hang has lasted too long to wait for, and again each time that its duration has doubled. */
  readonly becamePermanent: (hang: Hang) => void;
  /** Is called every second with the hang's duration, and with 0 when it ends. */
  readonly lasts: (seconds: number) => void;
  /** Is called at the first step after a hang, with the whole pause. Workers may have been replaced meanwhile. */
  readonly resumed: (seconds: number) => void;
  /** Is called once when a rank has been compiling for longer than the hang timeout, which is no hang. */
  readonly compiles?: (rank: number) => void;
}

/** A hang from a lost message is permanent after this multiple of the time that it took to detect. */
const LOST_MESSAGE_FACTOR = 2;

/**
 * Watches a run with `numMicroBatches` micro-batches in a step. A pause shorter than `floorSeconds` is never a hang.
 *
 * @param outageSeconds - Returns how long a network outage may hold a message up. No hang is ended before that.
 */
export function hangWatch(
  numMicroBatches: number,
  { began, becamePermanent, lasts, resumed, compiles }: HangListeners,
  floorSeconds: number = FLOOR_SECONDS,
  cpu?: CpuWatch,
  outageSeconds: () => number = () => 0,
): HangWatch {
  const deadlines = phaseDeadlines(numMicroBatches, floorSeconds);
  /** The IDs of the workers that trained last, which reveal a new process group. */
  let groupIds = '';
  const statuses = new Map<string, { readonly whereabouts: ControlBodies['whereabouts']; readonly atMs: number }>();
  let current: Hang | null = null;
  /** How long the current hang had lasted when a lost message was first seen in it. */
  let lostAtSeconds = Infinity;
  /** How long the current hang had lasted when it was last called permanent. */
  let permanentAtSeconds = 0;
  let isCompilationReported = false;
  let lastTickMs = 0;
  let lastDiskWaitMs = -Infinity;
  /** When training paused, from the time that a hang is reported until the next step. */
  let pausedAtMs: number | null = null;
  /** Returns the seconds after which a hang counts as permanent. */
  const limitOf = (hang: Hang): number => {
    if (isMessageLost(hang)) return LOST_MESSAGE_FACTOR * lostAtSeconds;
    // The heartbeat timeout drops a silent rank.
    return hang.cause.kind === 'busy' ? deadlines.limitSeconds(hang.cause.phase) : Infinity;
  };

  /** Returns whether a pause may be nothing but a slow step. */
  function mayBeSlow({ cause, seconds }: Hang, training: readonly TrainingWorker[]): boolean {
    // A hang timeout below the default shortens this time too.
    if (seconds >= SLOW_SECONDS * Math.min(1, floorSeconds / FLOOR_SECONDS)) return false;
    const suspects = training.filter(({ rank }) => !('rank' in cause) || rank === cause.rank);
    // The CPU time of a silent rank is out of date.
    const computes = (id: string): boolean => cause.kind !== 'silent' && cpu?.idleSeconds(id) === 0;
    return suspects.some(({ id }) => computes(id) || statuses.get(id)?.whereabouts.isHostBusy === true);
  }

  /** Tells the listener once, until no rank is compiling any more. */
  function reportSlowCompilation(ranks: readonly RankStatus[]): void {
    const compiling = ranks.filter(({ whereabouts }) => whereabouts.phase === 'compiling');
    const isAnyIdle = ranks.some(({ whereabouts }) => whereabouts.phase === IDLE_FIRST_RUN);
    if (compiling.length === 0 && !isAnyIdle) isCompilationReported = false;
    const slow = compiling.find(({ whereabouts }) => whereabouts.idleSeconds >= floorSeconds);
    if (slow === undefined || isCompilationReported) return;
    isCompilationReported = true;
    compiles?.(slow.rank);
  }

  /** Compares this second's hang with the previous one, and tells the listeners what has changed. */
  function update(hang: Hang | null): void {
    const previous = current;
    current = hang;
    if (hang === null) {
      lostAtSeconds = Infinity;
      permanentAtSeconds = 0;
      return previous === null ? undefined : lasts(0);
    }
    if (isMessageLost(hang)) lostAtSeconds = Math.min(lostAtSeconds, hang.seconds);
    if (previous === null || !isSameHang(previous, hang)) {
      pausedAtMs ??= lastTickMs - 1000 * hang.seconds;
      began(hang);
    }
    // A worker that waits for its disk has a limit of its own, after which the run saves a checkpoint.
    const isExcused = lastTickMs - lastDiskWaitMs < 1000 * limitOf(hang);
    if (!isExcused && hang.seconds >= Math.max(limitOf(hang), outageSeconds(), 2 * permanentAtSeconds)) {
      permanentAtSeconds = hang.seconds;
      becamePermanent(hang);
    }
    lasts(hang.seconds);
  }

  return {
    receive: (id, whereabouts, atMs) => void statuses.set(id, { whereabouts, atMs }),
    applied({ seconds }) {
      deadlines.observe(seconds);
      if (pausedAtMs !== null) resumed((lastTickMs - pausedAtMs) / 1000);
      pausedAtMs = null;
    },
    tick(training, nowMs) {
      lastTickMs = nowMs;
      if (training.some(({ activity }) => activity === 'waiting for the disk')) lastDiskWaitMs = nowMs;
      const ids = training.map(({ id }) => id).join();
      if (ids !== '' && ids !== groupIds) {
        groupIds = ids;
        // Deadlines scale with the number of micro-batches that the busiest worker now has.
        deadlines.regrouped(Math.ceil(numMicroBatches / training.length));
      }
      const ranks = training.flatMap(({ id, rank }): RankStatus[] => {
        const latest = statuses.get(id);
        if (latest === undefined) return [];
        const status = { rank, ageSeconds: (nowMs - latest.atMs) / 1000, whereabouts: latest.whereabouts };
        return [withCpuUse(status, cpu?.idleSeconds(id) ?? null, deadlines)];
      });
      reportSlowCompilation(ranks);
      const hang = findHang(ranks, (phase) => deadlines.seconds(phase), floorSeconds);
      update(current === null && hang !== null && mayBeSlow(hang, training) ? null : hang);
    },
    latest(id, nowMs) {
      const latest = statuses.get(id);
      return latest === undefined
        ? null
        : { whereabouts: latest.whereabouts, secondsAgo: (nowMs - latest.atMs) / 1000 };
    },
  };
}

/** Compiling and evaluating report little progress, so the rank's use of the CPU tells whether they go on. */
function withCpuUse(status: RankStatus, cpuIdleSeconds: number | null, deadlines: PhaseDeadlines): RankStatus {
  if (cpuIdleSeconds === null) return status;
  const { rank, ageSeconds, whereabouts } = status;
  const { phase } = whereabouts;
  const idleSeconds = Math.min(whereabouts.idleSeconds, cpuIdleSeconds);
  // A rank that has stopped reporting in these phases blocks its event loop with that work.
  const isComputing = cpuIdleSeconds === 0 || ageSeconds >= SILENT_SECONDS;
  if (phase === 'compiling' && !isComputing) {
    return { ...status, whereabouts: { ...whereabouts, phase: IDLE_FIRST_RUN, idleSeconds } };
  }
  // The second step's deadline comes from the first, which may have compiled for minutes.
  const isStep = phase === 'gradients' || phase === 'apply';
  if (
    isStep &&
    idleSeconds >= deadlines.seconds(IDLE_STEP) &&
    deadlines.seconds(phase) > deadlines.seconds(IDLE_STEP)
  ) {
    return { ...status, whereabouts: { ...whereabouts, phase: IDLE_STEP } };
  }
  // A process that spins uses the CPU too, so that counts as progress only for a while.
  if (!isEvaluating(phase) || whereabouts.idleSeconds + ageSeconds >= COMPUTING_SECONDS) return status;
  if (!isComputing) return { ...status, whereabouts: { ...whereabouts, idleSeconds } };
  return { rank, ageSeconds: 0, whereabouts: { ...whereabouts, idleSeconds: 0, waiting: [] } };
}

/** When all ranks are stuck in one phase, the rank with the longest pause keeps changing. That is still one hang. */
function isSameHang(a: Hang, b: Hang): boolean {
  const phaseIfNobodyWaits = ({ cause, chain: waitingRanks }: Hang): string | null =>
    cause.kind === 'busy' && waitingRanks.length === 0 ? cause.phase : null;
  return (
    sameCause(a.cause, b.cause) || (phaseIfNobodyWaits(a) !== null && phaseIfNobodyWaits(a) === phaseIfNobodyWaits(b))
  );
}
