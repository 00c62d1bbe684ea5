import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import {
  type ControlBodies,
  type ControlKind,
  decodeControl,
  decodeEnvelope,
  encodeControl,
  hostAndPort,
} from '@circlet/protocol';
import { parseRoutingId } from '@circlet/protocol/internal';
import { naming } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Router } from 'zeromq';
import { joinCoordinator } from '../src/control/control-link.ts';
import { CoordinatorGoneError } from '../src/errors.ts';

// The coordinator's side is a bare socket here: the test decides when it answers.

/** Long enough for a machine that stalls. It only ends a test that hangs. */
const PATIENCE_SECONDS = 120;
const SOCKET = { linger: 0, receiveTimeout: PATIENCE_SECONDS * 1_000 };

let router: Router;
let worker: Buffer;

beforeEach(async () => {
  router = new Router(SOCKET);
  await router.bind('tcp://127.0.0.1:*');
});

afterEach(() => router.close());

async function joined(coordinatorWaitSeconds = 0) {
  const joining = joinCoordinator(router.lastEndpoint ?? '', JOIN, PATIENCE_SECONDS * 1_000);
  await heard('join');
  await answer('welcome', { ...WELCOME, coordinatorWaitSeconds });
  return (await joining).link;
}

/** Another coordinator at the same address. */
async function succeeded(): Promise<void> {
  const address = router.lastEndpoint ?? '';
  router.close();
  router = new Router(SOCKET);
  // The old socket's address is free when libzmq's own thread has come to it.
  await vi.waitFor(() => router.bind(address), { interval: 5, timeout: PATIENCE_SECONDS * 1_000 });
}

/** The next messages that are kept until they are heard, with their numbers. */
async function keptMessages(num: number): Promise<[number, unknown][]> {
  const kept: [number, unknown][] = [];
  while (kept.length < num) {
    const [from, bytes] = await router.receive();
    worker = from as Buffer;
    const { message, head } = decodeEnvelope(bytes as Buffer);
    if (head.sequence > 0) kept.push([head.sequence, (message.body as { text?: string }).text]);
  }
  return kept;
}

const note = (text: string) => ({ level: 'info', text });

/** Waits for a message of this kind and passes over heartbeats. */
async function heard<K extends ControlKind>(kind: K): Promise<ControlBodies[K]> {
  for (;;) {
    const [from, bytes] = await router.receive();
    worker = from as Buffer;
    const message = decodeControl(bytes as Buffer);
    if (message.kind === kind) return message.body as ControlBodies[K];
    expect(message.kind).toBe('heartbeat');
  }
}

function answer<K extends ControlKind>(kind: K, body: ControlBodies[K], incarnation = 1): Promise<void> {
  return router.send([worker, encodeControl(kind, body, { incarnation, sequence: 0 })]);
}

it('tells the coordinator the address of its connection, by which that sees NAT', async () => {
  const cancel = new AbortController();
  const joining = joinCoordinator(
    router.lastEndpoint ?? '',
    JOIN,
    PATIENCE_SECONDS * 1_000,
    null,
    undefined,
    cancel.signal,
  );
  expect(await heard('join')).toMatchObject({ address: '127.0.0.1' });
  cancel.abort(new Error('over'));
  await expect(joining).rejects.toThrow();
});

const hasIPv6 = Object.values(networkInterfaces()).some((own) => own?.some(({ address }) => address === '::1'));

it.skipIf(!hasIPv6)('connects to a coordinator at an IPv6 address', async () => {
  router.close();
  router = new Router({ ...SOCKET, ipv6: true });
  await router.bind('tcp://[::1]:*');
  await using link = await joined();
  expect(link.ended.aborted).toBe(false);
});

describe('after the coordinator is killed, a worker', () => {
  it('sends the successor its position and then the unacknowledged messages, in order', async () => {
    const link = await joined(PATIENCE_SECONDS);
    link.onComeBack(() => ({ generation: 3, batches: 17, refused: [] }));
    for (const text of ['a', 'b', 'c']) link.send('note', note(text));
    expect(await keptMessages(3)).toEqual([
      [1, 'a'],
      [2, 'b'],
      [3, 'c'],
    ]);
    await answer('heard', { sequence: 1 });
    await succeeded();
    expect(await heard('comeBack')).toEqual({ job: 'job', generation: 3, batches: 17, refused: [] });
    // Between the question and the answer: after what was kept.
    link.send('note', note('d'));
    await answer('welcomeBack', { sequence: 2, peerTimeoutMs: 0 }, 2);
    link.send('note', note('e'));
    expect(await keptMessages(3)).toEqual([
      [3, 'c'],
      [4, 'd'],
      [5, 'e'],
    ]);
    expect(link.ended.aborted).toBe(false);
    await link[Symbol.asyncDispose]();
  });

  it('survives several failovers, and ignores a replaced coordinator that wakes up', async () => {
    const link = await joined(PATIENCE_SECONDS);
    const kinds: string[] = [];
    link.onMembership(({ kind }) => kinds.push(kind));
    for (const incarnation of [2, 3]) {
      await succeeded();
      await heard('comeBack');
      await answer('welcomeBack', { sequence: 0, peerTimeoutMs: 0 }, incarnation);
    }
    await answer('abandon', { generation: 1, reason: 'of the second' }, 2);
    await answer('abort', { reason: 'of the first' }, 1);
    await answer('drain', { generation: 1, reason: 'of the third' }, 3);
    await expect.poll(() => kinds).toEqual(['drain']);
    expect(link.ended.aborted).toBe(false);
    await link[Symbol.asyncDispose]();
  });

  it('names the test of the network only for a coordinator on another host', () => {
    expect(new CoordinatorGoneError(60, 'tcp://192.0.2.7:20003', '20000-20089').message).toMatch(
      /doctor --peer=tcp:\/\/192\.0\.2\.7:20089 --port-range=20000-20089/,
    );
    expect(new CoordinatorGoneError(60, 'tcp://localhost:20003', '').message).not.toContain('doctor');
  });

  it("waits as long as the coordinator's welcome allowed", async () => {
    const link = await joined(1);

    router.close();
    await expect.poll(() => link.ended.aborted).toBe(true);
    expect(link.ended.reason).toMatchObject({ name: 'CoordinatorGoneError', message: naming('1 s') });
    await link[Symbol.asyncDispose]();
  });

  it('dials again after another program has broken the protocol at the port', async () => {
    const link = await joined(PATIENCE_SECONDS);
    const address = router.lastEndpoint ?? '';
    router.close();
    // This is ZeroMQ's greeting with another mechanism, after which libzmq itself never connects again.
    const greeting = Buffer.from('\xff\0\0\0\0\0\0\0\0\x7f\x03\0PLAIN'.padEnd(64, '\0'), 'latin1');
    const server = createServer((socket) => socket.on('error', () => undefined).write(greeting));
    const listen = () => once(server.listen(hostAndPort(address).port, '127.0.0.1'), 'listening');
    await vi.waitFor(listen, { interval: 5, timeout: PATIENCE_SECONDS * 1_000 });
    for (let count = 0; count < 2; count++) await once(server, 'connection');
    server.close();
    router = new Router(SOCKET);
    await router.bind(address);
    await heard('comeBack');
    expect(link.ended.aborted).toBe(false);
    await link[Symbol.asyncDispose]();
  });

  it('ends when the successor does not know it', async () => {
    const link = await joined(PATIENCE_SECONDS);

    await succeeded();
    await heard('comeBack');
    await answer('leftBehind', { reason: 'the others have gone on' });
    await expect.poll(() => link.ended.aborted).toBe(true);
    expect(link.ended.reason).toMatchObject({ code: 'CIRCLET_WORKER_LEFT_BEHIND' });
    await link[Symbol.asyncDispose]();
  });

  it('delivers its final message to the successor and waits for the reply', async () => {
    const link = await joined(PATIENCE_SECONDS);
    link.send('failed', LAST_WORDS.failed);
    const leaving = link[Symbol.asyncDispose]();
    await heard('failed');
    await succeeded();
    await heard('comeBack');
    await answer('welcomeBack', { sequence: 0, peerTimeoutMs: 0 }, 2);
    await heard('failed');
    await answer('goodbye', {}, 2);
    await leaving;
  });

  it('joins again if the first join was never answered', async () => {
    const joining = joinCoordinator(router.lastEndpoint ?? '', JOIN, PATIENCE_SECONDS * 1_000);
    await heard('join');
    const first = parseRoutingId(worker);
    await succeeded();
    await heard('join');
    expect(parseRoutingId(worker).workerId).toBe(first.workerId);
    expect(parseRoutingId(worker).number).toBeGreaterThan(first.number);
    await answer('welcome', WELCOME, 2);
    await (await joining).link[Symbol.asyncDispose]();
  });
});

describe('a worker that leaves', () => {
  it.each(['failed', 'finished'] as const)('waits until the coordinator has read %s', async (kind) => {
    const link = await joined();
    link.send(kind, LAST_WORDS[kind] as never);
    let hasLeft = false;
    const leaving = link[Symbol.asyncDispose]().then(() => (hasLeft = true));
    await heard(kind);
    expect(hasLeft).toBe(false);
    await answer('goodbye', {});
    await leaving;
  });

  it('does not wait for a coordinator that has gone', async () => {
    const link = await joined();
    link.send('failed', LAST_WORDS.failed);
    const leaving = link[Symbol.asyncDispose]();
    await heard('failed');
    router.close();
    await leaving;
    expect(link.ended.aborted).toBe(true);
  });

  it('does not wait when the run was aborted', async () => {
    const link = await joined();

    await answer('abort', { reason: 'rank 1 failed' });
    await expect.poll(() => link.ended.aborted).toBe(true);
    link.send('failed', LAST_WORDS.failed);
    await link[Symbol.asyncDispose]();
    expect(link.ended.reason).toMatchObject({ message: expect.stringContaining('rank 1 failed') as string });
  });

  it('does not wait if it sent no final message', async () => {
    const link = await joined();
    await link[Symbol.asyncDispose]();
    expect(link.ended.aborted).toBe(false);
  });
});

const JOIN: ControlBodies['join'] = { circletVersion: '1.0.0', host: 'here', pid: 1, slot: -1, instance: 'one' };

const WELCOME: ControlBodies['welcome'] = {
  rank: 0,
  worldSize: 1,
  job: 'job',
  recipe: '',
  dataPath: '',
  runDirectory: '',
  numMicroBatches: 1,
  trace: false,
  memberToken: '',
  coordinatorWaitSeconds: 0,
  peerTimeoutMs: 0,
};

const LAST_WORDS = {
  failed: { code: 'CIRCLET_DATA_MISSING', message: 'no images', step: 0, userError: true },
  finished: { step: 1, modelPath: '', trainSeconds: 1, complete: true, skippedImages: [] },
} satisfies Partial<ControlBodies>;

it('tries again after a handshake has timed out, and does not blame its token', async () => {
  const [peerTimeoutMs, leave] = [50, new AbortController()];
  const server = createServer((socket) => setTimeout(() => socket.destroy(), 1_000)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = `tcp://127.0.0.1:${(server.address() as AddressInfo).port}`;
  let numAttempts = 0;
  server.on('connection', () => ++numAttempts === 3 && leave.abort(new Error('enough attempts')));
  const joining = joinCoordinator(address, JOIN, PATIENCE_SECONDS * 1_000, null, peerTimeoutMs, leave.signal);
  const error: unknown = await joining.catch((reason: unknown) => reason);
  server.close();
  expect(error).toBe(leave.signal.reason);
});

describe('a peer that completes the handshake and never answers', () => {
  it('is given up after the join timeout', async () => {
    await expect(joinCoordinator(router.lastEndpoint ?? '', JOIN, 300)).rejects.toMatchObject({
      name: 'CoordinatorUnreachableError',
    });
  });

  it('is left when the worker is asked to leave', async () => {
    const leave = new AbortController();
    const joining = joinCoordinator(router.lastEndpoint ?? '', JOIN, 120_000, null, undefined, leave.signal);
    await heard('join');
    leave.abort(new Error('received SIGTERM'));
    await expect(joining).rejects.toBe(leave.signal.reason);
  });
});
