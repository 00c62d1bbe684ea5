// On the ring, each rank sends messages (frames) to its successor and receives from its predecessor. There are two
// ordered streams (lanes): `bulk` carries gradients, and `urgent` the small ops that must not wait for them.
// A connection opens with a HELLO frame, which identifies the sender. An ABORT frame says that the group has failed.
import { isInstance } from '@circlet/common/internal/realms';
import type { FrameHeader } from '@circlet/protocol';
import type { Edge } from '../edge.ts';
import { ConnectError, GroupAbortedError } from '../errors.ts';
import { Inbox } from '../inbox.ts';
import { wrap } from '../segments.ts';
import type { DirectLinksOptions } from './direct-links.ts';
import { type BoundLanes, KEY_INDEX, LANES, type LaneSocket, STREAMS_FROM } from './lane-sockets.ts';
import { readLane } from './pull-lane.ts';
import { type PushLane, pushLane } from './push-lane.ts';

/** A closing socket keeps trying this long to send the ABORT message, which tells the next rank of a failure. */
const ABORT_LINGER_MS = 500;

const EMPTY = new Uint8Array(0);

/** One connection of the ring, which receives from the predecessor and sends to the successor. */
interface RingConnection {
  readonly socket: LaneSocket;
  readonly push: PushLane;
  readonly inbox: Inbox;
  /** The connection's index in the list of addresses that each rank announces. */
  readonly endpointIndex: number;
}

/**
 * A neighbor that disconnects has either died or closed its group because another rank died. Only an ABORT message
 * distinguishes the two, so a rank waits this long for one. The predecessor sent its ABORT earlier, on another lane, so
 * it arrives at once. After the successor disconnects, the ABORT travels around the ring from the rank after the dead
 * one, which notices within one heartbeat.
 */
export const ABORT_GRACE_MS = { predecessor: 250, successor: 2_000 };

interface RingOptions extends Omit<
  DirectLinksOptions,
  'peers' | 'liveness' | 'onDisconnect' | 'onPost' | 'connectTimeoutMs'
> {
  readonly onSent: (peer: number, endpointIndex: number) => void;
  readonly onDecrypted: (peer: number, endpointIndex: number) => void;
  readonly onDisconnect: (peer: number, graceMs: number) => void;
}

type StripedEdge = Edge & { useStreams(count: number): void };

export class RingLinks {
  readonly successor: number;
  readonly predecessor: number;
  /** The number of parallel connections that all ranks offer for the bulk lane. */
  readonly maxStreams: number;
  readonly lanes: { readonly bulk: StripedEdge; readonly urgent: Edge };
  readonly #bound: BoundLanes;
  readonly #options: RingOptions;
  readonly #urgent: RingConnection;
  readonly #connections: readonly RingConnection[];
  onNote: (note: string) => void = () => undefined;
  isConnected = false;
  #isClosed = false;

  /** `bound` has this rank's receiving sockets and keys. */
  constructor(bound: BoundLanes, options: RingOptions) {
    const { rank, size, endpoints, sends } = options;
    this.#bound = bound;
    this.#options = options;
    this.successor = wrap(rank + 1, size);
    this.predecessor = wrap(rank - 1, size);
    // Each rank offers one bulk connection, and one more for each of its endpoints from STREAMS_FROM on.
    this.maxStreams = Math.min(...endpoints.map(({ length }) => 1 + Math.max(0, length - STREAMS_FROM)));
    const bulk = this.#open(bound.sockets.bulk, LANES.indexOf('bulk'));
    this.#urgent = this.#open(bound.sockets.urgent, LANES.indexOf('urgent'), ABORT_LINGER_MS);
    const extraSockets = bound.streams.slice(0, this.maxStreams - 1);
    const extraBulk = extraSockets.map((socket, index) => this.#open(socket, STREAMS_FROM + index));
    this.#connections = [bulk, this.#urgent, ...extraBulk];
    // `sends` tracks unfinished sends, and rejects them if the group fails.
    const edge = ({ push, inbox }: RingConnection): Edge => ({
      send: (header, payload) => sends.send(push, header, payload),
      receive: () => inbox.take(),
    });
    this.lanes = { bulk: stripedEdge([bulk, ...extraBulk].map(edge)), urgent: edge(this.#urgent) };
  }

  async connect(): Promise<void> {
    const received = this.#connections.map((connection) => this.#receiveHello(connection));
    const sent = this.#connections.map((connection) => this.#sendHello(connection));
    await Promise.all([...received, ...sent]);
    this.isConnected = true;
  }

  fail(error: Error): void {
    this.#connections.forEach(({ inbox }) => inbox.fail(error));
  }

  sendAbort(header: FrameHeader): void {
    this.#urgent.push.send(header, EMPTY).catch(() => undefined);
  }

  /** A note is the payload of a repeated HELLO, which a peer that knows no notes ignores. */
  sendNote(note: string): void {
    this.#urgent.push.send(this.#options.hello, Buffer.from(note)).catch(() => undefined);
  }

  close(): void {
    this.#isClosed = true;
    this.#connections.forEach(({ push }) => push[Symbol.dispose]());
  }

  /** Pairs a receiving socket with a new socket that sends to the successor. */
  #open(socket: LaneSocket, endpointIndex: number, lingerMs = 0): RingConnection {
    const { guard, peerTimeoutMs } = this.#bound;
    const { endpoints, groupGuard, hello, onSent } = this.#options;
    const push = pushLane({
      lingerMs,
      peerTimeoutMs,
      // `guard` authenticates the connection with the successor's public key, which is listed among its endpoints.
      keys: guard.pushOptions(endpoints[this.successor]?.[KEY_INDEX] ?? ''),
      protect: groupGuard.sender(this.successor, endpointIndex), // This signs or encrypts each frame.
      onQueued: () => onSent(this.successor, endpointIndex),
      // An idle connection repeats its HELLO once, so that the receiver notices if the last frame was lost.
      probe: guard.mode === 'authenticated' ? hello : undefined,
    });
    return { socket, push, inbox: new Inbox(), endpointIndex };
  }

  /** Connects to the successor and identifies this rank. */
  async #sendHello({ push, endpointIndex }: RingConnection): Promise<void> {
    const { size, endpoints, hello, dial, onDisconnect } = this.#options;
    // With two ranks the successor is also the predecessor, so its ABORT arrives directly.
    const graceMs = size === 2 ? ABORT_GRACE_MS.predecessor : ABORT_GRACE_MS.successor;
    push.onDisconnect(() => onDisconnect(this.successor, graceMs));
    await dial(this.successor, endpoints[this.successor]?.[endpointIndex] ?? '', (address) => {
      push.connect(address);
      return push.send(hello, EMPTY);
    });
  }

  /** Starts reading a connection, and resolves when the predecessor has identified itself. */
  #receiveHello({ socket, inbox, endpointIndex }: RingConnection): Promise<void> {
    const { predecessor } = this;
    const { rank, size, job, generation, groupGuard, onDecrypted, onDisconnect, onFailed } = this.#options;
    // `onLast` fires when the socket's last accepted connection closes.
    socket.watch.onLast(() => onDisconnect(predecessor, ABORT_GRACE_MS.predecessor));
    // An inspector verifies the authentication tags of unencrypted frames.
    const inspector = () => groupGuard.inspector(predecessor, endpointIndex);
    const decryptor = () => groupGuard.decryptor(predecessor, endpointIndex);
    const expected = { ranks: [predecessor], job, generation, size, guard: this.#bound.guard, inspector, decryptor };
    return new Promise((resolve, reject) => {
      void readLane(socket.pull, expected, {
        decrypted: () => onDecrypted(predecessor, endpointIndex),
        greeted: () => resolve(),
        noted: (note) => this.onNote(note),
        frame: (frame) => inbox.put(frame),
        aborted: (origin, reason) => onFailed(new GroupAbortedError(origin, reason)),
        failed: (problem) => {
          if (this.#isClosed) return;
          const error = isInstance(problem, Error)
            ? problem
            : new ConnectError(rank, predecessor, `${problem.stranger} came instead`);
          onFailed(error);
          reject(error);
        },
      });
    });
  }
}

/**
 * Spreads one lane over parallel connections. Frame k uses connection k modulo their number, which keeps the order.
 * One TCP connection runs on one of ZeroMQ's threads and carries 10 to 15 Gb/s, so faster links need several.
 */
function stripedEdge(edges: readonly Edge[]): StripedEdge {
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
