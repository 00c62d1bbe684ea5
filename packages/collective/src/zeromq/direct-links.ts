import { isInstance } from '@circlet/common/internal/realms';
import type { FrameHeader } from '@circlet/protocol';
import type { Edge, Frame } from '../edge.ts';
import { ConnectError } from '../errors.ts';
import { Inbox } from '../inbox.ts';
import { isPosted } from '../windows.ts';
import type { ProtectFrame } from './frame-cipher.ts';
import { sendBuffers } from './frame-memory.ts';
import type { GroupGuard } from './lane-guard.ts';
import { type BoundLanes, KEY_INDEX, type Lane, LANES } from './lane-sockets.ts';
import type { Liveness } from './liveness.ts';
import type { PendingSends } from './pending-sends.ts';
import { readLane } from './pull-lane.ts';
import { type Dial, type PushLane, pushLane } from './push-lane.ts';

export interface DirectLinksOptions {
  readonly rank: number;
  readonly size: number;
  /** The run's ID and the number of its current process group. Peers must have the same ones. */
  readonly job: string;
  readonly generation: number;
  /** The ranks to connect to. `endpoints` has each rank's socket addresses, and its public key at `KEY_INDEX`. */
  readonly peers: readonly number[];
  readonly endpoints: readonly (readonly string[])[];
  readonly sends: PendingSends;
  readonly dial: Dial;
  /** The first message on each connection (HELLO), which identifies this rank. */
  readonly hello: FrameHeader;
  /** Authenticates or encrypts each message (frame), whereas `bound.guard` decides who may connect at all. */
  readonly groupGuard: GroupGuard;
  /** Counts messages on both ends, to detect an attacker who drops some. It is null unless they are encrypted. */
  readonly liveness: Liveness | null;
  /** Called when the connection to a peer closes. */
  readonly onDisconnect: (peer: number) => void;
  /** Called when a message is malformed or comes from outside the group. */
  readonly onFailed: (error: Error) => void;
  readonly onPost: (frame: Frame) => void;
  /** A rank must accept a connection that `post` opens within this time. */
  readonly connectTimeoutMs: number;
}

/**
 * The point-to-point connections that the halving-doubling and two-level all-reduces need besides the ring. Each peer
 * has one in each direction for each lane, which is an ordered stream of collective ops. `post` uses those of the bulk
 * lane, and opens one to any other rank when it is needed.
 */
export interface DirectLinks extends Disposable {
  /** Resolves when this rank and all its peers have exchanged HELLO messages. */
  readonly connected: Promise<void>;
  /** Returns the peers whose HELLO has not arrived. */
  missing(): number[];
  edge(lane: Lane, peer: number): Edge;
  post(peer: number, header: FrameHeader, payload: Uint8Array): Promise<void>;
  hangUp(peer: number): void;
  fail(error: Error): void;
}

/** Connects to `peers`, each of which does the same with this rank. `bound` has this rank's keys and PULL sockets. */
export function directLinks(bound: BoundLanes, options: DirectLinksOptions): DirectLinks {
  const { rank, size, job, generation, peers, endpoints, sends, hello, groupGuard, liveness, onDisconnect, onFailed } =
    options;
  const linkOf = new Map<string, { readonly push: PushLane; readonly inbox: Inbox }>();
  /** The connections that `post` has opened. */
  const onDemand = new Map<number, PushLane>();
  /** A connection that is opened again goes on counting its frames, so that no nonce is repeated. */
  const protectors = new Map<string, ProtectFrame>();
  const awaitingHello = new Set<string>();
  const otherRanks = [...endpoints.keys()].filter((other) => other !== rank);
  const find = (lane: Lane, peer: number) => {
    const link = linkOf.get(`${lane} ${peer}`);
    if (link === undefined)
      throw new ConnectError(rank, peer, 'the group was formed without a connection between them');
    return link;
  };

  function open(lane: Lane, peer: number): PushLane {
    const endpointIndex = endpointIndexOf(lane);
    const protect = protectors.get(`${lane} ${peer}`) ?? groupGuard.sender(peer, endpointIndex);
    protectors.set(`${lane} ${peer}`, protect);
    // The buffers belong to the connection, and go when it hangs up.
    const buffers = sendBuffers();
    return pushLane({
      lingerMs: 0,
      peerTimeoutMs: bound.peerTimeoutMs,
      keys: bound.guard.pushOptions(endpoints[peer]?.[KEY_INDEX] ?? ''),
      protect: (header, payload) => protect(header, payload, buffers),
      onQueued: () => liveness?.sent(peer, endpointIndex),
      // The probe is sent once when the connection falls idle, so that the receiver notices a lost last frame.
      probe: bound.guard.mode === 'authenticated' ? hello : undefined,
    });
  }

  const addressOf = (lane: Lane, peer: number): string => endpoints[peer]?.[endpointIndexOf(lane)] ?? '';

  /** Connects, and sends this rank's HELLO. */
  const greet = (push: PushLane, lane: Lane, peer: number): Promise<void> =>
    options.dial(peer, addressOf(lane, peer), (address) => {
      push.connect(address);
      return push.send(hello, new Uint8Array(0));
    });

  /** Registers the link in `linkOf` and `awaitingHello`, and connects. */
  async function connect(lane: Lane, peer: number): Promise<void> {
    const push = open(lane, peer);
    linkOf.set(`${lane} ${peer}`, { push, inbox: new Inbox() });
    awaitingHello.add(`${lane} ${peer}`);
    push.onDisconnect(() => onDisconnect(peer));
    await greet(push, lane, peer);
  }

  /** Returns at once, because the frames wait behind the HELLO. */
  function connectOnDemand(peer: number): PushLane {
    const push = open('bulk', peer);
    onDemand.set(peer, push);
    push.onDisconnect(() => onDemand.get(peer) === push && onDisconnect(peer));
    const problem = `it accepted no connection at ${addressOf('bulk', peer)} within ${options.connectTimeoutMs} ms`;
    const timer = setTimeout(() => onFailed(new ConnectError(rank, peer, problem)), options.connectTimeoutMs).unref();
    greet(push, 'bulk', peer)
      .catch(onFailed)
      .finally(() => clearTimeout(timer));
    return push;
  }

  /** Routes a lane's frames to the peers' inboxes from here on, and resolves when every peer's HELLO has arrived. */
  function startReading(lane: Lane): Promise<void> {
    const endpointIndex = endpointIndexOf(lane);
    // An inspector verifies the authentication tags of unencrypted frames.
    const inspector = (peer: number) => groupGuard.inspector(peer, endpointIndex);
    const decryptor = (peer: number) => groupGuard.decryptor(peer, endpointIndex);
    const expected = {
      ranks: lane === 'bulk' ? [...new Set([...peers, ...otherRanks])] : peers,
      job,
      generation,
      size,
      guard: bound.guard,
      inspector,
      decryptor,
    };
    return new Promise((resolve, reject) => {
      void readLane(bound.direct[lane].pull, expected, {
        decrypted: (peer) => liveness?.received(peer, endpointIndex),
        greeted(peer) {
          awaitingHello.delete(`${lane} ${peer}`);
          if (peers.every((other) => !awaitingHello.has(`${lane} ${other}`))) resolve();
        },
        frame: (frame) =>
          isPosted(frame.header) ? options.onPost(frame) : find(lane, frame.header.rank).inbox.put(frame),
        // The ABORT message of a failed group travels only around the ring.
        aborted: () => undefined,
        failed(problem) {
          // `stranger` describes an unexpected sender, such as "rank 3 of job 'x' with 8 ranks".
          const error = isInstance(problem, Error)
            ? problem
            : new ConnectError(rank, peers[0] ?? rank, `${problem.stranger} came instead`);
          onFailed(error);
          reject(error);
        },
      });
    });
  }

  const hellosSent = LANES.flatMap((lane) => peers.map((peer) => connect(lane, peer)));
  const hellosReceived = peers.length === 0 ? [] : LANES.map(startReading);
  const connected = Promise.all([...hellosSent, ...hellosReceived]).then(() => undefined);
  // The group may fail before this promise is awaited, so its rejection must not count as unhandled.
  connected.catch(() => undefined);
  return {
    connected,
    missing: () => peers.filter((peer) => LANES.some((lane) => awaitingHello.has(`${lane} ${peer}`))),
    edge: (lane, peer) => {
      const { push, inbox } = find(lane, peer);
      return {
        send: (header, payload) => sends.send(push, header, payload),
        receive: (sequence) => inbox.take(sequence),
      };
    },
    post: (peer, header, payload) =>
      sends.send(linkOf.get(`bulk ${peer}`)?.push ?? onDemand.get(peer) ?? connectOnDemand(peer), header, payload),
    hangUp(peer) {
      onDemand.get(peer)?.[Symbol.dispose]();
      onDemand.delete(peer);
    },
    fail: (error) => linkOf.forEach(({ inbox }) => inbox.fail(error)),
    [Symbol.dispose]() {
      linkOf.forEach(({ push }) => push[Symbol.dispose]());
      onDemand.forEach((push) => push[Symbol.dispose]());
    },
  };
}

/** A rank's endpoints list the ring's socket for each lane first, and then the direct socket for each lane. */
function endpointIndexOf(lane: Lane): number {
  return LANES.length + LANES.indexOf(lane);
}
