// Resolves host names, and chooses this host's own addresses. A process remembers each name's addresses and the one
// that has answered last, so it needs a name server again only when that address stops answering.
// An own address that is missing has not changed: a host has moved only when the same network card has another one.
import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { isIP, isIPv6 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { hostForOthers, PortInUseError } from '@circlet/common';
import { isLoopback, NAT_ADVICE } from '@circlet/common/internal';

interface KnownHost {
  /** The last answer of the name server, with IPv4 first. */
  addresses: string[];
  failure?: NodeJS.ErrnoException;
  pendingLookup?: Promise<unknown> | undefined;
  /** The address that has answered last, and this host's own on the card through which it first reached that host. */
  lastGood?: { readonly remote: string; readonly local: string };
}

const WATCH_MS = 500;
const OUTAGE_MS = 60_000;
const knownHosts = new Map<string, KnownHost>();
/** The network card of each address that this host has had. */
const knownCards = new Map<string, string>();

function knownHost(host: string): KnownHost {
  if (!knownHosts.has(host)) knownHosts.set(host, { addresses: isIP(host) === 0 ? [] : [host] });
  return knownHosts.get(host) as KnownHost;
}

/** Returns all addresses of a host, with the last good one first. @throws the lookup's error if none is known */
export async function addressesOf(host: string): Promise<string[]> {
  const known = knownHost(host);
  if (known.addresses.length === 0) {
    refreshAddresses(host);
    await known.pendingLookup;
  }
  if (known.addresses.length === 0) throw known.failure ?? new Error('the name is empty');
  return [...new Set([known.lastGood?.remote ?? [], known.addresses].flat())];
}

/** Asks the name server in the background, for when a connection has failed. If it does not answer, the old addresses stay. */
export function refreshAddresses(host: string): void {
  const known = knownHost(host);
  if (isIP(host) !== 0) return;
  known.pendingLookup ??= lookup(host, { all: true })
    .then((found) => (known.addresses = found.toSorted((a, b) => a.family - b.family).map(({ address }) => address)))
    .catch((error: Error) => (known.failure = error))
    .finally(() => (known.pendingLookup = undefined));
}

/** Records that a connection to one of a host's addresses has opened. */
export function markReached(host: string, remote: string, local: string): void {
  const known = knownHost(host);
  const former = known.lastGood?.local ?? local;
  known.lastGood = { remote, local: isOnSameCard(former, local) || isLoopback(former) ? local : former };
}

/** Returns the local address of a connection to one of a host's addresses. @throws if its usual link is down */
export async function checkRoute(host: string, remote: string): Promise<string> {
  const local = await routeTo(remote).catch(() => '');
  if (leavesCard(knownHost(host).lastGood?.local ?? local, local)) throw new Error('the network link is down');
  return local;
}

/** Remembers the card of each address, and returns the addresses whose link is up. */
function updateCards(): string[] {
  return Object.entries(networkInterfaces()).flatMap(([card, addresses = []]) => {
    addresses.forEach(({ address }) => knownCards.set(address, card));
    return addresses.map(({ address }) => address);
  });
}

function isOnSameCard(former: string, next: string): boolean {
  updateCards();
  return !knownCards.has(former) || knownCards.get(former) === knownCards.get(next);
}

/** While a link is down, the routes may lead through another card, which must not be taken for a new address. */
function leavesCard(former: string, next: string): boolean {
  return !isOnSameCard(former, next) && !updateCards().includes(former);
}

/** Waits while an address of this host is missing, which means that it is gone and its card has got no other. */
export async function whileMissing(address: string, timeoutMs: number, signal: AbortSignal): Promise<void> {
  const deadlineMs = performance.now() + timeoutMs;
  // A card gives itself a link-local address while it waits for a real one.
  const isSuccessor = (other: string): boolean =>
    isIP(other) === isIP(address) && !/^(fe80:|169\.254\.)/.test(other) && isOnSameCard(address, other);
  while (performance.now() < deadlineMs && !(await isOwnAddress(address)) && !updateCards().some(isSuccessor))
    await sleep(WATCH_MS, undefined, { signal });
}

/**
 * Returns the local address that the kernel's routes choose for packets to another host. Neither the host name nor the
 * first interface reliably gives it. No packet is sent, so any port will do.
 *
 * @throws Error with a `code` if the name or the route does not exist
 */
export async function routeTo(host: string, port: number = 9): Promise<string> {
  let failure: unknown;
  for (const address of await addressesOf(host)) {
    const socket = createSocket(isIPv6(address) ? 'udp6' : 'udp4');
    try {
      const connected = once(socket, 'connect');
      socket.connect(port, address);
      await connected;
      return socket.address().address;
    } catch (error) {
      failure = error;
    } finally {
      socket.close();
    }
  }
  throw failure;
}

/** Tells whether an interface of this host has an address, even if its link is down. */
export async function isOwnAddress(address: string): Promise<boolean> {
  const socket = createSocket(isIPv6(address) ? 'udp6' : 'udp4');
  const isBound = once(socket, 'listening').then(
    () => true,
    ({ code }: NodeJS.ErrnoException) => code !== 'EADDRNOTAVAIL' && code !== 'EAFNOSUPPORT',
  );
  socket.bind(0, address);
  return await isBound.finally(() => socket.close());
}

/**
 * Returns the address to listen on for a wildcard, an address, an interface or a name. It waits for a silent name server.
 *
 * @param what - Names the server in the error.
 * @param given - The address as the user has written it, which the error quotes.
 * @throws PortInUseError if this host has no such address
 */
export async function listeningAddress(what: string, host: string, given: string = host): Promise<string> {
  if (host === '*') return host;
  const deadlineMs = performance.now() + OUTAGE_MS;
  const ofInterface = networkInterfaces()[host]?.filter(({ family }) => family === 'IPv4');
  let addresses = ofInterface?.map(({ address }) => address);
  while (addresses === undefined) {
    addresses = await addressesOf(host).catch((cause: NodeJS.ErrnoException) => {
      if (cause.code === 'EAI_AGAIN' && performance.now() < deadlineMs) return sleep(WATCH_MS, undefined);
      throw new PortInUseError(what, given, { cause });
    });
  }
  for (const address of addresses.toSorted((a, b) => Number(isLoopback(a)) - Number(isLoopback(b))))
    if (await isOwnAddress(address)) return address;
  refreshAddresses(host);
  const reason = `choose an address of this host, such as ${hostForOthers('*')}. The outer address of a host behind NAT is not its own. ${NAT_ADVICE}`;
  throw new PortInUseError(what, given, { reason, cause: { code: 'EADDRNOTAVAIL' } });
}

/**
 * Returns the address at which those who reach `host` reach this host too, which is that of its last connection there.
 * It is undefined if `host` is the loopback, because all of them are then on this host.
 */
export async function ownAddressTowards(host: string): Promise<string | undefined> {
  if (isLoopback(host)) return undefined;
  const local = knownHost(host).lastGood?.local || (await routeTo(host));
  // Debian and Ubuntu resolve a host's own name to 127.0.1.1, while other hosts reach it by the same name.
  return isLoopback(local) ? hostForOthers('*') : local;
}

/** Resolves when `choose` returns another address. A choice that fails, or avoids a dead link, is no change. @throws on abort */
export async function untilAddressChanges(
  address: string = '',
  choose: () => Promise<string | undefined>,
  signal: AbortSignal,
): Promise<void> {
  updateCards();
  const isChange = (next: string = ''): boolean => next !== address && !leavesCard(address, next);
  do await sleep(WATCH_MS, undefined, { signal, ref: false });
  while (!(await choose().then(isChange, () => false)));
  signal.throwIfAborted();
}

/** Resolves when this host has replaced the local address of a connection, which TCP notices only by a timeout. */
export function untilMoved(local: string, remote: string, signal: AbortSignal): Promise<void> {
  return untilAddressChanges(local, async () => ((await isOwnAddress(local)) ? local : routeTo(remote)), signal);
}

/** Returns a space and the sentence that says why other hosts and `host` may not meet, or nothing if its addresses look fine. */
export function addressHint(host: string): string {
  const { addresses, pendingLookup, failure } = knownHost(host);
  const [first] = addresses;
  if (first === undefined && (failure ?? pendingLookup) !== undefined)
    return ` The name ${host} does not resolve here (${failure?.code ?? 'the name server is silent'}), so correct it, or give an address instead.`;
  if (first !== undefined && !isLoopback(host) && addresses.every(isLoopback))
    return ` Here the name ${host} means the loopback address ${first}, which does not connect two hosts, so give the address of a network card instead.`;
  const isDocker = first?.startsWith('172.17.') === true;
  return isDocker ? ` Docker's default network has addresses like ${first}, which are behind NAT. ${NAT_ADVICE}.` : '';
}
