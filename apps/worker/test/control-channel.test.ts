// The connections are stand-ins, so that the channel's waits pass in fake time.
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';
import { type ControlBodies, type ControlKind, decodeControl, encodeControl } from '@circlet/protocol';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import * as controlConnection from '../src/control/control-connection.ts';
import { joinCoordinator } from '../src/control/control-link.ts';
import { untilRecorded } from '../src/control/until-recorded.ts';

const PEER_TIMEOUT_MS = 8_000;

afterEach(() => {
  vi.useRealTimers().restoreAllMocks();
  syncBuiltinESMExports();
});

function standIn() {
  const closing = new AbortController();
  const sent: string[] = [];
  const send = (bytes: Uint8Array): void => void sent.push(decodeControl(bytes).kind);
  const flush = vi.fn(() => Promise.resolve());
  return { sent, send, flush, closed: closing.signal, close: () => closing.abort() };
}

/** Joins a coordinator that lets its workers wait 10 s for it. */
async function joined(peerTimeoutMs: number = PEER_TIMEOUT_MS) {
  const connections: ReturnType<typeof standIn>[] = [];
  const dial = () => Promise.resolve(connections[connections.push(standIn()) - 1]!);
  const dialer = vi.spyOn(controlConnection, 'controlDialer').mockReturnValue({ host: '127.0.0.1', dial });
  const answer = (kind: ControlKind, body: object): void =>
    dialer.mock.calls[0]?.[1].message(Buffer.from(encodeControl(kind, body as never)));
  // Vitest's waits would advance the fake time.
  const greeted = async (index: number): Promise<void> => {
    while (connections[index]?.sent[0] === undefined) await new Promise((resolve) => setImmediate(resolve));
  };
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance'] });
  const joining = joinCoordinator('tcp://127.0.0.1:1', {} as ControlBodies['join'], 60_000, null, PEER_TIMEOUT_MS);
  await greeted(0);
  answer('welcome', { coordinatorWaitSeconds: 10, peerTimeoutMs });
  const { link } = await joining;
  onTestFinished(() => link[Symbol.asyncDispose]() as Promise<void>);
  return { link, connections, answer, greeted };
}

it.each([
  [true, PEER_TIMEOUT_MS, 120],
  [true, 0, 10],
  [false, PEER_TIMEOUT_MS, 10],
])('with a shard: %s, and after a silence of %i ms, a worker waits %i s', async (shardedHead, silentMs, seconds) => {
  const { link, connections } = await joined();
  link.send('available', { shardedHead } as never);
  vi.advanceTimersByTime(silentMs);
  connections[0]?.close();
  vi.advanceTimersByTime(1_000 * seconds - 1);
  expect(link.ended.aborted).toBe(false);
  vi.advanceTimersByTime(1);
  expect(link.ended.aborted).toBe(true);
});

it('a worker whose run has ended does not wait for its coordinator', async () => {
  const { connections, answer } = await joined();
  answer('abort', { reason: 'over' });
  connections[0]?.close();
  // Only the heartbeats are left.
  expect(vi.getTimerCount()).toBe(1);
});

it('a worker that replaces its connection is past its join timeout, and keeps the old one until the answer', async () => {
  const { link, connections, answer, greeted } = await joined(2 ** 32 - 1);
  expect(link.peerTimeoutMs).toBe(2 ** 30 - 1);
  await greeted(1);
  link.send('fileRequest', { id: 1 } as never);
  link.send('progress', {} as never);
  expect([vi.getTimerCount(), connections[0]?.closed.aborted]).toEqual([1, false]);
  answer('welcomeBack', {});
  expect([connections[0]?.closed.aborted, connections[1]?.sent]).toEqual([true, ['comeBack', 'progress']]);
});

it('a worker that leaves flushes its messages, closes its connection and keeps no timer', async () => {
  const { link, connections } = await joined();
  await link[Symbol.asyncDispose]();
  const { flush, closed } = connections[0]!;
  expect([flush.mock.calls.length, closed.aborted, vi.getTimerCount()]).toEqual([1, true, 0]);
});

it('a worker that gives up joining closes its connection and keeps no timer', async () => {
  const [connection, leave] = [standIn(), new AbortController()];
  const dial = () => Promise.resolve(connection);
  vi.spyOn(controlConnection, 'controlDialer').mockReturnValue({ host: '127.0.0.1', dial });
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] });
  const joining = joinCoordinator('tcp://127.0.0.1:1', {} as never, 60_000, null, PEER_TIMEOUT_MS, leave.signal);
  while (connection.sent.length === 0) await new Promise((resolve) => setImmediate(resolve));
  leave.abort(new Error('received SIGTERM'));
  await expect(joining).rejects.toThrow('SIGTERM');
  expect([connection.closed.aborted, vi.getTimerCount()]).toEqual([true, 0]);
});

it('a worker waits for the answer to its final message only 30 s longer than for a lost coordinator', async () => {
  const { link, connections, answer } = await joined();
  const sleep = vi.spyOn(timers, 'setTimeout').mockResolvedValue(undefined);
  syncBuiltinESMExports();
  link.send('finished', {} as never);
  await link[Symbol.asyncDispose]();
  // This spares the test's own clean-up the same wait.
  answer('abort', { reason: 'over' });
  expect([sleep.mock.calls, connections[0]?.closed.aborted]).toEqual([[[40_000, undefined, { ref: false }]], true]);
});

it('a worker sends a heartbeat every second', async () => {
  const { connections } = await joined();
  vi.advanceTimersByTime(3_000);
  expect(connections[0]?.sent).toEqual(['join', 'heartbeat', 'heartbeat', 'heartbeat']);
});

it('a worker does not wait to flush a connection on which the coordinator has not answered', async () => {
  const { link, connections, greeted } = await joined(2 * PEER_TIMEOUT_MS);
  await greeted(1);
  await link[Symbol.asyncDispose]();
  expect(connections.flatMap(({ flush }) => flush.mock.calls)).toEqual([]);
});

it('a worker drops the messages that the coordinator has acknowledged', async () => {
  const { link, connections, answer, greeted } = await joined();
  link.send('note', {} as never);
  answer('heard', { sequence: 1 });
  connections[0]?.close();
  await greeted(1);
  answer('welcomeBack', {});
  expect(connections[1]?.sent).toEqual(['comeBack']);
});

it('a worker stops waiting for the ledger when its generation ends', async () => {
  const [{ link }, ended] = [await joined(), new AbortController()];
  const waiting = untilRecorded(link, 1, 10, ended.signal);
  ended.abort(new Error('dissolved'));
  await expect(waiting).rejects.toThrow('dissolved');
});

it('a worker gets each reply once, whether it has come before or after the wait began', async () => {
  const { link, answer } = await joined();
  const first = link.expect('recorded');
  for (const batches of [1, 2]) answer('recorded', { batches });
  const later = [link.expect('recorded'), link.expect('recorded')];
  answer('recorded', { batches: 3 });
  expect((await Promise.all([first, ...later])).map(({ batches }) => batches)).toEqual([1, 2, 3]);
});

it('a wait that is cancelled already does not use up a reply', async () => {
  const { link, answer } = await joined();
  answer('recorded', { batches: 1 });
  await expect(link.expect('recorded', AbortSignal.abort())).rejects.toThrow('aborted');
  expect(await link.expect('recorded')).toMatchObject({ batches: 1 });
});
