import { type ControlBodies, type ControlKind, decodeEnvelope, encodeControl } from '@circlet/protocol';
import { expect, it, onTestFinished } from 'vitest';
import { Router } from 'zeromq';
import { joinCoordinator } from '../src/control/control-link.ts';

/** Joins a bare socket that plays the coordinator. The worker would give up at once if it lost its connection. */
async function join(peerTimeoutMs: number, expectedMs?: number) {
  const router = new Router({ linger: 0, receiveTimeout: 30_000 });
  onTestFinished(() => router.close());
  await router.bind('tcp://127.0.0.1:*');
  let worker: Buffer = Buffer.alloc(0);
  const receive = async (): Promise<ControlKind> => {
    const [from, bytes] = (await router.receive()) as [Buffer, Buffer];
    worker = from;
    const { kind } = decodeEnvelope(bytes).message;
    return kind === 'heartbeat' ? await receive() : kind;
  };
  const send = <K extends ControlKind>(kind: K, body: ControlBodies[K]): Promise<void> =>
    router.send([worker, encodeControl(kind, body, { incarnation: 1, sequence: 0 })]);
  const self = { circletVersion: '1.0.0', host: 'here', pid: 1, slot: -1, instance: 'one' };
  const joining = joinCoordinator(router.lastEndpoint ?? '', self, 30_000, null, expectedMs);
  await receive();
  await send('welcome', {
    ...{ rank: 0, worldSize: 1, job: 'job', recipe: '', dataPath: '', runDirectory: '', numMicroBatches: 1 },
    ...{ trace: false, memberToken: '', coordinatorWaitSeconds: 0, peerTimeoutMs },
  });
  const { link } = await joining;
  onTestFinished(() => link[Symbol.asyncDispose]() as Promise<void>);
  return { link, receive, send };
}

it('a worker reconnects with each new peer timeout and loses no message', async () => {
  const { link, receive, send } = await join(60_000);
  expect(link.peerTimeoutMs).toBe(60_000);
  link.send('note', { level: 'note', text: 'sent between two connections' });
  expect(await receive()).toBe('comeBack');
  await send('welcomeBack', { sequence: 0, peerTimeoutMs: 90_000 });
  expect(await receive()).toBe('comeBack');
  await send('welcomeBack', { sequence: 0, peerTimeoutMs: 90_000 });
  expect(await receive()).toBe('note');
  expect([link.peerTimeoutMs, link.ended.aborted]).toEqual([90_000, false]);
});

it.each([
  ['the timeout that it expected', 60_000, 60_000, 60_000],
  ['no timeout', 0, undefined, 5_000],
])('a worker that receives %s keeps its connection', async (_name, sentMs, expectedMs, usedMs) => {
  const { link, receive } = await join(sentMs, expectedMs);
  link.send('note', { level: 'note', text: 'sent on the first connection' });
  expect([await receive(), link.peerTimeoutMs]).toEqual(['note', usedMs]);
});
