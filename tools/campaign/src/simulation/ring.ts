import { ConnectError, GroupAbortedError, PeerLostError } from '@circlet/collective';
import type { Windows } from '@circlet/collective/internal';
import type { Random } from '../random.ts';
import type { Clock } from './clock.ts';
import { type Exchange, exchange } from './exchange.ts';
import type { Network } from './network.ts';
import { postOffice } from './posts.ts';
import type { SimulatedProcess } from './process.ts';

/** The simulated sockets between the ranks of one process group. */
export interface Ring {
  /** Connects a rank to the ring. @throws ConnectError, or the signal's reason. */
  connect(rank: number, process: SimulatedProcess, signal: AbortSignal): Promise<RingEnd>;
}

/** One rank's end of a ring. */
export interface RingEnd {
  readonly rank: number;
  readonly process: SimulatedProcess;
  /** The real one-sided transfers, over simulated links. */
  readonly windows: Windows;
  /** All-gathers one value from each rank. All ranks must call the same ops in the same order on each stream. */
  exchange<T>(name: string, lane: string, own: T, signal?: AbortSignal): Promise<readonly T[]>;
  /** Aborts this rank's collective ops and notifies the other ranks. */
  abort(reason: string): void;
  close(): void;
}

export interface RingDependencies {
  readonly clock: Clock;
  readonly network: Network;
  readonly random: Random;
  /** The time in which a host's link sends one value of the head. */
  readonly valueMs: number;
  /** Is called if the ranks call different collective ops. */
  readonly onMismatch: (problem: string) => void;
}

/** These timeouts match the real group's connect timeout and heartbeats. */
const CONNECT_MS = 10_000;
const SILENCE_MS = 5_000;
const SILENCE_LOOK_MS = 1_000;
const SLOWEST_MS = 20;
/**
 * After a neighbor disconnects, a rank waits this long for an ABORT with the real cause, as the ZeroMQ transport does.
 */
const TRUTH_WITHIN_MS = { predecessor: 250, successor: 2_000 };

interface End extends RingEnd {
  failure: Error | null;
  readonly exchanges: Map<string, number>;
  fail(error: Error): void;
  /** Handles an ABORT that arrives at this rank or starts here. */
  aborted(origin: number, reason: string): void;
}

export function ring(size: number, { clock, network, random, valueMs, onMismatch }: RingDependencies): Ring {
  const ends: (End | null)[] = new Array<End | null>(size).fill(null);
  const joining = new Map<number, { resolve(end: RingEnd): void; reject(error: Error): void }>();
  const exchanges = new Map<string, Exchange>();
  let isFormed = false;
  const soon = (): number => 0.1 + random.below(10 * SLOWEST_MS) / 10;
  const posts = postOffice({ clock, network, soon, valueMs, silenceMs: SILENCE_MS });
  const successorOf = (rank: number): number => (rank + 1) % size;
  const isEdgeOpen = (from: End | null | undefined, to: End | null | undefined): boolean =>
    from != null && to != null && !network.isCut(from.process.place, to.process.place);
  const isBlocked = (from: End | null | undefined, to: End | null | undefined): boolean =>
    from != null && to != null && from !== to && network.isBlocked(from.process.place, to.process.place);
  /** Caches what blocks the ring. It is reset whenever a process or the network changes. */
  let obstacles: { readonly isBroken: boolean; readonly stopped: readonly End[] } | null = null;
  const isClear = (at: End | null | undefined): boolean => {
    if (obstacles === null) {
      const isSound = (end: End | null, rank: number): boolean =>
        end !== null && end.process.isAlive && (size === 1 || isEdgeOpen(end, ends[successorOf(rank)]));
      obstacles = {
        isBroken: !ends.every(isSound),
        stopped: ends.filter((end): end is End => end?.process.isStopped === true),
      };
    }
    return !obstacles.isBroken && obstacles.stopped.every((end) => end === at);
  };

  const formIfPossible = (): void => {
    if (isFormed || ends.some((end) => end === null || !end.process.isAlive || end.process.isStopped)) return;
    if (size > 1 && !ends.every((end, rank) => isEdgeOpen(end, ends[successorOf(rank)]))) return;
    if (ends.some((end, rank) => isBlocked(end, ends[successorOf(rank)]))) return;
    isFormed = true;
    ends.forEach((end, rank) => end?.process.after(soon(), () => joining.get(rank)?.resolve(end)));
  };
  /** Lets a rank's neighbors notice that its connection has closed or gone silent. */
  const suspect = (end: End, delayMs: number, isStill: () => boolean): void => {
    if (size === 1) return;
    const successor = successorOf(end.rank);
    const predecessor = (end.rank + size - 1) % size;
    for (const rank of new Set([successor, predecessor])) {
      const withinMs = rank === successor ? TRUTH_WITHIN_MS.predecessor : TRUTH_WITHIN_MS.successor;
      clock.after(delayMs + withinMs + soon(), () => {
        const other = ends[rank];
        if (other == null || other === end || !isStill()) return;
        const where = { rank, phase: 'a simulated step', lane: 'bulk', collective: 'simulated' };
        other.process.act(() => other.fail(new PeerLostError(end.rank, where as never)));
      });
    }
  };
  const look = (): void => {
    obstacles = null;
    formIfPossible();
    exchanges.forEach((one) => one.look());
  };
  network.onChange(() => {
    look();
    if (size === 1) return;
    ends.forEach((end, rank) => {
      const next = ends[successorOf(rank)];
      if (end === null || next == null || !network.isApart(end.process.place, next.process.place)) return;
      const isStill = (): boolean => network.isApart(end.process.place, next.process.place);
      clock.after(SILENCE_MS + random.below(SILENCE_LOOK_MS), () => {
        if (!isStill()) return;
        for (const [at, peer] of [
          [end, next],
          [next, end],
        ] as const)
          at.process.act(() => at.fail(new PeerLostError(peer.rank, { rank: at.rank } as never)));
      });
    });
  });

  network.onReset((place) => {
    const end = ends.find((one) => one?.process.place === place);
    const next = end && ends[successorOf(end.rank)];
    if (!isFormed || end == null || next == null || next === end) return;
    end.process.after(soon(), () => end.fail(new PeerLostError(next.rank, { rank: end.rank } as never)));
    next.process.after(soon(), () => next.fail(new PeerLostError(end.rank, { rank: next.rank } as never)));
  });

  return {
    connect(rank, process, signal) {
      const failed = new AbortController();
      const own: End = {
        rank,
        process,
        windows: posts.windowsAt({ rank, process, signal: failed.signal, fail: (error) => own.fail(error) }),
        failure: null,
        exchanges: new Map(),
        exchange<T>(name: string, lane: string, value: T, until?: AbortSignal) {
          if (own.failure !== null) return Promise.reject(own.failure);
          if (until?.aborted === true) return Promise.reject(until.reason as Error);
          const number = own.exchanges.get(lane) ?? 0;
          own.exchanges.set(lane, number + 1);
          const key = `${lane} ${number}`;
          let one = exchanges.get(key);
          if (one === undefined) {
            one = exchange(size, {
              random,
              soon,
              isClear: (at) => isClear(ends[at]),
              done: () => void exchanges.delete(key),
            });
            exchanges.set(key, one);
          }
          const problem = one.differs(name);
          if (problem !== null) onMismatch(problem);
          return one.arrive(rank, name, value, process, until) as Promise<readonly T[]>;
        },
        fail(error) {
          if (own.failure !== null) return;
          own.failure = error;
          failed.abort(error);
          joining.get(rank)?.reject(error);
          exchanges.forEach((one) => one.fail(rank, error));
        },
        abort(reason) {
          own.aborted(rank, reason);
        },
        aborted(origin, reason) {
          if (own.failure instanceof GroupAbortedError) return;
          own.failure = null;
          own.fail(new GroupAbortedError(origin, reason));
          // The ABORT is forwarded around the ring.
          const next = ends[successorOf(rank)];
          if (next == null || next === own || network.isApart(process.place, next.process.place)) return;
          clock.after(soon(), () => next.process.act(() => next.aborted(origin, reason)));
        },
        close() {
          own.fail(new GroupAbortedError(rank, 'it was closed'));
          suspect(own, 0, () => true);
        },
      };
      ends[rank] = own;
      obstacles = null;
      process.onChange((change) => {
        if (change === 'ended') suspect(own, 0, () => true);
        if (change === 'stopped') suspect(own, SILENCE_MS + random.below(SILENCE_LOOK_MS), () => process.isStopped);
        look();
      });
      return new Promise((resolve, reject) => {
        joining.set(rank, { resolve, reject });
        signal.addEventListener('abort', () => reject(signal.reason as Error), { once: true });
        process.after(CONNECT_MS, () => {
          if (isFormed) return;
          const before = (rank + size - 1) % size;
          const absent = isEdgeOpen(ends[before], own) && !isBlocked(ends[before], own) ? -1 : before;
          // Either end of a blocked link may be the first to report it.
          if (isBlocked(own, ends[successorOf(rank)]))
            own.fail(new ConnectError(rank, successorOf(rank), 'it accepted no connection'));
          // Only a rank with a missing neighbor fails. The others keep waiting.
          if (absent >= 0) own.fail(new ConnectError(rank, absent, 'it did not appear'));
        });
        formIfPossible();
      });
    },
  };
}
