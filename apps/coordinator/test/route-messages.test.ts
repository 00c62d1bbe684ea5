import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import type { ControlBodies, ControlMessage } from '@circlet/protocol';
import { expect, it, vi } from 'vitest';
import { type MessageReceivers, messageRouter } from '../src/cluster/job/route-messages.ts';
import { initialState, type MembershipEvent } from '../src/cluster/membership/state.ts';
import { step } from '../src/cluster/membership/step.ts';
import { settingsOf } from './support/membership-events.ts';

it('distinguishes a worker that was declared lost from an unauthorized peer', () => {
  const heard: string[] = [];
  const hear = messageRouter({
    incarnation: 1,
    onStranger: (reason: string) => heard.push(reason),
    timeMs: () => 0,
    membership: { state: initialState(settingsOf(2)), dispatch: ({ kind }: MembershipEvent) => heard.push(kind) },
  } as unknown as MessageReceivers);
  const heartbeat: ControlMessage = {
    kind: 'heartbeat',
    body: { step: 7, phase: 'gradients', residentBytes: 1, shareDone: 0 },
  };
  hear('a', heartbeat, { incarnation: 1, sequence: 0 });
  expect(heard).toEqual(['message']);
  // No coordinator has ever answered it.
  hear('b', heartbeat, { incarnation: 0, sequence: 0 });
  expect(heard).toEqual(['message', 'not-a-member', 'message']);
});

it.each([
  ['mirror', 'a checkpoint', 1],
  ['mirror', 'the model', 0],
  ['commit', 'a checkpoint', 0],
])("tells the membership of a writer's request to %s %s only if that frees the writer", (operation, what, times) => {
  const membership = { state: { members: [{ id: 'a', heard: 0 }] }, dispatch: vi.fn() };
  const files = { answer: () => new Promise(() => undefined) };
  const hear = messageRouter({ incarnation: 1, timeMs: () => 0, membership, files } as unknown as MessageReceivers);
  hear(
    'a',
    { kind: 'fileRequest', body: { id: 1, operation, step: 4, isCheckpoint: what !== 'the model' } },
    { incarnation: 1, sequence: 1 },
  );
  expect(membership.dispatch).toHaveBeenCalledTimes(times);
});

it.each([
  ['a former rank 0 during a stop', -1, true, false],
  ['a former rank 0 while training goes on', -1, false, true],
  ['rank 0 during a stop', 0, true, true],
])('tells whether the failed write of %s is a failure', (_whose, rank, stopping, hasFailed) => {
  const membership = { state: { stopping, members: [{ id: 'a', heard: 0, rank }] }, dispatch: vi.fn() };
  const consumer = { message: vi.fn() };
  const names = ['stepTime', 'live', 'health', 'observer', 'history', 'tensorboard', 'ledger'];
  const receivers = { ...Object.fromEntries(names.map((name) => [name, consumer])), membership };
  const hear = messageRouter({ ...receivers, incarnation: 1, timeMs: () => 0 } as unknown as MessageReceivers);
  const body = { step: 4, hasFailed: true, reason: 'no permit' };
  hear('a', { kind: 'checkpointMissed', body }, { incarnation: 1, sequence: 1 });
  expect(consumer.message.mock.lastCall).toMatchObject([{ body: { step: 4, hasFailed } }]);
});

/** Passes joins through the router into the real membership, and returns what that has recorded of them. */
function joinsAt(address: string, joins: readonly Partial<ControlBodies['join'] & { isAway: true }>[]): object[] {
  const membership = {
    state: initialState(settingsOf(joins.length)),
    dispatch: (event: MembershipEvent) => void (membership.state = step(membership.state, event).state),
  };
  const ignoring = { message: () => false };
  const others = ['stepTime', 'live', 'health', 'observer', 'history', 'tensorboard', 'ledger'];
  const receivers = { ...Object.fromEntries(others.map((name) => [name, ignoring])), membership, address };
  const hear = messageRouter({ ...receivers, incarnation: 1, timeMs: () => 0 } as unknown as MessageReceivers);
  joins.forEach(({ isAway, ...join }, slot) => {
    const { circletVersion } = membership.state.settings;
    const body = { circletVersion, host: 'ubuntu', pid: slot, slot, instance: '', ...join };
    hear(`${slot}`, { kind: 'join', body }, { incarnation: 0, sequence: 0 });
    if (isAway) membership.dispatch({ kind: 'disconnected', id: `${slot}`, nowMs: 0 });
  });
  return membership.state.members.map(({ join }) => join);
}

it('gives machines of one name a label each, and a rebooted one its old name', () => {
  const hostsOf = (...joins: object[]): unknown => joinsAt('', joins).map((join) => (join as { host: string }).host);
  expect(hostsOf(...[...'abacb'].map((machine) => ({ machine })))).toEqual([
    'ubuntu',
    'ubuntu#2',
    'ubuntu',
    'ubuntu#3',
    'ubuntu#2',
  ]);
  expect(hostsOf({ machine: 'a', isAway: true }, { machine: 'b' })).toEqual(['ubuntu', 'ubuntu']);
});

it.runIf(process.platform === 'linux')('marks a worker that arrives from another address than its own', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const socket = connect(port, '127.0.0.1');
  await once(server, 'connection');
  const joins = joinsAt(`tcp://127.0.0.1:${port}`, [{ address: '172.17.0.2' }, { address: '127.0.0.1' }]);
  socket.destroy();
  server.close();
  expect(joins.map((join) => 'isBehindNat' in join)).toEqual([true, false]);
});
