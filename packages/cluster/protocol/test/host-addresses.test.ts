// The kernel is replaced by a host with a training network on eth0, and an office network on eth1 with the default route.
import { EventEmitter } from 'node:events';
import type { TimerOptions } from 'node:timers';
import { beforeEach, expect, it, vi } from 'vitest';
import type * as Addresses from '../src/host-addresses.ts';

const host = vi.hoisted(() => ({ eth0: [] as string[], isUp: true, nowMs: 0, onSleep: (): void => undefined }));
const system = vi.hoisted(() => ({ numSockets: 0, lookup: vi.fn(), keepsAlive: true }));
const [LEADER, TRAINING, NEW, OFFICE] = ['10.9.0.1', '10.9.0.2', '10.9.0.33', '10.8.0.2'] as const;

vi.mock('node:os', async (original) => ({
  ...(await original<object>()),
  networkInterfaces: () => ({
    eth0: host.isUp ? host.eth0.map((address) => ({ address })) : undefined,
    eth1: [{ address: OFFICE }],
  }),
}));
vi.mock('node:dns/promises', () => ({ lookup: system.lookup }));
vi.mock('node:dgram', () => ({
  createSocket() {
    const socket = new EventEmitter();
    system.numSockets++;
    let source = OFFICE as string;
    return Object.assign(socket, {
      bind: (_port: number, address: string) =>
        [...host.eth0, OFFICE].includes(address)
          ? socket.emit('listening')
          : socket.emit('error', { code: 'EADDRNOTAVAIL' }),
      connect(_port: number, address: string) {
        if (host.isUp && address === LEADER) source = host.eth0.find((own) => own.startsWith('10.9.')) ?? OFFICE;
        socket.emit('connect');
      },
      address: () => ({ address: source }),
      close: () => system.numSockets--,
    });
  },
}));
vi.mock('node:timers/promises', () => ({
  setTimeout(delayMs: number, _value: unknown, { signal, ref = true }: TimerOptions = {}) {
    system.keepsAlive = ref;
    host.nowMs += delayMs;
    host.onSleep();
    return new Promise((resolve) => setImmediate(resolve)).then(() => signal?.throwIfAborted());
  },
}));

let addresses: typeof Addresses;

beforeEach(async () => {
  Object.assign(host, { eth0: [TRAINING], isUp: true, nowMs: 0, onSleep: () => undefined });
  vi.spyOn(performance, 'now').mockImplementation(() => host.nowMs);
  vi.resetModules();
  addresses = await import('../src/host-addresses.ts');
  addresses.markReached(LEADER, LEADER, await addresses.checkRoute(LEADER, LEADER));
  return () => vi.restoreAllMocks();
});

/** Tells whether a wait ends within a minute. */
function endsSoon(wait: (signal: AbortSignal) => Promise<void>): Promise<boolean> {
  const stop = new AbortController();
  host.onSleep = () => void (host.nowMs > 60_000 && stop.abort());
  return wait(stop.signal).then(
    () => true,
    () => false,
  );
}

const OUTAGES = [
  ['its link is down, and its address has gone', { eth0: [], isUp: false }],
  ['its link is up, and it waits for an address', { eth0: ['169.254.7.7', 'fe80::1', 'fd00::2'] }],
] as const;

it.each([...OUTAGES, ['its link is down, and it keeps its address', { isUp: false }] as const])(
  'a host neither moves nor dials through another card while %s',
  async (_what, outage) => {
    Object.assign(host, outage);
    expect(await endsSoon((signal) => addresses.untilMoved(TRAINING, LEADER, signal))).toBe(false);
    await expect(addresses.checkRoute(LEADER, LEADER)).rejects.toThrow('link is down');
    Object.assign(host, { eth0: [TRAINING], isUp: true });
    expect(await addresses.checkRoute(LEADER, LEADER)).toBe(TRAINING);
  },
);

it.each(OUTAGES)('a worker waits for its address, up to a limit, while %s', async (_what, outage) => {
  Object.assign(host, outage);
  expect(await endsSoon((signal) => addresses.whileMissing(TRAINING, 30_000, signal))).toBe(true);
  expect(host.nowMs).toBe(30_000);
});

it.each([
  ['has kept it through an outage', { isUp: false }],
  ['has got another', { eth0: [NEW] }],
])('a worker does not wait for its address if its card %s', async (_what, change) => {
  Object.assign(host, change);
  await addresses.whileMissing(TRAINING, 30_000, new AbortController().signal);
  expect(host.nowMs).toBe(0);
});

it('a host has moved when the same card has another address', async () => {
  host.eth0 = [NEW];
  expect(await endsSoon((signal) => addresses.untilMoved(TRAINING, LEADER, signal))).toBe(true);
  addresses.markReached(LEADER, LEADER, await addresses.checkRoute(LEADER, LEADER));
  expect(await addresses.ownAddressTowards(LEADER)).toBe(NEW);
});

it('a host stays on its network for its peers, although it reaches its coordinator at an address on another', async () => {
  addresses.markReached(LEADER, '10.8.0.1', await addresses.checkRoute(LEADER, '10.8.0.1'));
  expect(await addresses.ownAddressTowards(LEADER)).toBe(TRAINING);
});

it('watching an address leaves no socket open', async () => {
  Object.assign(host, { eth0: [], isUp: false });
  await endsSoon((signal) => addresses.untilMoved(TRAINING, LEADER, signal));
  expect(system.numSockets).toBe(0);
});

it.each([
  ['EAI_AGAIN', 60_000],
  ['ENOTFOUND', 0],
])('a server whose name fails with %s waits %i ms for the name server', async (code, waitedMs) => {
  system.lookup.mockReset().mockRejectedValue(Object.assign(new Error(code), { code }));
  host.onSleep = () => void (host.nowMs > 90_000 && system.lookup.mockResolvedValue([{ address: TRAINING }]));
  await expect(addresses.listeningAddress('a worker', 'own.test')).rejects.toMatchObject({ cause: { code } });
  expect(host.nowMs).toBe(waitedMs);
});

it('a name has only one lookup under way, because a silent name server holds a thread for each', () => {
  system.lookup.mockReset().mockReturnValue(new Promise(() => undefined));
  for (let count = 0; count < 3; count++) addresses.refreshAddresses('silent.test');
  expect(system.lookup).toHaveBeenCalledOnce();
});

it('watching an address does not keep the process alive', async () => {
  await endsSoon((signal) => addresses.untilMoved(TRAINING, LEADER, signal));
  expect(system.keepsAlive).toBe(false);
});

it('a watch that is cancelled during its last look reports no change', async () => {
  const stop = new AbortController();
  const choose = (): Promise<string> => Promise.resolve(OFFICE).finally(() => stop.abort(new Error('cancelled')));
  await expect(addresses.untilAddressChanges(TRAINING, choose, stop.signal)).rejects.toThrow('cancelled');
});

it('a worker that is cancelled stops waiting for its address', async () => {
  Object.assign(host, { eth0: [], isUp: false });
  expect(await endsSoon((signal) => addresses.whileMissing(TRAINING, 120_000, signal))).toBe(false);
});
