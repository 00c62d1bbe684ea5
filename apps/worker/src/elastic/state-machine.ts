import type { ControlBodies } from '@circlet/protocol';

/**
 * A worker builds its model, waits for a process group, forms it and trains. It closes a group that has ended.
 *
 *     building ─▶ waiting ─▶ forming ─▶ ready ─▶ training ─▶ finished
 *                    ▲          │         │         │
 *                    └──────────┴─── closing ◀──────┘       abandoned, broken or drained
 */
export type Stage = 'building' | 'waiting' | 'forming' | 'ready' | 'training' | 'closing' | 'finished' | 'dismissed';

/**
 * The state of a worker in an elastic run, which is a series of generations. A generation is one fixed set of workers,
 * like a rendezvous round of torchelastic. The coordinator announces it (`prepare`), starts it once all are ready
 * (`commit`), and ends it after the current step (`drain`) or at once (`abandon`).
 */
export interface MembershipState {
  readonly stage: Stage;
  /** This is the current or most recent generation, or 0 before the first. */
  readonly generation: number;
}

export type MembershipEvent =
  /** The worker has opened the data and compiled its graphs. */
  | { readonly kind: 'built' }
  | { readonly kind: 'prepare'; readonly record: ControlBodies['prepare'] }
  /** The process group is connected and the training state is synchronized. */
  | { readonly kind: 'formed'; readonly ready: ControlBodies['ready'] }
  | { readonly kind: 'commit'; readonly generation: number }
  | { readonly kind: 'abandon'; readonly generation: number; readonly reason: string }
  | { readonly kind: 'drain'; readonly generation: number }
  /** A collective op failed on this worker, or its share did not fit. `rank` is the suspected peer, or −1 if there is none. */
  | ({ readonly kind: 'broken' } & Omit<ControlBodies['suspect'], 'generation'>)
  /** All ranks leave the generation, after a step or after the hand-over that it was formed for. */
  | { readonly kind: 'drained' }
  /** The worker has stopped its work for the generation, and has closed the process group. */
  | { readonly kind: 'groupClosed' }
  | { readonly kind: 'finished'; readonly finished: ControlBodies['finished'] }
  /** The process received a signal that asks it to leave. */
  | { readonly kind: 'leave'; readonly reason: string }
  /** The coordinator dismisses this worker. */
  | { readonly kind: 'goodbye' };

type SentKind = 'ready' | 'suspect' | 'leaving' | 'finished';

/** Sends a message to the coordinator. This is a union that pairs each kind of message with its body. */
type SendEffect = {
  [K in SentKind]: { readonly kind: 'send'; readonly message: K; readonly body: ControlBodies[K] };
}[SentKind];

export type MembershipEffect =
  | SendEffect
  /** Tells the coordinator that this worker is free for a new generation, and how far it has trained. */
  | { readonly kind: 'reportAvailable'; readonly generation: number }
  | { readonly kind: 'form'; readonly record: ControlBodies['prepare'] }
  | { readonly kind: 'train' }
  /** Aborts the running work of forming the group or training. A `groupClosed` event follows. */
  | { readonly kind: 'cancel'; readonly reason: string }
  /** Closes a generation that is already idle. A `groupClosed` event follows. */
  | { readonly kind: 'closeGroup' }
  /** Sets the flag, exchanged with the gradients, that makes all ranks leave the generation after the step. */
  | { readonly kind: 'askToRegroup' }
  /** Ends the state machine, so that the worker can exit. */
  | { readonly kind: 'exit' };

export interface MembershipDecision {
  readonly state: MembershipState;
  readonly effects: readonly MembershipEffect[];
}

/** Returns the state of a worker that has just started. */
export function initialMembership(): MembershipState {
  return { stage: 'building', generation: 0 };
}

/**
 * Returns a worker's next membership state and the effects to perform. The function is pure, like the coordinator's,
 * and ignores events of other generations whenever they arrive.
 */
export function step(state: MembershipState, event: MembershipEvent): MembershipDecision {
  const { stage, generation } = state;
  const isInGroup = stage === 'forming' || stage === 'ready' || stage === 'training';
  switch (event.kind) {
    case 'built':
      return stage === 'building'
        ? { state: { ...state, stage: 'waiting' }, effects: [{ kind: 'reportAvailable', generation: 0 }] }
        : unchanged(state);
    case 'prepare': {
      const { record } = event;
      if (stage !== 'waiting' || record.generation <= generation) return unchanged(state);
      return { state: { stage: 'forming', generation: record.generation }, effects: [{ kind: 'form', record }] };
    }
    case 'formed':
      if (stage !== 'forming') return unchanged(state);
      return { state: { ...state, stage: 'ready' }, effects: [{ kind: 'send', message: 'ready', body: event.ready }] };
    case 'commit':
      if (stage !== 'ready' || event.generation !== generation) return unchanged(state);
      return { state: { ...state, stage: 'training' }, effects: [{ kind: 'train' }] };
    case 'drain':
      if (stage !== 'training' || event.generation !== generation) return unchanged(state);
      return { state, effects: [{ kind: 'askToRegroup' }] };
    case 'abandon':
      if (!isInGroup || event.generation !== generation) return unchanged(state);
      return { state: { ...state, stage: 'closing' }, effects: [{ kind: 'cancel', reason: event.reason }] };
    case 'broken': {
      if (!isInGroup) return unchanged(state);
      const { kind: _, ...report } = event;
      return {
        state: { ...state, stage: 'closing' },
        effects: [
          { kind: 'send', message: 'suspect', body: { generation, ...report } },
          { kind: 'cancel', reason: report.reason },
        ],
      };
    }
    case 'drained':
      if (stage !== 'forming' && stage !== 'training') return unchanged(state);
      return { state: { ...state, stage: 'closing' }, effects: [{ kind: 'closeGroup' }] };
    case 'groupClosed':
      if (stage !== 'closing') return unchanged(state);
      return { state: { ...state, stage: 'waiting' }, effects: [{ kind: 'reportAvailable', generation }] };
    case 'finished':
      if (stage !== 'training') return unchanged(state);
      return {
        state: { ...state, stage: 'finished' },
        effects: [{ kind: 'send', message: 'finished', body: event.finished }, { kind: 'exit' }],
      };
    case 'leave':
      if (stage === 'finished' || stage === 'dismissed') return unchanged(state);
      return { state, effects: [{ kind: 'send', message: 'leaving', body: { reason: event.reason } }] };
    case 'goodbye':
      // The coordinator dismisses a worker only between two generations.
      if (isInGroup || stage === 'finished' || stage === 'dismissed') return unchanged(state);
      return { state: { ...state, stage: 'dismissed' }, effects: [{ kind: 'exit' }] };
  }
}

function unchanged(state: MembershipState): MembershipDecision {
  return { state, effects: [] };
}
