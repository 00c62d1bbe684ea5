import type { EdgeFacts } from '@circlet/dashboard';
import type { ControlBodies } from '@circlet/protocol';
import { bytesOnEdge, edgeName } from '../health/stragglers/find-straggler.ts';
import { addTimings, type Member, NO_STRAGGLER } from '../health/stragglers/watch.ts';

/** Tracks the throughput and waits of each link of the all-reduce ring, and whether it is slow. */
export interface RingWatch {
  /** Adds a rank's step timings. `ring` lists the workers of the current process group. */
  pace(ring: readonly Member[], rank: number, timing: ControlBodies['pace']): void;
  /** Adds a rank's status, which lists the peers that it is waiting for. */
  whereabouts(numRanks: number, rank: number, whereabouts: ControlBodies['whereabouts']): void;
  /** Forgets everything, because a new process group numbers its ranks differently. */
  reset(): void;
  edges(numRanks: number): readonly EdgeFacts[];
}

/** The newest sample's weight in the moving averages. Ranks report each second, so they span about ten seconds. */
const EMA_WEIGHT = 0.2;

export function ringWatch(): RingWatch {
  /** By sending rank: the gradient bytes all-reduced per second, and the fraction of time with data in flight. */
  const rates = new Map<number, number>();
  const busy = new Map<number, number>();
  /** The fraction of time spent waiting on each link, by receiving rank. */
  const waits = new Map<number, number>();
  /** All ranks wait equally for a slow link, so the straggler detector has to identify it. */
  let detector = NO_STRAGGLER;
  const updateEma = (averages: Map<number, number>, rank: number, sample: number): void =>
    void averages.set(rank, (1 - EMA_WEIGHT) * (averages.get(rank) ?? 0) + EMA_WEIGHT * sample);
  return {
    pace(ring, rank, timing) {
      const { seconds, exchangedBytes, edges } = timing;
      const member = ring.find((one) => one.rank === rank);
      if (member === undefined) return;
      if (seconds > 0) rates.set(rank, exchangedBytes / seconds);
      // An edge's `share` is the fraction of time in which this rank had data in flight to rank `to`.
      updateEma(busy, rank, edges.find(({ to }) => to === (rank + 1) % ring.length)?.share ?? 0);
      detector = addTimings(detector, ring, member.id, timing).state;
    },
    whereabouts(numRanks, rank, { waiting }) {
      const previousRank = (rank + numRanks - 1) % numRanks;
      // Only the receiver's waits count for a link, because a sender that waits for buffer space blocks no other rank.
      updateEma(waits, rank, Number(waiting.some(({ kind, peer }) => kind === 'receive' && peer === previousRank)));
    },
    reset() {
      [rates, busy, waits].forEach((values) => values.clear());
      detector = NO_STRAGGLER;
    },
    edges(numRanks) {
      if (numRanks < 2) return [];
      const straggler = detector.announced?.straggler;
      return Array.from({ length: numRanks }, (_, from) => {
        const to = (from + 1) % numRanks;
        const bytes = rates.get(from);
        return {
          from,
          to,
          bytesPerSecond: bytes === undefined ? null : bytesOnEdge(bytes, numRanks),
          busy: busy.get(from) ?? 0,
          waiting: waits.get(to) ?? 0,
          isSlow: straggler?.who === edgeName(from, to),
        };
      });
    },
  };
}
