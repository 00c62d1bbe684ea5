import { isIPv6Address } from '@circlet/protocol';
import { heartbeat } from '@circlet/security';
import { surviveOutages } from '@circlet/security/internal';
import { type Pull, Push } from 'zeromq';
import { HEARTBEAT_MS } from './lane-sockets.ts';
import type { Dial } from './push-lane.ts';

// ZeroMQ's heartbeats on a data connection are not authenticated, so an attacker on its path could answer them for a
// dead link. In the security mode `encrypted`, linked ranks therefore also have a connection with ZeroMQ's own
// encryption (CURVE), on which no tensors travel:
// - ZeroMQ encrypts its heartbeats there, and answers them however busy the event loop is. So the peer is alive.
// - Each rank reports there how many messages (frames) it has sent on each data connection. So none is being withheld.

/** Detects dead peers and withheld frames. `endpointIndex` says which of the receiver's sockets a frame is for. */
export interface Liveness extends Disposable {
  /** Resolves when all peers have accepted this rank's connection. */
  readonly connected: Promise<unknown>;
  /** Counts a frame that ZeroMQ has queued. */
  sent(peer: number, endpointIndex: number): void;
  /** Counts a frame that has arrived and proved authentic. */
  received(peer: number, endpointIndex: number): void;
}

export interface LivenessOptions {
  readonly rank: number;
  /** This rank's CURVE socket, which admits only members. */
  readonly pull: Pull;
  /** The ranks that this one exchanges frames with, the addresses of their CURVE sockets, and the keys to connect with. */
  readonly peers: readonly { readonly rank: number; readonly address: string; readonly keys: object }[];
  readonly dial: Dial;
  readonly peerTimeoutMs: number;
  /** The peer has closed its connection, or has answered no heartbeat within the timeout. */
  readonly onDisconnect: (peer: number) => void;
  /** The peer has sent frames, and none of them has arrived within the timeout. */
  readonly onWithheld: (peer: number) => void;
}

/** A report is the sender's rank, and the number of frames that it has sent on each connection. */
type Report = [rank: number, sent: [endpointIndex: number, count: number][]];

interface Incoming {
  readonly peer: number;
  /** The number of frames that the peer says it has sent on this connection. */
  reported: number;
  received: number;
  /** The number of heartbeat intervals for which a reported frame has been missing while nothing arrived. */
  stalledTicks: number;
}

export function watchLiveness(options: LivenessOptions): Liveness {
  const { rank, pull, peers, peerTimeoutMs, onDisconnect, onWithheld } = options;
  const incoming = new Map<string, Incoming>();
  const incomingOf = (peer: number, endpointIndex: number): Incoming => {
    const connection = incoming.get(`${peer} ${endpointIndex}`) ?? { peer, reported: 0, received: 0, stalledTicks: 0 };
    incoming.set(`${peer} ${endpointIndex}`, connection);
    return connection;
  };
  // With `immediate`, a send waits until the connection is up, so the first sent report shows that it is.
  const socketOptions = { linger: 0, immediate: true, reconnectInterval: -1 };
  const { heartbeatInterval, heartbeatTimeout } = heartbeat(HEARTBEAT_MS, peerTimeoutMs);
  const links = new Map(
    peers.map((peer) => {
      const push = new Push({ ...socketOptions, heartbeatInterval, heartbeatTimeout, ...peer.keys });
      surviveOutages(push);
      return [peer.rank, { push, sent: new Map<number, number>(), isSending: false }];
    }),
  );

  async function sendReport(peer: number): Promise<void> {
    const link = links.get(peer);
    // A socket takes one pending send at a time.
    if (link === undefined || link.isSending) return;
    link.isSending = true;
    await link.push.send(JSON.stringify([rank, [...link.sent]] satisfies Report));
    link.isSending = false;
  }

  async function connect({ rank: peer, address }: LivenessOptions['peers'][number]): Promise<void> {
    const push = links.get(peer)?.push as Push;
    push.events.on('disconnect', () => onDisconnect(peer));
    await options.dial(peer, address, () => {
      push.ipv6 = isIPv6Address(address);
      push.connect(address);
      return sendReport(peer);
    });
  }

  async function readReports(): Promise<void> {
    for await (const [message] of pull) {
      const [peer, sent] = JSON.parse(String(message)) as Report;
      for (const [endpointIndex, count] of sent) incomingOf(peer, endpointIndex).reported = count;
    }
  }

  // Stalls are counted in timer ticks, not by the clock, so that a blocked event loop does not blame its peers.
  const timer = setInterval(() => {
    for (const peer of links.keys()) sendReport(peer).catch(() => undefined);
    for (const connection of incoming.values()) {
      if (connection.received < connection.reported) {
        const stalledMs = connection.stalledTicks * HEARTBEAT_MS;
        connection.stalledTicks++;
        if (stalledMs >= peerTimeoutMs) onWithheld(connection.peer);
      }
    }
  }, HEARTBEAT_MS).unref();
  // Closing the socket ends the reading.
  readReports().catch(() => undefined);
  const connected = Promise.all(peers.map(connect));
  // The group may fail before this promise is awaited.
  connected.catch(() => undefined);
  return {
    connected,
    sent(peer, endpointIndex) {
      const sent = links.get(peer)?.sent;
      sent?.set(endpointIndex, (sent.get(endpointIndex) ?? 0) + 1);
    },
    received(peer, endpointIndex) {
      const connection = incomingOf(peer, endpointIndex);
      connection.received++;
      connection.stalledTicks = 0;
    },
    [Symbol.dispose]() {
      clearInterval(timer);
      links.forEach(({ push }) => push.close());
    },
  };
}
