// The sockets are real. Only the name server and the list of this host's addresses are replaced.
import dgram from 'node:dgram';
import dns from 'node:dns/promises';
import { once } from 'node:events';
import { syncBuiltinESMExports } from 'node:module';
import { connect } from 'node:net';
import os from 'node:os';
import timers from 'node:timers/promises';
import { hostAndPort } from '@circlet/protocol';
import { addressHint, DialingEnd, listeningAddress } from '@circlet/protocol/internal';
import { failure, naming } from '@circlet/testing/matchers';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Router } from 'zeromq';
import { controlDialer } from '../src/control/control-connection.ts';
import { bindPeerSockets } from '../src/control/peer-sockets.ts';

const WAIT = { timeout: 60_000, interval: 5 };
/** No host has this address, which is reserved for documentation. It is only ever bound, so nothing is sent to it. */
const FOREIGN = '192.0.2.1';
const network = { lost: '', source: '', onCard: [] as string[] };
const lookup = vi.fn<typeof dns.lookup>();

function answerWith(...addresses: string[]): void {
  lookup.mockResolvedValue(addresses.map((address) => ({ address, family: address.includes(':') ? 6 : 4 })) as never);
}

const SILENCE = Object.assign(new Error('getaddrinfo EAI_AGAIN'), { code: 'EAI_AGAIN' });

async function coordinatorAt(host: string, port: number | '*' = '*'): Promise<{ router: Router; port: number }> {
  const router = new Router({ linger: 0 });
  onTestFinished(() => router.close());
  await router.bind(`tcp://${host}:${port}`);
  return { router, port: hostAndPort(router.lastEndpoint ?? '').port };
}

/** Resolves once a connection has opened. */
async function connected(address: string) {
  const handlers = { rejected: vi.fn(), message: vi.fn(), failed: vi.fn(), greet: vi.fn(), closed: vi.fn(() => 0) };
  const { host, dial } = controlDialer(address, { ...handlers, token: () => null, peerTimeoutMs: () => 600_000 });
  const end = new DialingEnd(host, { dial, greet: handlers.greet, patienceMs: handlers.closed });
  onTestFinished(() => end.end());
  await end.keepDialing();
  expect(handlers.failed.mock.calls).toEqual([]);
  return handlers;
}

beforeEach(() => {
  Object.assign(network, { lost: '', source: '', onCard: ['127.0.0.1', '127.0.0.4'] });
  vi.spyOn(dns, 'lookup').mockImplementation(lookup.mockReset());
  const { createSocket } = dgram;
  vi.spyOn(dgram, 'createSocket').mockImplementation((type) => {
    const socket = createSocket(type);
    const { bind, address } = socket;
    return Object.assign(socket, {
      bind: (port: unknown, host: unknown) =>
        Reflect.apply(bind, socket, [port, host === network.lost ? FOREIGN : host]) as unknown,
      address: () => (network.source === '' ? address.call(socket) : { address: network.source }),
    });
  });
  vi.spyOn(os, 'networkInterfaces').mockImplementation(() => ({
    lo: network.onCard.filter((address) => address !== network.lost).map((address) => ({ address }) as never),
  }));
  syncBuiltinESMExports();
  return () => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  };
});

// Only Linux has further loopback addresses.
describe.runIf(process.platform === 'linux')('a worker', () => {
  it('tries all addresses of a name, and needs no name server once one has answered', async () => {
    const { port } = await coordinatorAt('127.0.0.3');
    answerWith('::1', '127.0.0.2', '127.0.0.3');
    lookup.mockRejectedValueOnce(SILENCE);
    await connected(`tcp://many.test:${port}`);
    lookup.mockReset().mockRejectedValue(SILENCE);
    await connected(`tcp://many.test:${port}`);
    expect(lookup).not.toHaveBeenCalled();
  });

  it('follows a name to its new address', async () => {
    const { router, port } = await coordinatorAt('127.0.0.2');
    answerWith('127.0.0.2');
    const { closed } = await connected(`tcp://moving.test:${port}`);
    router.close();
    await vi.waitUntil(() => closed.mock.calls.length > 0, WAIT);
    await coordinatorAt('127.0.0.3', port);
    answerWith('127.0.0.3');
    await connected(`tcp://moving.test:${port}`);
  });

  it('gives up its connection and its peers’ sockets when its address is replaced, but not those at --host', async () => {
    const coordinator = `tcp://127.0.0.1:${(await coordinatorAt('127.0.0.1')).port}`;
    const { closed } = await connected(coordinator);
    answerWith('127.0.0.1');
    const { signal } = new AbortController();
    using named = await bindPeerSockets({ coordinator, host: 'own.test' }, {}, signal);
    using fixed = await bindPeerSockets({ coordinator, host: '127.0.0.5' }, {}, signal);
    const staleness = [fixed.untilStale().then(() => 'fixed'), named.untilStale().then(() => 'named')];
    Object.assign(network, { lost: '127.0.0.1', source: '127.0.0.4' });
    answerWith('127.0.0.4');
    expect(await Promise.race(staleness)).toBe('named');
    await vi.waitUntil(() => closed.mock.calls.length > 0, WAIT);
    using next = await bindPeerSockets({ coordinator, host: 'own.test' }, {}, signal);
    expect(next.endpoints[0]).toContain('127.0.0.4');
  });

  it.each([
    ['at once if --host is an address', FOREIGN, 0],
    ['after a while if --host is a name', 'gone.test', 20_000],
  ])('reports that its address is gone %s', async (_when, host, msPerReading) => {
    answerWith(FOREIGN);
    let nowMs = 0;
    vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += msPerReading));
    const options = { coordinator: 'tcp://127.0.0.1:1', host };
    await expect(bindPeerSockets(options, {}, AbortSignal.timeout(5_000))).rejects.toEqual(
      failure('CIRCLET_COORDINATOR_PORT_IN_USE', host),
    );
  });

  it('waits for its fixed address while its link is down, but fails at once if the address was replaced', async () => {
    const bind = () => bindPeerSockets({ coordinator: '', host: '127.0.0.1' }, {}, new AbortController().signal);
    (await bind())[Symbol.dispose]();
    Object.assign(network, { lost: '127.0.0.1', onCard: [] });
    setTimeout(() => (network.lost = ''), 200);
    (await bind())[Symbol.dispose]();
    Object.assign(network, { lost: '127.0.0.1', onCard: ['127.0.0.4'] });
    await expect(bind()).rejects.toEqual(failure('CIRCLET_COORDINATOR_PORT_IN_USE'));
  });

  it('closes its peers’ sockets and stops watching their address when it disposes of them', async () => {
    const sockets = await bindPeerSockets({ coordinator: '', host: '127.0.0.1' }, {}, new AbortController().signal);
    const isListening = (): Promise<boolean> => {
      const socket = connect(hostAndPort(sockets.endpoints[0] ?? '').port, '127.0.0.1');
      return once(socket, 'connect')
        .then(
          () => true,
          () => false,
        )
        .finally(() => socket.destroy());
    };
    const watching = sockets.untilStale();
    expect(await isListening()).toBe(true);
    sockets[Symbol.dispose]();
    await expect(watching).rejects.toMatchObject({ name: 'AbortError' });
    await expect.poll(isListening).toBe(false);
  });

  it.each([
    ['the name at --host', 'absent.test', 30_000],
    ['a route to its coordinator', undefined, 120_000],
  ])('gives up on %s after its own time', async (_what, host, limitMs) => {
    lookup.mockRejectedValue(Object.assign(new Error('no such name'), { code: 'ENOTFOUND' }));
    let nowMs = 0;
    vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
    vi.spyOn(timers, 'setTimeout').mockImplementation(() => Promise.resolve(void (nowMs += 10_000)));
    syncBuiltinESMExports();
    const options = { coordinator: 'tcp://absent.test:1', host };
    await expect(bindPeerSockets(options, {}, new AbortController().signal)).rejects.toThrow();
    expect(nowMs).toBe(limitMs + 10_000);
  });

  it('stops waiting for the name at --host when it is cancelled', async () => {
    answerWith(FOREIGN);
    const options = { coordinator: 'tcp://127.0.0.1:1', host: 'cancelled.test' };
    await expect(bindPeerSockets(options, {}, AbortSignal.abort())).rejects.toMatchObject({ name: 'AbortError' });
  });

  it('waits for the name at --host to follow its new address', async () => {
    answerWith('127.0.0.4');
    lookup.mockResolvedValueOnce([{ address: FOREIGN, family: 4 }] as never);
    const options = { coordinator: 'tcp://127.0.0.1:1', host: 'late.test' };
    using sockets = await bindPeerSockets(options, {}, new AbortController().signal);
    expect(sockets.endpoints[0]).toContain('127.0.0.4');
  });

  it('waits for the name server to listen at a name, and explains the loopback and NAT', async () => {
    answerWith('127.0.1.1');
    lookup.mockRejectedValueOnce(SILENCE);
    expect(await listeningAddress('a worker', 'debian.test')).toBe('127.0.1.1');
    expect([addressHint('debian.test'), addressHint('127.0.0.1')]).toEqual([naming('loopback', '127.0.1.1'), '']);
    await expect(listeningAddress('a worker', FOREIGN)).rejects.toEqual(
      failure('CIRCLET_COORDINATOR_PORT_IN_USE', FOREIGN, 'NAT', '--network=host'),
    );
  });
});
