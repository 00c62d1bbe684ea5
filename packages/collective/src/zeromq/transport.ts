import { messageOf } from '@circlet/common';
import { FRAME, type FrameHeader } from '@circlet/protocol';
import type { Edge, Transport } from '../edge.ts';
import { isPublicKey } from '@circlet/security';
import { CollectiveArgumentError, ConnectError, FramesLostError, GroupAbortedError } from '../errors.ts';
import { Inbox } from '../inbox.ts';
import { wrap } from '../segments.ts';
import { directLinks } from './direct-links.ts';
import type { GroupGuard } from './lane-guard.ts';
import { type BoundLanes, KEY_INDEX, type LaneSocket, LIVENESS_INDEX, STREAMS_FROM } from './lane-sockets.ts';
import { watchLiveness } from './liveness.ts';
import { PendingSends } from './pending-sends.ts';
import { readLane } from './pull-lane.ts';
import { type PushLane, pushLane } from './push-lane.ts';

export interface ZeromqTransportOptions {
  /** The run's ID, which all ranks must share. */
  readonly job: string;
  /** The number of the process group, which increases whenever workers join or leave. */
  readonly generation: number;
  readonly rank: number;
  /** The `endpoints` from every rank's `bindLanes`, in rank order. */
  readonly endpoints: readonly (readonly string[])[];
  /** The ranks to connect to besides the ring's neighbors, by default none. Each must list this rank too. */
  readonly peers?: readonly number[];
  /** The neighbors must connect within this time. The default is 30 s. */
  readonly connectTimeoutMs?: number;
}

/** A closing socket keeps trying this long to send the ABORT message, which tells the next rank of a failure. */
const ABORT_LINGER_MS = 500;

const EMPTY = new Uint8Array(0);

/** One connection of the ring, which receives from the predecessor and sends to the successor. */
interface RingConnection {
  readonly socket: LaneSocket;
  readonly push: PushLane;
  readonly inbox: Inbox;
  /** The connection's index in a rank's endpoints. */
  readonly endpointIndex: number;
}

/**
 * A neighbor that disconnects has either died or closed its group because another rank died. Only an ABORT message
 * distinguishes the two, so a rank waits this long for one. The predecessor sent its ABORT earlier, on another lane, so
 * it arrives at once. After the successor disconnects, the ABORT travels around the ring from the rank after the dead
 * one, which notices within one heartbeat.
 */
const ABORT_GRACE_MS = { predecessor: 250, successor: 2_000 };

export interface ZeromqTransport extends Transport {
  /** The number of parallel connections that all ranks offer for the bulk lane, which carries gradient buckets. */
  readonly maxStreams: number;
  /** Sets how many of them are used. All ranks must call it at the same point in their sequence of messages. */
  useStreams(count: number): void;
}

/**
 * Connects the ranks in a ring of ZeroMQ sockets, over which collective ops send messages (frames). For each lane, an
 * ordered stream of such ops, it connects a PUSH socket to the next rank and waits for the previous rank's HELLO. The
 * `bulk` lane carries gradients, and `urgent` the ops of the forward pass. The transport takes over the bound sockets.
 *
 * `direct` links reach peers that are not neighbors, and `liveness` detects a peer whose encrypted frames do not
 * arrive.
 *
 * @throws ConnectError if a neighbor does not connect in time or belongs to another job or generation, or
 * CollectiveArgumentError if the ranks were bound with different security modes
 */
export async function zeromqTransport(bound: BoundLanes, options: ZeromqTransportOptions): Promise<ZeromqTransport> {
  const { rank, endpoints, generation, job, peers = [], connectTimeoutMs = 30_000 } = options;
  const size = endpoints.length;
  const successor = wrap(rank + 1, size);
  const predecessor = wrap(rank - 1, size);
  // Each rank offers one bulk connection, and one more for each of its endpoints from STREAMS_FROM on.
  const maxStreams = Math.min(...endpoints.map(({ length }) => 1 + Math.max(0, length - STREAMS_FROM)));
  const keys = endpoints.map((rankEndpoints) => rankEndpoints[KEY_INDEX] ?? '');
  const groupGuard = admitMembers(bound, { job, generation, rank, keys });
  const connectionAt = (socket: LaneSocket, endpointIndex: number, lingerMs = 0): RingConnection => {
    const push = pushLane({
      lingerMs,
      peerTimeoutMs: bound.peerTimeoutMs,
      keys: bound.guard.pushOptions(keys[successor] ?? ''),
      protect: groupGuard.sender(successor, endpointIndex),
      onQueued: () => liveness?.sent(successor, endpointIndex),
      // An idle connection repeats its HELLO once, so that the receiver notices if the last frame was lost.
      probe: bound.guard.mode === 'authenticated' ? controlHeader(FRAME.HELLO, rank, job) : undefined,
    });
    return { socket, push, inbox: new Inbox(), endpointIndex };
  };
  const sends = new PendingSends();
  const bulk = connectionAt(bound.sockets.bulk, 0);
  const urgent = connectionAt(bound.sockets.urgent, 1, ABORT_LINGER_MS);
  /** The bulk lane's additional parallel connections. */
  const streams = bound.streams
    .slice(0, maxStreams - 1)
    .map((socket, index) => connectionAt(socket, STREAMS_FROM + index));
  const connections = [bulk, urgent, ...streams];
  const failure = new AbortController();
  let isClosed = false;
  let onLost: (peer: number) => void = () => undefined;

  const fail = (error: Error): void => {
    if (failure.signal.aborted) return;
    failure.abort(error);
    graceTimers.forEach(clearTimeout);
    connections.forEach(({ inbox }) => inbox.fail(error));
    direct.fail(error);
    sends.fail(error);
    // Each rank forwards the ABORT to its successor, so all ranks fail at once instead of timing out.
    const isRelayed = error instanceof GroupAbortedError;
    const header = controlHeader(
      FRAME.ABORT,
      isRelayed ? error.origin : rank,
      isRelayed ? error.reason : error.message,
    );
    urgent.push.send(header, EMPTY).catch(() => undefined);
  };
  const reportLost = (peer: number): void => {
    if (!isClosed && !failure.signal.aborted) onLost(peer);
  };
  const graceTimers: NodeJS.Timeout[] = [];
  const reportLostAfter = (peer: number, graceMs: number): void => {
    graceTimers.push(setTimeout(() => reportLost(peer), graceMs));
  };
  const edge = ({ push, inbox }: RingConnection): Edge => ({
    send: (header, payload) => sends.send(push, header, payload),
    receive: () => inbox.take(),
  });
  const bulkEdge = stripedEdge([bulk, ...streams].map(edge));
  const linked = [...new Set([successor, predecessor, ...peers])].filter((peer) => peer !== rank);
  const liveness =
    bound.liveness &&
    watchLiveness({
      rank,
      pull: bound.liveness,
      peers: linked.map((peer) => ({
        rank: peer,
        address: endpoints[peer]?.[LIVENESS_INDEX] ?? '',
        keys: bound.guard.curve?.pushOptions(keys[peer] ?? '') ?? {},
      })),
      peerTimeoutMs: bound.peerTimeoutMs,
      onDisconnect: (peer) => reportLostAfter(peer, ABORT_GRACE_MS.successor),
      onWithheld: (peer) => fail(new FramesLostError(peer)),
    });
  const direct = directLinks(bound, {
    rank,
    size,
    job,
    generation,
    peers,
    endpoints,
    sends,
    groupGuard,
    liveness,
    hello: controlHeader(FRAME.HELLO, rank, job),
    onDisconnect: (peer) => reportLostAfter(peer, ABORT_GRACE_MS.successor),
    onFailed: (error) => {
      if (!isClosed) fail(error);
    },
  });
  const transport: ZeromqTransport = {
    rank,
    size,
    lanes: { bulk: bulkEdge, urgent: edge(urgent) },
    direct: (lane, peer) => direct.edge(lane, peer),
    maxStreams,
    useStreams: (count) => bulkEdge.useStreams(count),
    signal: failure.signal,
    onPeerLost: (listener) => (onLost = listener),
    fail,
    [Symbol.asyncDispose]() {
      isClosed = true;
      graceTimers.forEach(clearTimeout);
      connections.forEach(({ push }) => push[Symbol.dispose]());
      direct[Symbol.dispose]();
      liveness?.[Symbol.dispose]();
      bound[Symbol.dispose]();
      return Promise.resolve();
    },
  };
  if (size > 1) {
    try {
      const ring = Promise.all([...connections.map(receiveHello), ...connections.map(sendHello)]);
      let isRingConnected = false;
      void ring.then(
        () => (isRingConnected = true),
        () => undefined,
      );
      const timeoutError = (): ConnectError => {
        const absent = isRingConnected ? (direct.missing()[0] ?? predecessor) : predecessor;
        return new ConnectError(rank, absent, `it did not appear within ${connectTimeoutMs} ms`);
      };
      await withTimeout(Promise.all([ring, direct.connected, liveness?.connected]), connectTimeoutMs, timeoutError);
    } catch (error) {
      await transport[Symbol.asyncDispose]();
      throw error;
    }
  }
  return transport;

  /** `name` carries the job's ID in a HELLO, and the reason in an ABORT. */
  function controlHeader(kind: number, from: number, name: string): FrameHeader {
    return { kind, generation, rank: from, sequence: 0, operation: 0, step: 0, offset: 0, total: size, name };
  }

  /** Connects to the successor and identifies this rank. */
  async function sendHello({ push, endpointIndex }: RingConnection): Promise<void> {
    // With two ranks the successor is also the predecessor, so its ABORT arrives directly.
    const graceMs = size === 2 ? ABORT_GRACE_MS.predecessor : ABORT_GRACE_MS.successor;
    push.onDisconnect(() => reportLostAfter(successor, graceMs));
    try {
      push.connect(endpoints[successor]?.[endpointIndex] ?? '');
      await push.send(controlHeader(FRAME.HELLO, rank, job), EMPTY);
    } catch (cause) {
      throw new ConnectError(rank, successor, messageOf(cause));
    }
  }

  /** Starts reading a connection, and resolves when the predecessor has identified itself. */
  function receiveHello({ socket, inbox, endpointIndex }: RingConnection): Promise<void> {
    // `onLast` fires when the socket's last accepted connection closes.
    socket.watch.onLast(() => reportLostAfter(predecessor, ABORT_GRACE_MS.predecessor));
    return new Promise((resolve, reject) => {
      const inspector = () => groupGuard.inspector(predecessor, endpointIndex);
      const decryptor = () => groupGuard.decryptor(predecessor, endpointIndex);
      const expected = { ranks: [predecessor], job, generation, size, guard: bound.guard, inspector, decryptor };
      void readLane(socket.pull, expected, {
        decrypted: () => liveness?.received(predecessor, endpointIndex),
        greeted: () => resolve(),
        frame: (frame) => inbox.put(frame),
        aborted: (origin, reason) => fail(new GroupAbortedError(origin, reason)),
        failed(problem) {
          if (isClosed) return;
          const error =
            problem instanceof Error
              ? problem
              : new ConnectError(rank, predecessor, `${problem.stranger} came instead`);
          fail(error);
          reject(error);
        },
      });
    });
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

async function withTimeout<T>(promise: Promise<T>, ms: number, error: () => Error): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => reject(error()), ms);
  });
  try {
    return await Promise.race([promise, timeout]);
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Spreads one lane over parallel connections. Frame k uses connection k modulo their number, which keeps the order. One TCP
 * connection runs on one of ZeroMQ's threads and carries 10 to 15 Gb/s, so faster links need several.
 */
function stripedEdge(edges: readonly Edge[]): Edge & Pick<ZeromqTransport, 'useStreams'> {
  let count = 1;
  let numSent = 0;
  let numReceived = 0;
  return {
    send: (header, payload) => (edges[numSent++ % count] as Edge).send(header, payload),
    receive: () => (edges[numReceived++ % count] as Edge).receive(),
    useStreams(streams) {
      count = streams;
      numSent = 0;
      numReceived = 0;
    },
  };
}
