import type { MembershipSettings } from './settings.ts';
import { type Decision, log, type MembershipState, type MemberState } from './state.ts';

/**
 * Fixes the world size at `numWorkers` for a classifier head whose class weights are split over the ranks, as in
 * Partial FC. No rank can be spared then, and a worker that joins later waits as a replacement. The user's `minWorkers`
 * becomes `minReshardWorkers`, the fewest workers that the head may be split over when some have died. The first `numWorkers`
 * becomes `maxReshardWorkers`.
 */
export function withShardedHead(settings: MembershipSettings, numWorkers: number): MembershipSettings {
  const {
    minWorkers,
    minReshardWorkers = minWorkers,
    maxReshardWorkers = fullSize({ ...settings, numWorkers }),
  } = settings;
  return {
    ...settings,
    hasShardedHead: true,
    numWorkers,
    minWorkers: numWorkers,
    maxWorkers: numWorkers,
    minReshardWorkers,
    maxReshardWorkers,
  };
}

/** Returns the number of workers that the run began with, even while hosts are absent or its head is sharded over fewer. */
export function fullSize({ numWorkers, maxReshardWorkers, absentWorkers = [] }: MembershipSettings): number {
  return maxReshardWorkers ?? numWorkers + absentWorkers.length;
}

/** Tells whether the head is sharded over fewer workers than the run began with. */
export function isShrunk(settings: MembershipSettings): boolean {
  return settings.hasShardedHead && settings.numWorkers < fullSize(settings);
}

/** Tells whether the head can be split over the remaining workers, once no replacement has come. */
export function canReshard({ settings, phase, stopping, members }: MembershipState, numRemaining: number): boolean {
  const { hasShardedHead, minWorkers, minReshardWorkers = minWorkers } = settings;
  const isEnding = stopping || members.some(({ finished }) => finished !== null);
  return hasShardedHead && phase === 'forming' && !isEnding && numRemaining >= minReshardWorkers;
}

/** Changes the number of workers. Their class ranges change, so all of them must restore a checkpoint. */
export function reshard(state: MembershipState, numWorkers: number, reason: string): Decision {
  const { settings } = state;
  const members = state.members.map((member) => ({
    ...member,
    isOutdated: true,
    // A waiting worker has reported whether it holds usable weights, which it now does not.
    waitingReport: member.waitingReport === null ? null : { ...member.waitingReport, hasState: false },
  }));
  return {
    state: { ...state, members, settings: withShardedHead(settings, numWorkers), tooFewSinceMs: null },
    effects: [log('head resharded', { workers: numWorkers, before: settings.numWorkers, reason })],
  };
}

/**
 * Orders members by rank for a sharded head. A member keeps its rank, and a new one takes a free rank, preferably its
 * slot (its index among the workers that the coordinator started). A rank without a member is undefined.
 */
export function assignRanks<M extends Pick<MemberState, 'rank' | 'join'>>(
  members: readonly M[],
  worldSize: number,
): (M | undefined)[] {
  const byRank = Array.from({ length: worldSize }, (_, rank) => members.find((member) => member.rank === rank));
  for (const member of members.filter(({ rank }) => rank < 0)) {
    const { slot } = member.join;
    const isSlotFree = slot >= 0 && slot < worldSize && byRank[slot] === undefined;
    const free = isSlotFree ? slot : byRank.indexOf(undefined);
    if (free >= 0) byRank[free] = member;
  }
  return byRank;
}
