import { commandLine, hostForOthers, PortInUseError } from '@circlet/common';
import { isBehindNat, isLoopback, listenOnFreePort, portsFor, timestampMs } from '@circlet/common/internal';
import { within } from '@circlet/common/internal/waiting';
import { hostAndPort, isIPv6Address, readable, tcpAddress } from '@circlet/protocol';
import { addressHint, isOwnAddress, listeningAddress } from '@circlet/protocol/internal';
import { Router } from 'zeromq';
import type { Finding } from '../finding.ts';
import { MAX_GUEST_BYTES } from '../limits.ts';
import { ownAddress, type OwnAddress } from './address.ts';
import { startEcho } from './echo.ts';
import { type Guest, guestOf, type Host } from './host.ts';
import { decodeMessage, type DoctorMessage, encodeMessage, type HostCard } from './messages.ts';
import { networkFindings } from './network-findings.ts';
import { listenOnRange } from './ports.ts';
import { type Edge, tryEdge } from './try-edge.ts';

export interface LeadOptions {
  /** The address to listen on, as `tcp://HOST:PORT`. */
  readonly bind: string;
  /** The number of hosts, including this one. */
  readonly numHosts: number;
  /** How long to wait for the other hosts to join. */
  readonly patienceMs: number;
  /** The value of `--port-range`. */
  readonly portRange?: string | undefined;
  /** This host's name, versions, devices and local findings, which are compared. `leaderAsHost` adds the rest. */
  readonly card: Omit<HostCard, keyof OwnAddress | 'isGiven'>;
  /** Prints a line for the user. */
  readonly say: (text: string) => void;
}

/** The guests have this long to acknowledge the findings. */
const ACKNOWLEDGE_MS = 5_000;

/**
 * Leads `circlet doctor`'s network checks from the first host. It waits for a `hello` from each other host, and has
 * every host test the echo server of every other (`try`, answered by `tried`). It then sends all of them the findings
 * (`verdict`, answered by `heard`).
 *
 * @throws PortInUseError
 */
export async function leadExamination(options: LeadOptions): Promise<readonly Finding[]> {
  const { bind, numHosts, patienceMs, card, say } = options;
  const ports = bind.endsWith('*') ? portsFor('coordinator', options.portRange) : undefined;
  const named = hostAndPort(bind);
  const own = await listeningAddress('the doctor', named.host, bind);
  if (isLoopback(own) && !isLoopback(named.host)) say(`no other host can reach ${bind}.${addressHint(named.host)}`);
  const socket = await listenOnFreePort('the doctor', ports, (free) =>
    listen(tcpAddress(own, free || named.port || '*')),
  );
  const { host, port } = hostAndPort(socket.lastEndpoint ?? bind);
  using echo = await startEcho(host, timestampMs, options.portRange);
  using range = await listenOnRange(host, options.portRange);
  const advertisedHost = hostForOthers(host);
  const self = leaderAsHost({ ...card, ports: range.ports }, host, advertisedHost, echo.port);
  const guests = new Map<string, Guest>();
  const { promise: allJoined, resolve: onAllJoined } = Promise.withResolvers<void>();
  const send = queuedSender(socket);
  let isClosed = false;
  const receive = async (): Promise<void> => {
    for await (const [identity, bytes = Buffer.alloc(0)] of socket) {
      const id = (identity as Buffer).toString('hex');
      const message = decodeMessage(bytes);
      if (message?.kind === 'hello' && !guests.has(id) && guests.size < numHosts - 1) {
        const isTranslated = !message.card.isGiven && isBehindNat(message.card.address, port);
        const hello = { ...message, card: { ...message.card, isBehindNat: isTranslated } };
        const guest = guestOf(id, hello, (address, ports) => send(id, { kind: 'try', address, ports }));
        guests.set(id, guest);
        const who = readable(`${message.card.name} (${message.card.address})`, 300);
        say(`${who} has joined, ${guests.size + 1} of ${numHosts} hosts`);
        if (guests.size === numHosts - 1) onAllJoined();
      } else if (message === null) {
        say('a peer sent a message that this release does not understand; use the same release on all hosts');
      } else if (message.kind === 'tried') {
        guests.get(id)?.tried(message.attempt);
      } else if (message.kind === 'heard') {
        guests.get(id)?.leave(); // The guest has the findings and is done. `allAcknowledged` below waits for this.
      }
    }
  };
  receive().catch((error: unknown) => {
    if (!isClosed) throw error;
  });
  try {
    say(`waiting for ${numHosts - 1} more: ${commandLine('doctor')} --peer=${tcpAddress(advertisedHost, port)}`);
    await within(allJoined, patienceMs, undefined);
    // Sorting makes the output independent of the order of arrival.
    const inOrder = [...guests.values()].toSorted((one, other) => (one.card.address < other.card.address ? -1 : 1));
    const hosts: Host[] = [self, ...inOrder];
    const isDialledDirectly = await Promise.all(inOrder.map(({ dialled }) => isOwnAddress(dialled)));
    const cards = [
      { ...self.card, isBehindNat: isDialledDirectly.includes(false) },
      ...inOrder.map(({ card }) => card),
    ];
    const findings = networkFindings(cards, await testAllPairs(hosts), numHosts);
    for (const id of guests.keys()) void send(id, { kind: 'verdict', findings });
    const allAcknowledged = Promise.all([...guests.values()].map((guest) => guest.heard));
    await within(allAcknowledged, ACKNOWLEDGE_MS, undefined);
    return findings;
  } finally {
    isClosed = true;
    socket.close();
  }
}

async function listen(bind: string): Promise<Router> {
  // With `mandatory`, an undeliverable message fails instead of being dropped.
  const limits = { linger: 1_000, sendTimeout: 0, maxMessageSize: MAX_GUEST_BYTES };
  const socket = new Router({ ipv6: isIPv6Address(bind), mandatory: true, ...limits });
  try {
    await socket.bind(bind);
  } catch (cause) {
    socket.close();
    throw new PortInUseError('the doctor', bind, { cause });
  }
  return socket;
}

/** The leader is tested like any guest. It dialled nobody, and its address counts as chosen by the user. */
function leaderAsHost(card: LeadOptions['card'], boundHost: string, advertisedHost: string, echoPort: number): Host {
  const listensOnAllAddresses = advertisedHost !== boundHost;
  return {
    card: { ...card, ...ownAddress(advertisedHost), isGiven: true },
    // `dialled` is the host name by which the guest has already reached the leader.
    echoFor: (guest) => tcpAddress(listensOnAllAddresses ? guest.dialled : boundHost, echoPort),
    try: tryEdge,
    dialled: '',
  };
}

/** Queues the sends, because ZeroMQ allows one at a time. Errors are ignored, since a lost guest causes a timeout. */
function queuedSender(socket: Router): (guestId: string, message: DoctorMessage) => Promise<void> {
  let lastSend: Promise<void> = Promise.resolve();
  return (id, message) => {
    lastSend = lastSend
      .then(() => socket.send([Buffer.from(id, 'hex'), encodeMessage(message)]))
      .catch(() => undefined);
    return lastSend;
  };
}

/** Tests both directions of every pair of hosts. Pairs without a common host run at the same time. */
async function testAllPairs(hosts: readonly Host[]): Promise<Edge[]> {
  const edges: Edge[] = [];
  const testDirection = async (from: number, to: number): Promise<void> => {
    const [source, target] = [hosts[from] as Host, hosts[to] as Host];
    edges.push({ from, to, attempt: await source.try(target.echoFor(source), target.card.ports) });
  };
  for (const pairs of roundsOf(hosts.length)) {
    await Promise.all(
      pairs.map(async ([a, b]) => {
        await testDirection(a, b);
        await testDirection(b, a);
      }),
    );
  }
  // Sorting makes the output independent of the order of the tests.
  return edges.toSorted((a, b) => a.from - b.from || a.to - b.to);
}

/**
 * Schedules every pair of N hosts once, like a round-robin tournament. The pairs of a round share no host, so their
 * transfers do not compete. There are N − 1 rounds, or N if N is odd.
 */
export function roundsOf(numHosts: number): (readonly [number, number])[][] {
  const numSlots = numHosts + (numHosts % 2);
  return Array.from({ length: Math.max(0, numSlots - 1) }, (_, round) => {
    // In the circle method, the last slot meets slot `round`, and the others pair up symmetrically around that one.
    const last = numSlots - 1;
    const pairs = Array.from({ length: numSlots / 2 }, (_unused, index): readonly [number, number] =>
      index === 0 ? [round, last] : [(round + index) % last, (round - index + last) % last],
    );
    // With an odd number of hosts one slot is empty, and its partner sits out the round.
    return pairs.filter(([a, b]) => a < numHosts && b < numHosts && a !== b);
  }).filter((pairs) => pairs.length > 0);
}
