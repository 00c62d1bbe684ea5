import { setTimeout as sleep } from 'node:timers/promises';
import { within } from '@circlet/common/internal/waiting';
import { timestampMs } from '@circlet/common/internal/clocks';
import { hostAndPort, isIPv6Address, routeTo, tcpAddress } from '@circlet/protocol';
import { addressesOf, addressHint, listeningAddress } from '@circlet/protocol/internal';
import { heartbeat } from '@circlet/security';
import { Dealer } from 'zeromq';
import { PeerUnreachableError } from '../errors.ts';
import type { Finding } from '../finding.ts';
import { MAX_VERDICT_BYTES } from '../limits.ts';
import { type OwnAddress, ownAddress } from './address.ts';
import { startEcho } from './echo.ts';
import { decodeMessage, type DoctorMessage, encodeMessage, type HostCard } from './messages.ts';
import { listenOnRange } from './ports.ts';
import { type Obstacle, reasonOf, tryEdge } from './try-edge.ts';

export interface GuestOptions {
  /** The address of the `circlet doctor` on the first host, which leads the checks. */
  readonly peer: string;
  /** This host's address for the others. The default is the local address of the route to the first host. */
  readonly host: string | undefined;
  /** How long to keep trying to reach the first host. */
  readonly patienceMs: number;
  /** The value of `--port-range`. */
  readonly portRange?: string | undefined;
  /** This host's name, versions, devices and local findings, which the leader compares between hosts. */
  readonly card: Omit<HostCard, keyof OwnAddress | 'isGiven'>;
}

/** A failed DNS lookup is retried at this interval. */
const RESOLVE_AGAIN_MS = 1_000;
/** Each of a name's addresses has this long to answer. */
const TURN_MS = 2_000;

/**
 * Runs the network checks on any host but the first (a guest). It registers with the leader, the doctor on the first
 * host, and starts an echo server for the others to test against. It tests each address that the leader sends (`try`),
 * and returns the combined findings (`verdict`), which it acknowledges with `heard`.
 *
 * @throws PeerUnreachableError, or PortInUseError if `host` is not an address of this host.
 */
export async function beGuest({ peer, host, patienceMs, portRange, card }: GuestOptions): Promise<readonly Finding[]> {
  const deadlineMs = performance.now() + patienceMs;
  const given = host === undefined ? undefined : await listeningAddress('the doctor (--host)', host);
  // ZeroMQ's I/O threads answer heartbeats, so a lost leader is noticed while this host waits for its turn.
  const heartbeatOptions = heartbeat(1_000, 5_000);
  const limits = { linger: 1_000, immediate: true, maxMessageSize: MAX_VERDICT_BYTES };
  const socket = new Dealer({ ...limits, ...heartbeatOptions });
  try {
    const dialled = await connect(socket, peer, deadlineMs);
    const leaderLost = new Promise<never>((_, reject) => {
      const remedy = 'read its output, and restart the doctor on all hosts';
      socket.events.on('disconnect', () =>
        reject(new PeerUnreachableError(peer, 'it exited before the checks were done', remedy)),
      );
    });
    leaderLost.catch(() => undefined); // A disconnect outside the race below must not be an unhandled rejection.
    const address = given ?? (await routeTo(dialled));
    using echo = await startEcho(address, timestampMs, portRange);
    using range = await listenOnRange(address, portRange);
    const send = (message: DoctorMessage): Promise<void> => socket.send(encodeMessage(message));
    // `isGiven` says whether the user chose the address. `dialled` is the address by which this host reached the leader.
    const hostCard = { ...card, ...ownAddress(address), isGiven: host !== undefined, ports: range.ports };
    await send({ kind: 'hello', card: hostCard, echoPort: echo.port, dialled });
    for (;;) {
      const [bytes] = await Promise.race([socket.receive(), leaderLost]);
      const message = decodeMessage(bytes as Buffer);
      if (message?.kind === 'verdict') {
        await send({ kind: 'heard' });
        return message.findings;
      }
      if (message?.kind === 'try')
        await send({ kind: 'tried', attempt: await tryEdge(message.address, message.ports) });
    }
  } finally {
    socket.close();
  }
}

/** Tries all addresses of the leader until one answers, and returns that. A container's name may not be registered yet. */
async function connect(socket: Dealer, peer: string, deadlineMs: number): Promise<string> {
  const { host, port } = hostAndPort(peer);
  const handshake = new Promise<true>((resolve) => socket.events.on('handshake', () => resolve(true)));
  do {
    const addresses = await addressesOf(host).catch(() => sleep<string[]>(RESOLVE_AGAIN_MS, []));
    for (const address of addresses) {
      const endpoint = tcpAddress(address, port);
      socket.ipv6 = isIPv6Address(endpoint);
      socket.connect(endpoint);
      const leftMs = deadlineMs - performance.now();
      if (await within(handshake, addresses.length === 1 ? leftMs : Math.min(TURN_MS, leftMs), false)) return address;
      socket.disconnect(endpoint);
    }
  } while (performance.now() < deadlineMs);
  throw unreachable(peer, await reasonOf(peer));
}

function unreachable(peer: string, why: Obstacle): PeerUnreachableError {
  const [symptom, remedy] = REASONS[why];
  const hint = why === 'no name' ? '' : addressHint(hostAndPort(peer).host);
  return new PeerUnreachableError(peer, symptom, hint === '' ? remedy : `${remedy}.${hint.slice(0, -1)}`);
}

/** The symptom and the remedy for each reason why the leader is unreachable. */
const REASONS: Readonly<Record<Obstacle, readonly [string, string]>> = {
  silent: ['nothing answers', 'check the address, and that no firewall drops TCP to this port'],
  refused: [
    'the host is there, but nothing listens on the port',
    'start the first doctor with --bind, or correct the port',
  ],
  'no route': ['this host has no route to it', 'check the address and the routes of this host'],
  'no name': ['its name is not known here', 'correct the name, or give the address itself'],
  stranger: ['another program listens there', 'correct the port'],
};
