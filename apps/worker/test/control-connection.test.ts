import { getEventListeners, once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import type { Crash } from '@circlet/common';
import { decodeControl, encodeControl } from '@circlet/protocol';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Dealer, Router } from 'zeromq';
import { controlDialer } from '../src/control/control-connection.ts';
import { sendCrash } from '../src/control/send-crash.ts';

let router: Router;
let address: string;

beforeEach(async () => {
  router = new Router({ linger: 0, receiveTimeout: 120_000 });
  await router.bind('tcp://127.0.0.1:*');
  address = router.lastEndpoint ?? '';
});

afterEach(() => {
  vi.useRealTimers().restoreAllMocks();
  router.close();
});

describe('a connection to the coordinator', () => {
  function dial(to: string = address) {
    const connect = vi.spyOn(Dealer.prototype, 'connect');
    const handlers = { rejected: vi.fn(), message: vi.fn(), failed: vi.fn() };
    const cancel = new AbortController();
    const dialer = controlDialer(to, { ...handlers, token: () => null, peerTimeoutMs: () => 60_000 });
    const opening = dialer.dial('127.0.0.1', 30_000, cancel.signal);
    return { ...handlers, opening, cancel, socket: connect.mock.contexts.at(-1) as Dealer };
  }

  it('has its limits, and lingers only for messages that were flushed', async () => {
    const { opening, socket } = dial();
    const connection = await opening;
    expect(socket).toMatchObject({
      connectTimeout: 30_000,
      reconnectInterval: 86_400_000,
      heartbeatInterval: 1_000,
      heartbeatTimeout: 60_000,
      maxMessageSize: 2 ** 20,
      linger: 0,
    });
    if (process.platform === 'linux') expect(socket.tcpMaxRetransmitTimeout).toBe(120_000);
    for (const text of ['a', 'b']) connection.send(Buffer.from(text));
    await connection.flush();
    expect(socket.linger).toBe(1_000);
    connection.close();
    expect([await router.receive(), await router.receive()].map(([, bytes]) => String(bytes))).toEqual(['a', 'b']);
    expect(socket.closed).toBe(true);
  });

  it.each([
    [4_999, 1],
    [5_000, 0],
  ])('takes a hang-up after %i ms of its handshake for %i refusals', async (waitedMs, numRefusals) => {
    await using server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    const now = vi.spyOn(performance, 'now').mockReturnValue(0);
    const { opening, socket, rejected } = dial(`tcp://127.0.0.1:${(server.address() as AddressInfo).port}`);
    const connected = new Promise((resolve) => socket.events.on('connect', resolve));
    const [[peer]] = (await Promise.all([once(server, 'connection'), connected])) as [[Socket], unknown];
    now.mockReturnValue(waitedMs);
    peer.destroy();
    await expect(opening).rejects.toThrow('does not answer');
    expect(rejected).toHaveBeenCalledTimes(numRefusals);
  });

  it('leaves no socket and no listener behind when it is refused or cancelled', async () => {
    const [refused, cancelled] = [dial('tcp://127.0.0.1:1'), dial()];
    cancelled.cancel.abort();
    for (const { opening, socket, cancel } of [cancelled, refused]) {
      await expect(opening).rejects.toThrow('does not answer');
      expect([socket.closed, getEventListeners(cancel.signal, 'abort')]).toEqual([true, []]);
    }
  });
});

describe('the report of a crash', () => {
  beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));

  it.each<[string, (parent: Buffer) => unknown]>([
    ['the coordinator answers', (parent) => router.send([parent, encodeControl('goodbye', {})])],
    ['the coordinator is gone', () => router.close()],
    ['5 s have passed', () => vi.advanceTimersByTime(5_000)],
  ])('ends when %s', async (_when, act) => {
    const reporting = sendCrash(address, '', { pid: 7 } as Crash);
    const [parent, bytes] = (await router.receive()) as [Buffer, Buffer];
    expect(decodeControl(bytes)).toMatchObject({ kind: 'crashed', body: { pid: 7 } });
    await act(parent);
    await reporting;
    expect(vi.getTimerCount()).toBe(0);
  });
});
