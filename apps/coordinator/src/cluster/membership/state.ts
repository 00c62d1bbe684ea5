import type { ControlBodies, ControlKind } from '@circlet/protocol';
import type { FailureRecord } from './quarantine.ts';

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

/**
 * A generation waits for workers (forming), connects them (preparing), trains (running), and may finish its current
 * step to let workers join or leave (draining).
 *
 *     forming ──▶ preparing ──▶ running ──▶ draining
 *        ▲            │            │            │        a member is lost: the generation is abandoned
 *        └────────────┴────────────┴────────────┘        drained: its members go on in the next one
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
  readonly stopping: boolean;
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
  /** The attempts to give a sharded head its workers back. It is absent until the first, and after a lasting success. */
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

export interface Growth {
  /** The number of attempts in a row that have failed, or whose workers were soon lost again. */
  readonly setbacks: number;
  /** What has become of the newest checkpoint since the generation was drained. */
  readonly checkpoint?: { readonly step: number; readonly isSaved: boolean } | undefined;
  /** After a growth: until when a lost worker is not waited for, and the number of workers before. */
  readonly trial?: { readonly untilMs: number; readonly numWorkers: number } | undefined;
}

export interface Failure {
  readonly code: string;
  readonly message: string;
  /** The worker process that failed, if the failure is that of one worker. `how` completes the sentence "rank 1 …". */
  readonly worker?: { readonly host: string; readonly pid: number; readonly how: string };
}

/** The command that resumes a run on the same hosts, without its `--resume`. */
export interface ResumeCommand {
  readonly line: string;
  /** Whether the user named the run's folder, so that it continues there. */
  readonly isInPlace: boolean;
  /** The `--plugin` flags. */
  readonly plugins?: readonly string[];
  /** How the user must start it, as in `on every node, under Slurm`. */
  readonly how?: string;
}

export interface Restart {
  readonly slot: number;
  readonly atMs: number;
  /** Whether the process has been started and has not joined yet. */
  readonly isStarted: boolean;
  readonly reason: string;
}

export interface MembershipSettings {
  /** The number of workers that the first generation waits for. */
  readonly numWorkers: number;
  /** The host of each further worker that belongs to the job, but was absent when it restarted. */
  readonly absentWorkers?: readonly string[];
  /** The minimum size of later generations. */
  readonly minWorkers: number;
  /** Workers beyond these wait as spares. */
  readonly maxWorkers: number;
  /** A generation trains for at least this long before it is drained to admit new workers. */
  readonly dwellMs: number;
  /** How long the run waits with fewer than `minWorkers` before it ends. */
  readonly waitMs: number;
  /** This many failures within ten minutes quarantine a host or slot for five. The default is 3, and 0 turns it off. */
  readonly maxFailures?: number;
  /**
   * Whether the classifier's weights are sharded, so that each rank has rows that no other has. Workers then keep their
   * ranks, and all restore the last checkpoint when one is lost. The world size changes only by re-sharding: it falls
   * when no replacement has come within `waitMs`, and rises again when workers return.
   */
  readonly hasShardedHead: boolean;
  /** Whether the workers shard the head if its classes make it large. */
  readonly isHeadOpen?: boolean;
  /** The fewest workers that a sharded head is re-sharded over. Absent: it is never re-sharded. */
  readonly minReshardWorkers?: number;
  /** The number of workers that a sharded head began with, and grows back to. */
  readonly maxReshardWorkers?: number;
  /** Whether the coordinator started the workers that have slots, and restarts them. */
  readonly restartsWorkers: boolean;
  readonly circletVersion: string;
  /** The hash of the code that every worker must run. Absent: any. */
  readonly codeHash?: string;
  /** Whether the run may resume from a checkpoint whose hash of the images differs. */
  readonly allowsChangedImages?: boolean;
  /** The command that a failure's message advises. Absent: the message names only the flags. */
  readonly resumeCommand?: ResumeCommand;
  /** The id of the job, which is the path of its run folder. */
  readonly job: string;
  readonly recipe: string;
  /** The recipe for each value of `precision: auto`. Absent if the workers do not decide it. */
  readonly autoRecipes?: Readonly<Record<'bf16' | 'fp32', string>>;
  /** The kind of device that every worker must use. Absent: either. */
  readonly device?: 'cpu' | 'gpu';
  readonly runDirectory: string;
  /** The `s3://` URL that the run folder is mirrored to. */
  readonly runUrl?: string;
  /** How long a worker tries to reconnect to a lost coordinator. */
  readonly coordinatorWaitMs: number;
  /** The value of `--port-range`. */
  readonly portRange?: string | undefined;
  /** A space and the sentence that names the `doctor` commands for this run's network. It is empty on one host. */
  readonly networkTest?: string;
  /** The checkpoint folder to resume from, or empty. */
  readonly resumePath: string;
  /** The number of micro-batches in a global batch. */
  readonly numShards: number;
  /** The micro-batch count and activation checkpointing in use, then leaner ones to try until the first step. */
  readonly memoryPlans?: ControlBodies['welcome']['memoryPlans'];
  /** This is present while the run may still turn XLA off. */
  readonly xlaRetry?: XlaRetry | undefined;
  /** Whether the run has turned XLA off, because it failed. */
  readonly withoutXla?: boolean;
  /** The last failure of XLA, in this run or in the one that it resumes. */
  readonly xlaFailure?: XlaFailure | undefined;
  /** Whether workers send a trace of every step. */
  readonly trace: boolean;
  /** The values of --heartbeat-timeout and --hang-timeout. When they are absent, the defaults apply. */
  readonly heartbeatTimeoutMs?: number;
  readonly hangTimeoutMs?: number;
  /** The time between ZeroMQ's heartbeats on each connection. When it is absent, that of a small run applies. */
  readonly pingIntervalMs?: number;
  /** A training member that sends nothing for this long is lost. */
  readonly silenceMs: number;
  /** The same limit while a worker opens its data, compiles or evaluates, which blocks its event loop. */
  readonly buildingSilenceMs: number;
}

interface XlaRetry {
  /** All of the run's memory plans, from which it chooses again. */
  readonly memoryPlans: NonNullable<MembershipSettings['memoryPlans']>;
  /** Whether rank 0 has reported a step. */
  readonly hasStepped: boolean;
}

/** run.json stores this under `xlaFailure`. */
export interface XlaFailure {
  /** The GPU model, driver and libraries. It is empty if the worker crashed before it could name them. */
  readonly platform: string;
  readonly error: string;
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

/** How a worker died or became unreachable. It is unrelated to the training loss. */
export interface Loss {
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
  /** Stopped on request with nothing to save: before the first step, or after weights were lost with a worker. */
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

/** Returns whether a message is a join or comes from a member. No other may reach the ledger or the user. */
export function isFromMemberOrJoin({ members }: MembershipState, from: string, kind: ControlKind): boolean {
  return kind === 'join' || members.some(({ id }) => id === from);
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

/** Every worker sends a heartbeat each second, so searching the list for each would take quadratic time. */
const indexCache = new WeakMap<readonly MemberState[], ReadonlyMap<string, number>>();

/** Returns each member's index by its id. */
function indexByIdOf(members: readonly MemberState[]): ReadonlyMap<string, number> {
  const indexById = indexCache.get(members) ?? new Map(members.map(({ id }, at) => [id, at]));
  indexCache.set(members, indexById);
  return indexById;
}

export function memberOf({ members }: MembershipState, id: string): MemberState | undefined {
  return members[indexByIdOf(members).get(id) ?? -1];
}

/** Replaces the member with this id, whose rank must stay the same. The new list reuses the cached index. */
export function withMember(state: MembershipState, member: MemberState): MembershipState {
  const indexById = indexByIdOf(state.members);
  const at = indexById.get(member.id);
  if (at === undefined) return state;
  const members = state.members.with(at, member);
  indexCache.set(members, indexById);
  return { ...state, members };
}

/** Returns the members of `before` that are missing from `after`. */
export function removedMembers(before: MembershipState, after: MembershipState): MemberState[] {
  if (before.members === after.members) return [];
  const indexById = indexByIdOf(after.members);
  // `withMember` passes the same cached map on to its new list, so an identical map means identical ids.
  const hasSameIds = indexById === indexByIdOf(before.members);
  return hasSameIds ? [] : before.members.filter(({ id }) => !indexById.has(id));
}

/** A worker's place in a generation. */
interface RankPlace {
  readonly id: string;
  readonly rank: number;
  readonly host: string;
}

/** The cache key is the index from `indexByIdOf`, because every heartbeat replaces the list but keeps its index. */
const ranksCache = new WeakMap<object, readonly RankPlace[]>();

/** Lists the members that have a rank. It returns the same array for as long as only `withMember` changes them. */
export function ranksOf({ members }: MembershipState): readonly RankPlace[] {
  const indexById = indexByIdOf(members);
  const ranks =
    ranksCache.get(indexById) ??
    members.filter(({ rank }) => rank >= 0).map(({ id, rank, join: { host } }) => ({ id, rank, host }));
  ranksCache.set(indexById, ranks);
  return ranks;
}

export function withoutMember(state: MembershipState, id: string): MembershipState {
  return { ...state, members: state.members.filter((member) => member.id !== id) };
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
