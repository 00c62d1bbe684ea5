import type { ControlBodies } from '@circlet/protocol';
import { isEvaluating } from '../../membership/timeouts.ts';
import { FLOOR_SECONDS } from './deadline.ts';

/** A rank's wait for `peer` (negative: for all ranks) in collective op number `sequence` of the stream `lane`. */
export type Waiting = ControlBodies['whereabouts']['waiting'][number];

/** A rank's last status report: its phase, step, time without progress and waits in collective ops. */
export interface RankStatus {
  readonly rank: number;
  /** The age of the report. */
  readonly ageSeconds: number;
  readonly whereabouts: ControlBodies['whereabouts'];
}

/** An edge of the wait-for graph: rank `from` waits for rank `to` in a collective op. */
export interface WaitEdge {
  readonly from: number;
  readonly to: number;
  readonly wait: Waiting;
}

/** The cause and duration of a hang. */
export interface Hang {
  readonly cause:
    /** The rank is outside all collective ops: it computes, reads or writes. */
    | { readonly kind: 'busy'; readonly rank: number; readonly phase: string; readonly step: number }
    /** The rank has stopped reporting. */
    | { readonly kind: 'silent'; readonly rank: number; readonly phase: string; readonly step: number }
    /** The ranks wait for each other in a cycle, so a message was lost. */
    | { readonly kind: 'circle'; readonly ranks: readonly number[] }
    /** A rank waits for another that has already sent its data. */
    | { readonly kind: 'lost'; readonly from: number; readonly to: number };
  readonly seconds: number;
  /** The path from a waiting rank to the cause. It is empty if no rank waits. */
  readonly chain: readonly WaitEdge[];
}

/**
 * Follows the wait-for graph from each rank to a cause, and returns the longest-lasting one that has passed its
 * deadline.
 *
 * For example, rank 0 waits for rank 1 in an all-reduce, rank 1 waits for rank 2, and rank 2 is still loading data.
 * The chain is then 0 → 1 → 2, and the cause is that rank 2 is `busy`.
 *
 * @param deadlineSeconds - Returns a phase's deadline.
 * @param floorSeconds - The hang timeout, which is the deadline of a rank that has gone silent.
 * @returns Null while training makes progress, however slowly.
 */
export function findHang(
  statuses: readonly RankStatus[],
  deadlineSeconds: (phase: string) => number,
  floorSeconds: number = FLOOR_SECONDS,
): Hang | null {
  // No deadline is below the floor, so healthy training needs no search.
  if (statuses.every((status) => longestPause(status) < floorSeconds)) return null;
  const byRank = new Map(statuses.map((status) => [status.rank, status]));
  const deadlocked = new Set<number>();
  const traced: Hang[] = [];
  for (const status of statuses) {
    // A cycle is the same from each of its ranks, so it is traced only once.
    if (deadlocked.has(status.rank)) continue;
    const hang = traceFrom(status, statuses, byRank);
    if (hang.cause.kind === 'circle') hang.cause.ranks.forEach((rank) => deadlocked.add(rank));
    traced.push(hang);
  }
  const overdue = traced.filter((hang) => hang.seconds >= deadlineOf(hang, deadlineSeconds, floorSeconds));
  const [longestLasting] = overdue.toSorted((a, b) => b.seconds - a.seconds || b.chain.length - a.chain.length);
  if (longestLasting === undefined) return null;
  // Among the chains to that cause, the longest shows the most waiting ranks.
  return overdue
    .filter(({ cause }) => sameCause(cause, longestLasting.cause))
    .reduce((longest, hang) => (hang.chain.length > longest.chain.length ? hang : longest), longestLasting);
}

function longestPause({ ageSeconds, whereabouts: { idleSeconds, waiting } }: RankStatus): number {
  return Math.max(ageSeconds, idleSeconds, ...waiting.map(({ seconds }) => seconds));
}

/** Returns whether all ranks have done their part. A message was then lost, and waiting will not help. */
export function isMessageLost({ cause }: Hang): boolean {
  return cause.kind === 'circle' || cause.kind === 'lost';
}

export function sameCause(a: Hang['cause'], b: Hang['cause']): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

/**
 * Returns how long a cause may last before it is a hang. A worker may stop reporting while it evaluates or compiles. In
 * any other phase silence means that its event loop is stuck, so the minimum deadline `floorSeconds` applies.
 */
function deadlineOf({ cause }: Hang, deadlineSeconds: (phase: string) => number, floorSeconds: number): number {
  if (cause.kind === 'silent' && !isEvaluating(cause.phase) && cause.phase !== 'compiling') return floorSeconds;
  // A lost message has no phase of its own, so it gets the deadline of the phase with the all-reduce.
  return deadlineSeconds(cause.kind === 'busy' || cause.kind === 'silent' ? cause.phase : 'gradients');
}

/** Workers report every second. A shorter silence than this only means a busy event loop. */
export const SILENT_SECONDS = 3;

/**
 * Follows the waits from `start` until a rank has stopped reporting (`silent`), is past the op in which it is awaited
 * (`lost`), is reached a second time (`circle`), or waits for no other rank (`busy`).
 */
function traceFrom(start: RankStatus, statuses: readonly RankStatus[], byRank: ReadonlyMap<number, RankStatus>): Hang {
  const chain: WaitEdge[] = [];
  const visited = new Set<RankStatus>();
  for (let at = start; ;) {
    const { rank, ageSeconds, whereabouts } = at;
    const { phase, step, idleSeconds } = whereabouts;
    if (ageSeconds >= SILENT_SECONDS) {
      return { cause: { kind: 'silent', rank, phase, step }, seconds: ageSeconds, chain };
    }
    const incoming = chain.at(-1);
    if (incoming !== undefined && hasPassed(whereabouts, incoming.wait)) {
      const { from, to, wait } = incoming;
      // Reports from different moments can look like a loss. After a real one, both ranks are stalled.
      return { cause: { kind: 'lost', from, to }, seconds: Math.min(wait.seconds, idleSeconds), chain };
    }
    if (visited.has(at)) {
      const path = [...visited];
      const cycle = path.slice(path.indexOf(at));
      return deadlock(chain, cycle, statuses);
    }
    visited.add(at);
    const wait = blockingWait(whereabouts, incoming?.wait);
    if (wait === undefined) return { cause: { kind: 'busy', rank, phase, step }, seconds: idleSeconds, chain };
    const to = wait.peer >= 0 ? byRank.get(wait.peer) : missingFrom(wait, at, statuses);
    if (to === undefined) {
      // The op could not end before its last rank arrived, so only the time since then counts.
      const pauses = statuses.map((status) => status.whereabouts.idleSeconds);
      return { cause: { kind: 'lost', from: rank, to: wait.peer }, seconds: Math.min(wait.seconds, ...pauses), chain };
    }
    chain.push({ from: rank, to: to.rank, wait });
    at = to;
  }
}

/** Returns the wait that blocks a rank: the one in the collective op where it is awaited, or else its oldest. */
function blockingWait({ waiting }: RankStatus['whereabouts'], incoming: Waiting | undefined): Waiting | undefined {
  const same = incoming === undefined ? undefined : waiting.find((wait) => isSameCollective(wait, incoming));
  return same ?? waiting.toSorted((a, b) => b.seconds - a.seconds)[0];
}

/** Tells whether a rank has left the op that it is awaited in, and waits in a later op of the same stream. */
function hasPassed({ waiting }: RankStatus['whereabouts'], incoming: Waiting): boolean {
  if (waiting.some((wait) => isSameCollective(wait, incoming))) return false;
  return waiting.some(({ lane, sequence }) => lane === incoming.lane && sequence > incoming.sequence);
}

/** Returns a rank that has not reached a barrier, and prefers one that waits for nobody. */
function missingFrom(wait: Waiting, waiter: RankStatus, statuses: readonly RankStatus[]): RankStatus | undefined {
  const missing = statuses.filter(
    (status) => status !== waiter && !status.whereabouts.waiting.some((other) => isSameCollective(other, wait)),
  );
  return missing.find(({ whereabouts }) => whereabouts.waiting.length === 0) ?? missing[0];
}

function deadlock(chain: readonly WaitEdge[], stuck: readonly RankStatus[], statuses: readonly RankStatus[]): Hang {
  const ranks = stuck.map(({ rank }) => rank).toSorted((a, b) => a - b);
  const cycle = new Set(ranks);
  const inCycle = chain.filter(({ from }) => cycle.has(from));
  const seconds = Math.min(...inCycle.map(({ wait }) => wait.seconds));
  // If one of these ranks has just received data, the cycle is slow but not stuck.
  const idle = statuses.filter(({ rank }) => cycle.has(rank)).map(({ whereabouts }) => whereabouts.idleSeconds);
  return { cause: { kind: 'circle', ranks }, seconds: Math.min(seconds, ...idle), chain: inCycle };
}

function isSameCollective(a: Waiting, b: Waiting): boolean {
  return a.lane === b.lane && a.sequence === b.sequence && a.name === b.name;
}
