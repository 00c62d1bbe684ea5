// Collective ops send their messages (frames) over a transport, which has three kinds of connections:
// - The ring links each rank to the next one, its successor.
// - Direct links reach the further peers that some all-reduce algorithms need, and on demand any other rank.
// - In the security mode `encrypted`, liveness links detect a peer whose frames do not arrive.
// A rank that fails sends an ABORT frame around the ring, so that all ranks fail at once instead of timing out.
import { messageOf } from '@circlet/common';
import { within } from '@circlet/common/internal/waiting';
import { FRAME, type FrameHeader } from '@circlet/protocol';
import { isPublicKey } from '@circlet/security';
import type { Frame, Transport } from '../edge.ts';
import { CollectiveArgumentError, ConnectError, FramesLostError, GroupAbortedError } from '../errors.ts';
import { type DirectLinks, directLinks } from './direct-links.ts';
import type { GroupGuard } from './lane-guard.ts';
import { type BoundLanes, KEY_INDEX, LIVENESS_INDEX } from './lane-sockets.ts';
import { type Liveness, watchLiveness } from './liveness.ts';
import { PendingSends } from './pending-sends.ts';
import type { Dial } from './push-lane.ts';
import { ABORT_GRACE_MS, RingLinks } from './ring-links.ts';

export interface ZeromqTransportOptions {
  /** The run's ID, which all ranks must share. */
  readonly job: string;
  /** The number of the process group, which increases whenever workers join or leave. */
  readonly generation: number;
  readonly rank: number;
  /** The `endpoints` from every rank's `bindLanes`, in rank order. Each lists addresses and the rank's public key. */
  readonly endpoints: readonly (readonly string[])[];
  /** The ranks to connect to besides the ring's neighbors, by default none. Each must list this rank too. */
  readonly peers?: readonly number[];
  /** The neighbors must accept this rank's connections within this time (default 30 s), and open theirs within 1.5 times that. */
  readonly connectTimeoutMs?: number;
}

const CONNECT_TIMEOUT_MS = 30_000;

export interface ZeromqTransport extends Transport {
  /** The number of parallel connections that all ranks offer for the bulk lane, which carries gradient buckets. */
  readonly maxStreams: number;
  /** Sets how many of them are used. All ranks must call it at the same point in their sequence of messages. */
  useStreams(count: number): void;
}

/**
 * Connects this rank to its group. The transport takes over the receiving sockets in `bound`.
 *
 * @throws ConnectError if a neighbor does not connect in time or belongs to another job or generation, or
 * CollectiveArgumentError if the ranks were bound with different security modes
 */
export async function zeromqTransport(bound: BoundLanes, options: ZeromqTransportOptions): Promise<ZeromqTransport> {
  const { rank, endpoints, connectTimeoutMs = CONNECT_TIMEOUT_MS } = options;
  const links = new GroupLinks(bound, options);
  const { ring, direct } = links;
  const transport: ZeromqTransport = {
    rank,
    size: endpoints.length,
    copiesPayloads: bound.guard.mode === 'encrypted',
    lanes: ring.lanes,
    direct: (lane, peer) => direct.edge(lane, peer),
    maxStreams: ring.maxStreams,
    useStreams: (count) => ring.lanes.bulk.useStreams(count),
    signal: links.failure.signal,
    onPeerLost: (listener) => (links.onPeerLost = listener),
    sendNote: (note) => ring.sendNote(note),
    onNote: (listener) => (ring.onNote = listener),
    post: (peer, header, payload) => direct.post(peer, header, payload),
    onPost: (listener) => (links.onPost = listener),
    hangUp: (peer) => direct.hangUp(peer),
    fail: (error) => links.fail(error),
    [Symbol.asyncDispose]() {
      links.close();
      bound[Symbol.dispose]();
      return Promise.resolve();
    },
  };
  try {
    if (transport.size > 1) await links.connect(connectTimeoutMs);
  } catch (error) {
    await transport[Symbol.asyncDispose]();
    throw error;
  }
  return transport;
}

/** Owns a rank's three kinds of connections, which fail together and close together. */
class GroupLinks {
  readonly ring: RingLinks;
  readonly direct: DirectLinks;
  readonly #liveness: Liveness | null;
  readonly #options: ZeromqTransportOptions;
  readonly #sends = new PendingSends();
  readonly #graceTimers: NodeJS.Timeout[] = [];
  /** The addresses that have not accepted this rank's connection yet, with their ranks. */
  readonly #unreached = new Map<string, number>();
  readonly failure = new AbortController();
  onPeerLost: (peer: number) => void = () => undefined;
  onPost: (frame: Frame) => void = () => undefined;
  #isClosed = false;

  constructor(bound: BoundLanes, options: ZeromqTransportOptions) {
    this.#options = options;
    const { rank, endpoints, generation, job, peers = [], connectTimeoutMs = CONNECT_TIMEOUT_MS } = options;
    const keys = endpoints.map((rankEndpoints) => rankEndpoints[KEY_INDEX] ?? '');
    const groupGuard = admitMembers(bound, { job, generation, rank, keys });
    const hello = this.#controlHeader(FRAME.HELLO, rank, job);
    const dial: Dial = async (peer, address, connect) => {
      this.#unreached.set(address, peer);
      try {
        await connect(address);
      } catch (cause) {
        throw new ConnectError(rank, peer, messageOf(cause));
      }
      this.#unreached.delete(address);
    };
    const shared = {
      rank,
      size: endpoints.length,
      job,
      generation,
      endpoints,
      sends: this.#sends,
      groupGuard,
      hello,
      dial,
    };

    this.ring = new RingLinks(bound, {
      ...shared,
      onSent: (peer, endpointIndex) => this.#liveness?.sent(peer, endpointIndex),
      onDecrypted: (peer, endpointIndex) => this.#liveness?.received(peer, endpointIndex),
      onDisconnect: (peer, graceMs) => this.#reportLostAfter(peer, graceMs),
      onFailed: (error) => this.fail(error),
    });

    // These peers get the successor's longer grace period, because an ABORT may have to travel around the whole ring.
    const onDisconnect = (peer: number): void => this.#reportLostAfter(peer, ABORT_GRACE_MS.successor);
    const linked = [...new Set([this.ring.successor, this.ring.predecessor, ...peers])].filter((peer) => peer !== rank);
    this.#liveness =
      bound.liveness &&
      watchLiveness({
        rank,
        pull: bound.liveness,
        peers: linked.map((peer) => ({
          rank: peer,
          address: endpoints[peer]?.[LIVENESS_INDEX] ?? '',
          keys: bound.guard.curve?.pushOptions(keys[peer] ?? '') ?? {},
        })),
        dial,
        peerTimeoutMs: bound.peerTimeoutMs,
        onDisconnect,
        // The peer reports that it has sent frames, but they have not arrived.
        onWithheld: (peer) => this.fail(new FramesLostError(peer)),
      });

    const onFailed = (error: Error): void => {
      if (!this.#isClosed) this.fail(error);
    };
    this.direct = directLinks(bound, {
      ...shared,
      peers,
      connectTimeoutMs,
      liveness: this.#liveness,
      onDisconnect,
      onFailed,
      onPost: (frame) => this.onPost(frame),
    });
  }

  /**
   * Waits for all connections. Only the connecting end of a link knows which address is blocked, so a rank that has
   * reached all its peers waits half as long again, and lets that end fail first.
   */
  async connect(timeoutMs: number): Promise<void> {
    const { ring, direct } = this;
    const { rank } = this.#options;
    const connected = Promise.all([ring.connect(), direct.connected, this.#liveness?.connected]).then(() => true);
    if (await within(connected, timeoutMs, false)) return;
    const [unreached] = this.#unreached;
    if (unreached !== undefined) {
      const [address, peer] = unreached;
      throw new ConnectError(rank, peer, `it accepted no connection at ${address} within ${timeoutMs} ms`);
    }
    if (await within(connected, timeoutMs / 2, false)) return;
    const absent = ring.isConnected ? (direct.missing()[0] ?? ring.predecessor) : ring.predecessor;
    throw new ConnectError(rank, absent, `it did not appear within ${timeoutMs} ms`);
  }

  /** Rejects all sends and receives, and tells the successor. A forwarded ABORT keeps its origin and reason. */
  fail(error: Error): void {
    if (this.failure.signal.aborted) return;
    this.failure.abort(error);
    this.#graceTimers.forEach(clearTimeout);
    this.ring.fail(error);
    this.direct.fail(error);
    this.#sends.fail(error);
    const abort = error instanceof GroupAbortedError ? error : { origin: this.#options.rank, reason: error.message };
    this.ring.sendAbort(this.#controlHeader(FRAME.ABORT, abort.origin, abort.reason));
  }

  close(): void {
    this.#isClosed = true;
    this.#graceTimers.forEach(clearTimeout);
    this.ring.close();
    this.direct[Symbol.dispose]();
    this.#liveness?.[Symbol.dispose]();
  }

  /** Reports a disconnected peer as lost, unless an ABORT explains the disconnect within the grace period. */
  #reportLostAfter(peer: number, graceMs: number): void {
    // Peers disconnect after the group has ended too, and nothing would clear those timers.
    if (this.#isClosed || this.failure.signal.aborted) return;
    this.#graceTimers.push(setTimeout(() => this.onPeerLost(peer), graceMs));
  }

  /** `name` carries the job's ID in a HELLO, which opens each connection, and the reason in an ABORT. */
  #controlHeader(kind: number, rank: number, name: string): FrameHeader {
    const { generation, endpoints } = this.#options;
    return { kind, generation, rank, sequence: 0, operation: 0, step: 0, offset: 0, total: endpoints.length, name };
  }
}

/** Lets the group's ranks connect, and returns what signs or encrypts their frames. @throws CollectiveArgumentError */
function admitMembers({ guard }: BoundLanes, identity: Parameters<BoundLanes['guard']['admit']>[0]): GroupGuard {
  const groupGuard = guard.admit(identity);
  if (groupGuard !== null) return groupGuard;
  const other = identity.keys.findIndex((key) => !isPublicKey(key));
  throw new CollectiveArgumentError(
    `rank ${identity.rank} was bound with security ${guard.mode}, rank ${other} without a key; give all ranks the same`,
  );
}
