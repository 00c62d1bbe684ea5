import { isInstance } from '@circlet/common/internal/realms';
import type { Algorithm } from './all-reduce/algorithm.ts';
import { beginActivity, type CollectiveActivity, trackWait, type Wait, type WaitKind } from './activity.ts';
import type { Edge, Frame, Transport } from './edge.ts';
import { GroupAbortedError, PeerLostError, PeerSilentError } from './errors.ts';
import type { RingContext } from './frames.ts';
import type { CollectiveOptions } from './group.ts';
import { wrap } from './segments.ts';
import { StallWatch } from './stall-watch.ts';
import { type OpenWait, WaitClock } from './wait-clock.ts';

/** The size and timing of a finished collective op, for metrics. */
export interface CollectiveReport {
  readonly name: string;
  /** The op's stream. `bulk` carries gradient buckets, and `urgent` small ops that must not wait for them. */
  readonly lane: 'bulk' | 'urgent';
  readonly algorithm: CollectiveAlgorithm;
  /** The size of the caller's buffer. */
  readonly bytes: number;
  /**
   * The bytes that this rank must send with any algorithm: 2(N − 1)/N of an all-reduce's buffer, (N − 1)/N of an
   * all-gather's or a reduce-scatter's, and all of a broadcast's. Dividing by the time gives the bus bandwidth of
   * NCCL's tests, which can be compared with the link's.
   */
  readonly busBytes: number;
  /**
   * The time at which the op started, on the clock of `performance.now()`. If it overlapped the op before it on its
   * lane, this is the end of that op, so that the durations add up to the lane's busy time.
   */
  readonly beginMs: number;
  readonly endMs: number;
}

export type CollectiveAlgorithm =
  Algorithm | 'shared-memory' | 'tree' | 'all-gather' | 'reduce-scatter' | 'broadcast' | 'send' | 'barrier';

export interface SchedulerOptions {
  /** The number of the process group, which increases whenever workers join or leave. */
  readonly generation: number;
  /** A neighbor may send nothing for this long during a collective op. Undefined means no limit. */
  readonly silenceMs: number | undefined;
  /** An op counts as stalled when it has made no progress for this long. Null turns the warning of deadlocks off. */
  readonly deadlockWarningMs: number | null;
  readonly onCollective: ((report: CollectiveReport) => void) | undefined;
  readonly onWait: ((wait: Wait) => void) | undefined;
  readonly onBegin: ((activity: Readonly<CollectiveActivity>) => void) | undefined;
}

/** A collective op that is queued on a lane. */
export interface QueuedOp {
  /** The group's method that was called. */
  readonly method: string;
  readonly options: CollectiveOptions;
  /** The lane to use if the options name none. It defaults to `bulk`. */
  readonly defaultLane?: 'urgent';
  /** The code of the op's kind, which the header of each message between ranks carries. */
  readonly operation: number;
  /** The number of elements in the whole buffer, over all ranks, and the size of each on the wire. */
  readonly total: number;
  readonly bytesPerElement: number;
  /** The size of the caller's buffer, for the report. */
  readonly bytes: number;
  readonly algorithm: CollectiveAlgorithm;
  /** The fraction of the buffer's wire bytes that each rank must send. */
  readonly busFraction: number;
  /** The maximum size of a frame's payload. */
  readonly chunkBytes: number;
  /**
   * The op's work, in order. Consecutive ops of several stages form a pipeline. Their first stages run in turn, and so
   * do their last ones, while any number of ops may be in the stages between. Different stages must therefore share no
   * connection. An op of one stage runs alone.
   */
  readonly stages: readonly ((context: RingContext) => Promise<void>)[];
}

type LaneName = CollectiveReport['lane'];

interface Lane {
  /** The number of the next collective op. */
  sequence: number;
  /** Resolves when all queued ops have ended. */
  tail: Promise<unknown>;
  /** Each resolves when that stage of the last queued op has ended. */
  stagesEnded: readonly Promise<unknown>[];
  /** The running ops, oldest first. */
  readonly running: Set<CollectiveActivity>;
  /** The time at which the latest op ended. */
  endMs: number;
}

/** An error names this op if a peer is lost while none is running. */
const IDLE = { name: 'nothing', phase: 'idle' };

/**
 * Runs a rank's collective ops in order on each lane. A lane is an ordered stream, like a CUDA stream. The
 * first failure rejects all pending and later ops, because a half-finished op leaves the neighbors waiting.
 */
export class Scheduler {
  readonly #transport: Transport;
  readonly #options: SchedulerOptions;
  readonly #stalls: StallWatch;
  readonly #lanes: Record<LaneName, Lane> = { bulk: newLane(), urgent: newLane() };
  readonly #waits: Record<WaitKind, WaitClock> = {
    receive: new WaitClock(),
    send: new WaitClock(),
    everybody: new WaitClock(),
  };

  constructor(transport: Transport, options: SchedulerOptions) {
    this.#transport = transport;
    this.#options = options;
    this.#stalls = new StallWatch(transport, options.deadlockWarningMs);
    transport.onPeerLost((peer) => {
      const busy = Object.values(this.#lanes).flatMap(({ running }) => [...running])[0] ?? IDLE;
      this.fail(new PeerLostError(peer, { rank: transport.rank, name: busy.name, phase: busy.phase }));
    });
  }

  fail(error: Error): void {
    this.#transport.fail(error);
  }

  /**
   * Queues an op on its lane. If it and the previous op have the same number of stages, and more than one, they are
   * pipelined. Otherwise it waits for that whole op.
   */
  async run(op: QueuedOp): Promise<void> {
    const laneName = op.options.lane ?? op.defaultLane ?? 'bulk';
    const lane = this.#lanes[laneName];
    const sequence = lane.sequence++;
    const { tail: previousOpEnded, stagesEnded: previousStagesEnded } = lane;
    const isPipelined = op.stages.length > 1 && op.stages.length === previousStagesEnded.length;
    const stageResolvers: (() => void)[] = [];
    lane.stagesEnded = op.stages.map(() => new Promise<void>((resolve) => stageResolvers.push(resolve)));
    const runStages = async (context: RingContext): Promise<void> => {
      for (const [index, stage] of op.stages.entries()) {
        if (isPipelined && index === op.stages.length - 1) {
          await previousStagesEnded[index];
          context.signal.throwIfAborted();
        }
        await stage(context);
        stageResolvers[index]?.();
      }
    };
    const mayStart = isPipelined ? (previousStagesEnded[0] as Promise<unknown>) : previousOpEnded;
    const ended = mayStart.then(() => this.#execute(op, laneName, sequence, runStages));
    // Stages that failed or never ran are marked as ended too, so that the next op does not wait forever.
    lane.tail = ended.catch(() => undefined).then(() => stageResolvers.forEach((resolve) => resolve()));
    await ended;
  }

  /** Runs an op and reports its timing. Its `activity` records where it is and whom it waits for. */
  async #execute(
    op: QueuedOp,
    laneName: LaneName,
    sequence: number,
    body: (context: RingContext) => Promise<void>,
  ): Promise<void> {
    const { total, bytesPerElement, bytes, algorithm, busFraction } = op;
    const { name, signal } = op.options;
    const { rank, size } = this.#transport;
    const lane = this.#lanes[laneName];
    this.#transport.signal.throwIfAborted();
    const beginMs = performance.now();
    const activity = beginActivity({ name, lane: laneName, generation: this.#options.generation, sequence }, beginMs);
    lane.running.add(activity);
    this.#options.onBegin?.(activity);
    const stopWatching = this.#stalls.watch(activity, op.method);
    const abort = (): void => this.fail(new GroupAbortedError(rank, reasonOf(signal?.reason)));
    signal?.addEventListener('abort', abort, { once: true });
    try {
      if (signal?.aborted === true) {
        // The other ranks would wait forever if this one skipped the op, so the whole group fails.
        throw new GroupAbortedError(rank, reasonOf(signal.reason));
      }
      if (size > 1) await body(this.#contextOf(op, laneName, sequence, activity));
    } catch (error) {
      activity.hasFailed = true;
      this.fail(isInstance(error, Error) ? error : new Error(String(error)));
      // This is the group's first failure, which may have caused `error`.
      throw this.#transport.signal.reason;
    } finally {
      signal?.removeEventListener('abort', abort);
      stopWatching();
      lane.running.delete(activity);
      activity.endMs = performance.now();
    }
    const busBytes = total * bytesPerElement * busFraction;
    const { endMs } = activity;
    const times = { beginMs: Math.max(beginMs, lane.endMs), endMs };
    lane.endMs = endMs;
    this.#options.onCollective?.({ name, lane: laneName, algorithm, bytes, busBytes, ...times });
  }

  /** Returns what an op's stages work with. `edge` receives from the ring's previous rank and sends to the next. */
  #contextOf(op: QueuedOp, laneName: LaneName, sequence: number, activity: CollectiveActivity): RingContext {
    const { operation, total, bytesPerElement, chunkBytes } = op;
    const { name } = op.options;
    const { rank, size } = this.#transport;
    return {
      edge: this.#monitored(this.#transport.lanes[laneName], wrap(rank - 1, size), wrap(rank + 1, size), activity),
      direct: (peer) => this.#monitored(this.#transport.direct(laneName, peer), peer, peer, activity),
      rank,
      self: rank, // A sub-ring renumbers `rank`, while `self` stays the global rank.
      size,
      generation: this.#options.generation,
      sequence,
      operation,
      name,
      total,
      chunkLength: Math.max(1, Math.floor(chunkBytes / bytesPerElement)),
      copiesPayloads: this.#transport.copiesPayloads,
      setPhase: (phase) => (activity.phase = phase),
      setPosition(step, chunk) {
        activity.step = step;
        activity.chunk = chunk;
      },
      signal: this.#transport.signal,
      // This times a wait for all ranks of the host during an op in shared memory.
      trackLocalWait: async (run) => {
        const waitedMs = await trackWait(activity, 'everybody', null, run);
        this.#reportWait(activity, 'everybody', null, { beginMs: performance.now() - waitedMs });
      },
    };
  }

  /** Reports a wait that ends now, without the time that other waits of its kind account for. */
  #reportWait({ name, lane }: CollectiveActivity, kind: WaitKind, peer: number | null, wait: OpenWait): void {
    const endMs = performance.now();
    // The wait must end even if nobody listens, and an optional call would skip its arguments.
    const ownMs = this.#waits[kind].end(wait, endMs);
    this.#options.onWait?.({ name, lane, kind, peer, beginMs: endMs - ownMs, endMs });
  }

  /**
   * Wraps a connection so that its waits are recorded and its receives time out.
   *
   * A rank that stops sending stalls all N ranks of the ring. The next rank stalls at the earliest step of the
   * algorithm, and must time out first so that the error names the right rank. The timeout therefore grows by 1/(2N) of
   * `silenceMs` with each step, to less than twice `silenceMs`.
   */
  #monitored(edge: Edge, from: number, to: number, activity: CollectiveActivity): Edge {
    const { silenceMs } = this.#options;
    const { rank, size } = this.#transport;
    const receive = async (sequence?: number): Promise<Frame> => {
      if (silenceMs === undefined) return edge.receive(sequence);
      const timeoutMs = silenceMs * (1 + activity.step / (2 * size));
      const { name, phase } = activity;
      const onTimeout = (): void => this.fail(new PeerSilentError(from, timeoutMs, { rank, name, phase }));
      const timer = setTimeout(onTimeout, timeoutMs);
      try {
        return await edge.receive(sequence);
      } finally {
        clearTimeout(timer);
      }
    };
    const recordWait = async <T>(kind: WaitKind, peer: number, begin: () => Promise<T>): Promise<T> => {
      const wait = this.#waits[kind].begin(performance.now());
      try {
        return await trackWait(activity, kind, peer, begin);
      } finally {
        this.#reportWait(activity, kind, peer, wait);
      }
    };
    return {
      send: (header, payload) => recordWait('send', to, () => edge.send(header, payload)),
      receive: (sequence) => recordWait('receive', from, () => receive(sequence)),
    };
  }
}

function newLane(): Lane {
  return { sequence: 0, tail: Promise.resolve(), stagesEnded: [], running: new Set(), endMs: 0 };
}

function reasonOf(reason: unknown): string {
  return isInstance(reason, Error) ? reason.message : 'aborted by its signal';
}
