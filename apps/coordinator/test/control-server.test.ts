import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { decodeControl, encodeControl, hostAndPort, MAX_CONTROL_BYTES } from '@circlet/protocol';
import { routingId } from '@circlet/protocol/internal';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Dealer, Router } from 'zeromq';
import { controlServer } from '../src/cluster/job/control-server.ts';

function mockHandlers() {
  return {
    message: vi.fn(),
    versionMismatch: vi.fn(),
    unauthorized: vi.fn(),
    unreachable: vi.fn(),
    disconnected: vi.fn(),
  };
}

it('delivers a message that is already waiting only after its caller has got the server', async () => {
  const bytes = encodeControl('leaving', { reason: '' }, { incarnation: 1, sequence: 0 });
  const next = vi
    .fn()
    .mockResolvedValueOnce({ value: [Buffer.of(1), Buffer.from(bytes)] })
    .mockResolvedValue({ done: true });
  using _waiting = vi.spyOn(Router.prototype, Symbol.asyncIterator).mockReturnValue({ next });
  const handlers = mockHandlers();
  await using _server = await controlServer('tcp://127.0.0.1:*', {}, handlers);
  expect(handlers.message).not.toHaveBeenCalled();
  await expect.poll(() => handlers.message).toHaveBeenCalledOnce();
});

/** A worker connects through a link that the test controls, and then again without it. */
async function connectedTwice(ids: readonly [string, string]) {
  const handlers = mockHandlers();
  const server = await controlServer('tcp://127.0.0.1:*', {}, handlers, 1, 60_000, /* pingMs */ 10);
  onTestFinished(() => server[Symbol.asyncDispose]() as Promise<void>);
  const link = connect(hostAndPort(server.address).port, '127.0.0.1').on('error', () => undefined);
  const proxy = createServer((near: Socket) =>
    near
      .on('error', () => undefined)
      .pipe(link)
      .pipe(near),
  );
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  const dial = async (id: string, address: string) => {
    const socket = new Dealer({ routingId: id, linger: 0, reconnectInterval: -1 });
    onTestFinished(() => socket.close());
    const opened = new Promise((resolve) => socket.events.on('handshake', resolve));
    socket.connect(address);
    await opened;
    return { socket, say: (reason: string) => socket.send(encodeControl('leaving', { reason })) };
  };
  const old = await dial(ids[0], `tcp://127.0.0.1:${(proxy.address() as AddressInfo).port}`);
  await old.say('first');
  await expect.poll(() => handlers.message).toHaveBeenCalledOnce();
  return { server, handlers, link, old, next: await dial(ids[1], server.address) };
}

it('talks to a worker on its newest connection, and ignores what the old one still delivers', async () => {
  const { server, handlers, link, old, next } = await connectedTwice([routingId('w', 9), routingId('w', 10)]);
  const id = Buffer.from('w').toString('hex');
  const heard = () => handlers.message.mock.calls.map(([from, { body }]) => [from, body] as unknown);
  await next.say('second');
  await expect.poll(heard).toHaveLength(2);
  await old.say('late');
  await sleep(50);
  link.end();
  await expect.poll(() => handlers.disconnected).toHaveBeenCalled();
  server.send(id, 'goodbye', {});
  expect(decodeControl((await next.socket.receive())[0] as Buffer).kind).toBe('goodbye');
  expect(heard()).toEqual(['first', 'second'].map((reason) => [id, { reason }]));
  expect(handlers.unreachable).not.toHaveBeenCalled();
});

// With the ROUTER's `handover`, libzmq aborts this process.
it('outlives a connection that delivers a message and a reset after another has claimed its ID', async () => {
  const { handlers, link, old } = await connectedTwice(['w', 'w']);
  await sleep(50);
  await old.say('late');
  await sleep(50);
  link.resetAndDestroy();
  await expect.poll(() => handlers.disconnected).toHaveBeenCalled();
});

it('has its limits, and closes its socket when it ends or its port is taken', async () => {
  using bind = vi.spyOn(Router.prototype, 'bind');
  const server = await controlServer('tcp://127.0.0.1:*', {}, mockHandlers(), 1, 7_000, /* pingMs */ 300);
  const [socket] = bind.mock.contexts as [Router];
  const limits = {
    maxMessageSize: MAX_CONTROL_BYTES,
    sendTimeout: 0,
    backlog: 4_096,
    linger: 500,
    heartbeatInterval: 300,
    heartbeatTimeout: 7_000,
    receiveHighWaterMark: 0,
  };
  for (const [name, value] of Object.entries(limits)) expect(Reflect.get(socket, name), name).toBe(value);
  if (process.platform === 'linux') expect(socket.tcpMaxRetransmitTimeout).toBe(14_000);
  await expect(controlServer(server.address, {}, mockHandlers())).rejects.toMatchObject({ name: 'PortInUseError' });
  await server[Symbol.asyncDispose]();
  expect((bind.mock.contexts as Router[]).map(({ closed }) => closed)).toEqual([true, true]);
});

it('sends its queued messages before it closes', async () => {
  const handlers = mockHandlers();
  const server = await controlServer('tcp://127.0.0.1:*', {}, handlers);
  const worker = new Dealer({ routingId: routingId('w', 1), linger: 0 });
  onTestFinished(() => worker.close());
  worker.connect(server.address);
  await worker.send(encodeControl('leaving', { reason: '' }));
  await expect.poll(() => handlers.message, { interval: 2 }).toHaveBeenCalled();
  using send = vi.spyOn(Router.prototype, 'send');
  for (let count = 0; count < 3; count++) server.send(Buffer.from('w').toString('hex'), 'goodbye', {});
  await server[Symbol.asyncDispose]();
  expect(send.mock.settledResults.map(({ type }) => type)).toEqual(Array(3).fill('fulfilled'));
});
