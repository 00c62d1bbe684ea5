import type { ControlBodies, ControlKind } from '@circlet/protocol';
import type { FailureRecord } from './quarantine.ts';
import type { MembershipSettings } from './settings.ts';

/**
 * The coordinator's record of one worker, from the time it joins. `ControlBodies['x']` is the content of the message
 * `x` between them.
 *
 * A generation is a process group with fixed members. A slot is the index of a worker that the coordinator started,
 * which it keeps across restarts. The ledger is the log of trained samples.
 */
export interface MemberState {
  /** The identity of the worker's connection. */
  readonly id: string;
  /** The worker's rank in the current generation or the one that it has just left, or −1. */
  readonly rank: number;
  readonly join: ControlBodies['join'];
  /** The worker's step and whether it has weights. It is set only while the worker waits for the next generation. */
  readonly waitingReport: ControlBodies['available'] | null;
  /** The worker's answer to the last `prepare` message, which invites it into a generation. */
  readonly ready: ControlBodies['ready'] | null;
  readonly finished: ControlBodies['finished'] | null;
  /** Whether it has been a member of a generation that trained. */
  readonly hasTrained: boolean;
  /** Whether training has continued without the worker. Its weights then count as stale until it joins a generation. */
  readonly isOutdated: boolean;
  /** The end of the worker's quarantine, which it gets for a broken link. It returns to 0 when the worker trains. */
  readonly quarantinedUntilMs: number;
  /** Whether the worker was asked to leave. */
  readonly isLeaving: boolean;
  /** The error of a worker that was refused when it may have had weights that no other has. It leaves once it has passed them on. */
  readonly refusal?: ControlBodies['refused'];
  /** The step of the checkpoint that it was writing at its last report, until that has ended. It has all its rows. */
  readonly writingStep?: number | undefined;
  /** Whether the worker has reported all steps before a checkpoint, and waits for the ledger to be flushed. */
  readonly hasSettled: boolean;
  /** The worker's current phase, from its last heartbeat. */
  readonly activity: string;
  readonly lastHeartbeatMs: number;
  /** The sequence number of the last message received from the worker, which resends unacknowledged ones. */
  readonly heard: number;
  /** Whether the worker is disconnected, because of the network or because it has not yet reached a new coordinator. */
  readonly isDisconnected: boolean;
  /** When the worker connected or, if it is away, disconnected. */
  readonly connectionMs: number;
}

/** A worker that has sent its report, and waits for the next generation. */
export type Candidate = MemberState & { readonly waitingReport: NonNullable<MemberState['waitingReport']> };

/**
 * A generation waits for workers (forming), connects them (preparing), trains (running), and may finish its current
 * step to let workers join or leave (draining).
 *
 *     forming ──▶ preparing ──▶ running ──▶ draining
 *        ▲            │            │            │        a member is lost: the generation is abandoned
 *        └────────────┴────────────┴────────────┘        drained: its members go on in the next one
 *
 * A generation whose purpose is a hand-over ends while it is preparing.
 */
export type Phase = 'forming' | 'preparing' | 'running' | 'draining' | 'ended';

/**
 * The state of elastic training. A run is a sequence of generations, each a process group with fixed members. This is
 * plain data that is saved for failover, and `step(state, event)` makes all decisions.
 */
export interface MembershipState {
  readonly phase: Phase;
  readonly settings: MembershipSettings;
  /** The number of the last generation that was prepared, or 0. It only grows. */
  readonly generation: number;
  /** The last `prepare` message, or null before the first. */
  readonly prepared: Omit<ControlBodies['prepare'], 'rank'> | null;
  /** The last `recorded` message, which confirms a ledger flush. It is resent to workers that reconnect. */
  readonly recorded: ControlBodies['recorded'] | null;
  readonly members: readonly MemberState[];
  /** Whether a generation has begun to train. */
  readonly hasTrained: boolean;
  /** The number of applied steps: the highest that a worker has reported since the last generation started. */
  readonly step: number;
  readonly lastCheckpoint: string | null;
  /** The checkpoint before that one, which is the last again if that one is withdrawn. */
  readonly formerCheckpoint?: string | null;
  /** The step of the last checkpoint that has reached the run's folder, unless it is being written again. */
  readonly savedStep?: number | undefined;
  /** How long the last checkpoint took to write. */
  readonly saveSeconds?: number | undefined;
  /** The number of training classes, which is known once a generation has trained. */
  readonly numClasses?: number;
  /** The size of the smallest generation that has applied a step. */
  readonly fewestTrained?: number;
  /** A number of workers into whose memory the sharded head has not fitted. The next step clears it. */
  readonly tooFewForHead?: number | undefined;
  readonly stopping: boolean;
  /** Whether the weights were already lost when the stop was asked for. */
  readonly isStopTooLate?: boolean;
  /** When the phase began. */
  readonly sinceMs: number;
  /** Why the last generation ended, for logs. */
  readonly cause: string;
  /** The failure that ends the run if it cannot go on. */
  readonly lastFailure: Failure | null;
  /** The error to end with once the remaining workers have saved a checkpoint, or null. */
  readonly givenUp: Failure | null;
  /** The failures and quarantines of hosts and slots. */
  readonly health: readonly FailureRecord[];
  /** The scheduled restarts of local workers. */
  readonly restarts: readonly Restart[];
  /** The slots whose workers were lost before training started. Each is restarted once; a second loss ends the run. */
  readonly lostAtStart: readonly number[];
  /** The ids of workers that wait because the generation is full. */
  readonly spares: readonly string[];
  /** The slots of workers that were asked to leave, and whose processes have not exited yet. */
  readonly dismissedSlots: readonly number[];
  /** The GPUs whose last worker could not use them. */
  readonly unusableGpus?: readonly string[];
  /** It is present from the failure of a process group until the next step. */
  readonly failedGroups?: FailedGroups | undefined;
  /** The furthest step that has hung, and the number of hangs in a row between which the run has gained nothing. */
  readonly standstill: {
    readonly step: number;
    readonly times: number;
    /** The checkpoint that the last hang sent the run back to, or null for the beginning. Absent if it kept its weights. */
    readonly checkpoint?: string | null;
  } | null;
  /** Since when there have been too few workers. It is null while there are enough. */
  readonly tooFewSinceMs: number | null;
  /** Whether the log has announced that wait, which it does unless restarts are about to end it. */
  readonly isWaitLogged?: boolean;
  /** The attempts to shard the head over more workers. It is absent until the first. */
  readonly growth?: Growth | undefined;
  /** The run's outcome, and the reason that its workers are sent. */
  readonly ended: { readonly outcome: Outcome; readonly reason: string } | null;
  /** The hardware and settings that decide a result's bits. It is set in deterministic mode, by the first worker. */
  readonly arithmetic: Arithmetic | null;
  /** The hash of the images that the run trains on, and the copies of them that have been compared. */
  readonly data?: ControlBodies['prepare']['data'];
}

export interface FailedGroups {
  /** The number of groups that have failed without a step since `sinceMs`. */
  readonly times: number;
  readonly sinceMs: number;
  /** The ids of the workers that have stayed when the other end of their broken link was quarantined. */
  readonly spared: readonly string[];
}

interface Growth {
  /** The number of attempts in a row that have failed, or whose workers were soon lost again. */
  readonly setbacks: number;
  /** After a growth, a lost worker is a setback until this time. */
  readonly trial?: { readonly untilMs: number } | undefined;
}

export interface Failure {
  readonly code: string;
  readonly message: string;
  /** The worker process that failed, if the failure is that of one worker. `how` completes the sentence "rank 1 …". */
  readonly worker?: { readonly host: string; readonly pid: number; readonly how: string };
}

export interface Restart {
  readonly slot: number;
  readonly atMs: number;
  /** Whether the process has been started and has not joined yet. */
  readonly isStarted: boolean;
  readonly reason: string;
}

export type MembershipEvent =
  | {
      readonly kind: 'message';
      readonly id: string;
      readonly nowMs: number;
      readonly message: WorkerMessage;
      /** The message's sequence number. It is absent or 0 for messages that are never resent. */
      readonly sequence?: number;
    }
  /** This coordinator has taken over a dead one's state. `alive` lists the slots whose processes still run. */
  | { readonly kind: 'takenOver'; readonly alive: readonly number[]; readonly nowMs: number }
  /** The process of a worker of this host ended; `how` completes the sentence "rank 1 …", and `lastLines` is its last output. */
  | {
      readonly kind: 'exited';
      readonly slot: number;
      readonly how: string;
      readonly lastLines?: readonly string[];
      readonly nowMs: number;
    }
  /** The connection of a worker ended. */
  | { readonly kind: 'disconnected'; readonly id: string; readonly nowMs: number }
  /** The generation hangs for good. */
  | {
      readonly kind: 'standstill';
      readonly generation: number;
      readonly late: StuckRanks;
      readonly reason: string;
      readonly nowMs: number;
    }
  | { readonly kind: 'stop'; readonly reason: string; readonly nowMs: number }
  /** `lostSlots` cannot be restarted at present, because the task that runs them is gone. */
  | { readonly kind: 'tick'; readonly lostSlots?: readonly number[]; readonly nowMs: number };

/** The cause of a hang: the rank that the others wait for, all workers, or null if a message was lost. */
export type StuckRanks = number | 'all' | null;

/** How a worker died or became unreachable. */
export interface WorkerLoss {
  readonly code: string;
  /** Completes the sentence "rank 1 …". */
  readonly how: string;
  /** Whether its process is known to have ended. */
  readonly isGone: boolean;
  /** Whether all workers are lost alike, so that no host or slot is to blame. */
  readonly isShared?: boolean;
}

type MessageOf<K extends ControlKind> = { [P in K]: { readonly kind: P; readonly body: ControlBodies[P] } }[K];

export type WorkerMessage = MessageOf<
  | 'join'
  | 'comeBack'
  | 'available'
  | 'ready'
  | 'suspect'
  | 'leaving'
  | 'progress'
  | 'batchRefused'
  | 'imagesReplaced'
  | 'replicasDiffered'
  | 'settled'
  | 'evaluation'
  | 'checkpointSaved'
  | 'checkpointMissed'
  | 'fileRequest'
  | 'heartbeat'
  | 'failed'
  | 'finished'
  | 'note'
>;

type CoordinatorKind =
  | 'welcome'
  | 'welcomeBack'
  | 'prepare'
  | 'commit'
  | 'abandon'
  | 'drain'
  | 'checkpointWanted'
  | 'folderState'
  | 'leftBehind'
  | 'recorded'
  | 'abort'
  | 'stop'
  | 'refused'
  | 'goodbye';

type Send = {
  [K in CoordinatorKind]: {
    readonly kind: 'send';
    readonly to: string;
    readonly message: K;
    readonly body: ControlBodies[K];
  };
}[CoordinatorKind];

export type Effect =
  | Send
  /** Flushes all reported steps to the ledger before the following effects. */
  | { readonly kind: 'record' }
  /** Adds to the ledger the steps that a surviving worker has trained but that were never reported. */
  | { readonly kind: 'account'; readonly waitingReport: ControlBodies['available'] }
  /** Kills a slot's process if it still runs, and starts another one. */
  | { readonly kind: 'restart'; readonly slot: number }
  | { readonly kind: 'log'; readonly event: string; readonly fields: Readonly<Record<string, unknown>> }
  | { readonly kind: 'end'; readonly outcome: Outcome };

export type Outcome =
  /** All steps were trained. */
  | { readonly kind: 'complete'; readonly finished: ControlBodies['finished'] }
  /** Stopped on request, with a checkpoint. */
  | { readonly kind: 'stopped'; readonly finished: ControlBodies['finished'] }
  /** Stopped on request with nothing to save: before the first step, or after weights have gone with a worker. */
  | { readonly kind: 'cancelled'; readonly reason: string }
  | (Failure & { readonly kind: 'failed'; readonly userError: boolean });

/** The result of handling an event: the next state, and the effects that the caller performs. */
export interface Decision {
  readonly state: MembershipState;
  readonly effects: readonly Effect[];
}

export function initialState(settings: MembershipSettings): MembershipState {
  return {
    phase: 'forming',
    settings,
    generation: 0,
    prepared: null,
    recorded: null,
    members: [],
    hasTrained: false,
    step: 0,
    lastCheckpoint: null,
    stopping: false,
    sinceMs: 0,
    cause: '',
    lastFailure: null,
    givenUp: null,
    health: [],
    restarts: [],
    lostAtStart: [],
    spares: [],
    dismissedSlots: [],
    standstill: null,
    tooFewSinceMs: null,
    ended: null,
    arithmetic: null,
  };
}

/** Returns whether a worker is a member of the generation that is being prepared or is running. */
export function isInGeneration({ rank, waitingReport, finished }: MemberState): boolean {
  return rank >= 0 && waitingReport === null && finished === null;
}

/** Returns whether a generation is training, which includes its last step while it drains. */
export function isTraining({ phase }: Pick<MembershipState, 'phase'>): boolean {
  return phase === 'running' || phase === 'draining';
}

/** Tells whether the generation that is being prepared has one of these purposes. */
export function isPreparing(
  { phase, prepared }: MembershipState,
  ...purposes: ControlBodies['prepare']['purpose'][]
): boolean {
  return phase === 'preparing' && prepared !== null && purposes.includes(prepared.purpose);
}

/** Tells whether a leaver is waiting: it was asked to leave, and has a rank in the current or the last generation. */
export function hasLeaver({ members }: MembershipState): boolean {
  return members.some(({ isLeaving, rank }) => isLeaving && rank >= 0);
}

/** Tells whether a worker is about to be killed, because it leaves or the run stops. All other work then gives way. */
export function isUrgent(state: MembershipState): boolean {
  return state.stopping || hasLeaver(state);
}

/** Returns the training plan that the generation's ranks agreed on, or null before the first rank is ready. */
export function agreedPlan({ members }: MembershipState): ControlBodies['ready'] | null {
  const ranks = members.filter(({ rank, ready }) => rank >= 0 && ready !== null);
  return ranks.sort((a, b) => a.rank - b.rank)[0]?.ready ?? null;
}

/** Whether a generation began to train between two states. */
export function hasCommitted(before: MembershipState, after: MembershipState): boolean {
  return before.phase === 'preparing' && isTraining(after);
}

/** Counts the workers that would remain without this one, leaving out those that are leaving or have finished. */
export function countRemaining({ members }: MembershipState, id: string): number {
  return members.filter((other) => other.id !== id && !other.isLeaving && other.finished === null).length;
}

export function send<K extends CoordinatorKind>(to: string, message: K, body: ControlBodies[K]): Effect {
  return { kind: 'send', to, message, body } as Send;
}

export function log(event: string, fields: Readonly<Record<string, unknown>>): Effect {
  return { kind: 'log', event, fields };
}

/** Chains two decisions and concatenates their effects. The second is skipped if the first ends the run. */
export function andThen(first: Decision, next: (state: MembershipState) => Decision): Decision {
  if (first.state.phase === 'ended') return first;
  const second = next(first.state);
  return { state: second.state, effects: [...first.effects, ...second.effects] };
}

/** The first worker's hardware and numerical settings, which all others must match in deterministic mode. */
export interface Arithmetic {
  readonly host: string;
  /** Each line has the form `name: value`. */
  readonly lines: readonly string[];
}
