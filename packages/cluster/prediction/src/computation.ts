import type { EventQueue } from './event-queue.ts';

/** The point in a rank's forward and backward pass at which a collective op's input is ready. */
export interface Mark {
  readonly atSeconds: number;
  readonly collective: number;
  /** Whether the pass blocks until the op has ended. */
  readonly isBlocking: boolean;
}

/** Simulates the forward and backward pass of every rank. */
export interface Computation {
  begin(): void;
  /** Resumes a rank's pass after the op that blocked it has ended. */
  resume(rank: number): void;
}

export interface ComputationOptions {
  readonly numRanks: number;
  /** The marks are sorted by time. */
  readonly marks: readonly Mark[];
  /** The duration of the whole pass. */
  readonly computeSeconds: number;
  /** The simulated time at which the pass starts. */
  readonly beginSeconds: number;
  /** Returns the factor on a rank's compute time. */
  readonly slowness: (rank: number) => number;
  readonly events: EventQueue;
  readonly onReady: (rank: number, collective: number) => void;
  readonly onEnd: (rank: number) => void;
}

interface RankState {
  nextMark: number;
  computedSeconds: number;
  readonly slowness: number;
}

export function computation(options: ComputationOptions): Computation {
  const { numRanks, marks, computeSeconds, beginSeconds, slowness, events, onReady, onEnd } = options;
  const states = Array.from({ length: numRanks }, (_, rank): RankState => ({
    nextMark: 0,
    computedSeconds: 0,
    slowness: slowness(rank),
  }));
  const stateOf = (rank: number): RankState => states[rank] as RankState;

  // A rank computes from mark to mark until none is left. At a blocking mark it pauses until `resume` is called.
  const onMarkReached = (rank: number): void => {
    const state = stateOf(rank);
    const mark = marks[state.nextMark++];
    if (mark === undefined) return onEnd(rank);
    state.computedSeconds = mark.atSeconds;
    onReady(rank, mark.collective);
    if (!mark.isBlocking) computeToNextMark(rank);
  };
  const computeToNextMark = (rank: number): void => {
    const state = stateOf(rank);
    const until = marks[state.nextMark]?.atSeconds ?? computeSeconds;
    events.at(events.nowSeconds + (until - state.computedSeconds) * state.slowness, () => onMarkReached(rank));
  };

  return {
    begin: () => states.forEach((_, rank) => events.at(beginSeconds, () => computeToNextMark(rank))),
    resume: computeToNextMark,
  };
}
