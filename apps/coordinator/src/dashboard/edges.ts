import type { EdgeFacts } from '@circlet/dashboard';
import type { ControlBodies } from '@circlet/protocol';
import { bytesOnEdge, edgeName } from '../health/stragglers/judge.ts';
import { hearPace, type Member, QUIET } from '../health/stragglers/watch.ts';

/** What the edges of the ring carry, who waits at them and which one is slow, as the ranks tell once a second. */
export interface RingWatch {
  /** @param ring the members of the generation */
  pace(ring: readonly Member[], rank: number, pace: ControlBodies['pace']): void;
  whereabouts(numRanks: number, rank: number, whereabouts: ControlBodies['whereabouts']): void;
  /** Another generation: its ranks are others. */
  reset(): void;
  edges(numRanks: number): readonly EdgeFacts[];
}

/** Weight of the newest of the looks, which come once a second: those of the last ten seconds count. */
const NEWEST = 0.2;

export function ringWatch(): RingWatch {
  /** By the rank that sends. */
  const rates = new Map<number, number>();
  const busy = new Map<number, number>();
  /** By the rank that receives. */
  const waits = new Map<number, number>();
  /** As the run's log hears of stragglers: all ranks wait alike for a slow edge, so waiting does not tell which it is. */
  let watched = QUIET;
  const look = (shares: Map<number, number>, rank: number, now: number): void =>
    void shares.set(rank, (1 - NEWEST) * (shares.get(rank) ?? 0) + NEWEST * now);
  return {
    pace(ring, rank, pace) {
      const { seconds, exchangedBytes, edges } = pace;
      const member = ring.find((one) => one.rank === rank);
      if (member === undefined) return;
      if (seconds > 0) rates.set(rank, exchangedBytes / seconds);
      look(busy, rank, edges.find(({ to }) => to === (rank + 1) % ring.length)?.share ?? 0);
      watched = hearPace(watched, ring, member.id, pace).state;
    },
    whereabouts(numRanks, rank, { waiting }) {
      const before = (rank + numRanks - 1) % numRanks;
      // An edge is waited at by its receiver; a sender that waits for room is waited for by nobody.
      look(waits, rank, Number(waiting.some(({ kind, peer }) => kind === 'receive' && peer === before)));
    },
    reset() {
      [rates, busy, waits].forEach((values) => values.clear());
      watched = QUIET;
    },
    edges(numRanks) {
      if (numRanks < 2) return [];
      const slow = watched.standing?.straggler;
      return Array.from({ length: numRanks }, (_, from) => {
        const to = (from + 1) % numRanks;
        const bytes = rates.get(from);
        return {
          from,
          to,
          bytesPerSecond: bytes === undefined ? null : bytesOnEdge(bytes, numRanks),
          busy: busy.get(from) ?? 0,
          waiting: waits.get(to) ?? 0,
          isSlow: slow?.who === edgeName(from, to),
        };
      });
    },
  };
}
