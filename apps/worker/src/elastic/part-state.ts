import type { ControlBodies } from '@circlet/protocol';

/**
 *     building ─▶ waiting ─▶ forming ─▶ ready ─▶ training ─▶ finished
 *                    ▲          │         │         │
 *                    └──────────┴─ unwinding ◀──────┘       abandoned, broken or drained
 */
export type Stage = 'building' | 'waiting' | 'forming' | 'ready' | 'training' | 'unwinding' | 'finished' | 'gone';

/**
 * The state of a worker's membership in a run, from its join to the end of its connection. The `step` function changes
 * it.
 */
export interface PartState {
  readonly stage: Stage;
  /** This is the current or most recent generation, or 0 before the first. */
  readonly generation: number;
}

export type PartEvent =
  /** The worker has opened the data and compiled its graphs. */
  | { readonly kind: 'built' }
  | { readonly kind: 'prepare'; readonly record: ControlBodies['prepare'] }
  /** The process group is connected and the training state is synchronized. */
  | { readonly kind: 'formed'; readonly ready: ControlBodies['ready'] }
  | { readonly kind: 'commit'; readonly generation: number }
  | { readonly kind: 'abandon'; readonly generation: number; readonly reason: string }
  | { readonly kind: 'drain'; readonly generation: number }
  /** A collective op failed on this worker. `rank` is the suspected peer, or −1 if there is none. */
  | { readonly kind: 'broken'; readonly rank: number; readonly reason: string }
  /** All ranks agreed to leave the generation after the step. */
  | { readonly kind: 'drained' }
  /** The generation's task has ended and its process group is closed. */
  | { readonly kind: 'unwound' }
  | { readonly kind: 'finished'; readonly finished: ControlBodies['finished'] }
  /** The process received a signal that asks it to leave. */
  | { readonly kind: 'leave'; readonly reason: string }
  | { readonly kind: 'goodbye' };

type SendEffect = {
  [K in 'ready' | 'suspect' | 'leaving' | 'finished']: {
    readonly kind: 'say';
    readonly message: K;
    readonly body: ControlBodies[K];
  };
}['ready' | 'suspect' | 'leaving' | 'finished'];

export type PartEffect =
  | SendEffect
  /** Sends `available`, with this worker's training position after the given generation. */
  | { readonly kind: 'stand'; readonly generation: number }
  | { readonly kind: 'form'; readonly record: ControlBodies['prepare'] }
  | { readonly kind: 'train' }
  /** Aborts the generation's running task. An `unwound` event follows. */
  | { readonly kind: 'cancel'; readonly reason: string }
  /** Closes a generation that is already idle. An `unwound` event follows. */
  | { readonly kind: 'dissolve' }
  /** Sets the commit flag that makes all ranks leave the generation after the step. */
  | { readonly kind: 'askToRegroup' }
  /** Ends the state machine, so that the worker can exit. */
  | { readonly kind: 'go' };

export interface PartDecision {
  readonly state: PartState;
  readonly effects: readonly PartEffect[];
}

export function initialPart(): PartState {
  return { stage: 'building', generation: 0 };
}
