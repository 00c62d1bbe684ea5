import { connect, createServer, type Socket } from 'node:net';
import { once } from 'node:events';
import { failure } from '@circlet/testing/matchers';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Transport } from '../src/edge.ts';
import { bindLanes, connectGroup, type Group, memoryGroups } from '../src/index.ts';
import { directPeers, oneHost } from '../src/topology.ts';
import { createWindows, MAX_WINDOW_VALUES, windowsOf } from '../src/windows.ts';
import { memoryTransports } from '../src/memory-transport.ts';
import * as frameMemory from '../src/zeromq/frame-memory.ts';
import * as pushLanes from '../src/zeromq/push-lane.ts';
import { zeromqTransport } from '../src/zeromq/transport.ts';
import { connected, onAllRanks } from './support/groups.ts';

/** Exposes an array whose values name the rank, and returns it. */
function exposeArray(group: Group, length: number): Float32Array {
  const array = Float32Array.from({ length }, (_, at) => group.rank + at / 8);
  windowsOf(group).expose('array', {
    read: (begin, into) => into.set(array.subarray(begin, begin + into.length)),
    write: (begin, values) => array.set(values, begin),
  });
  return array;
}

it.each(['plain', 'authenticated', 'encrypted'] as const)(
  'reads and writes the windows of all other ranks beside collective ops, in the mode %s',
  async (mode) => {
    // Ranks 0 and 3 have no connection for collective ops.
    expect(directPeers(oneHost(4), 0)).not.toContain(3);
    const groups = await connected(4, { algorithm: 'halving-doubling' }, { mode, sharedMemory: false });
    await onAllRanks(groups, async (group) => {
      const { rank } = group;
      const array = exposeArray(group, 4 + MAX_WINDOW_VALUES);
      await group.barrier({ name: 'exposed' });
      const sum = new Float32Array(1_000).fill(1);
      const visits = groups
        .filter((other) => other !== group)
        .map(async ({ rank: peer }) => {
          const { values } = await windowsOf(group).get(peer, 'array', 4, MAX_WINDOW_VALUES);
          expect(values.every((value, at) => value === peer + (4 + at) / 8)).toBe(true);
          await windowsOf(group).put(peer, 'array', rank, Float32Array.of(-rank - 1));
        });
      await Promise.all([...visits, group.allReduce(sum, { name: 'sum' })]);
      await group.barrier({ name: 'visited' });
      expect([...array.subarray(0, 4)]).toEqual([0, 1, 2, 3].map((at) => (at === rank ? rank + at / 8 : -at - 1)));
      expect(new Set(sum)).toEqual(new Set([4]));
    });
  },
);

it('passes on positions beyond 32 bits, refuses what is not exposed, and ends its transfers with the group', async () => {
  const [first, second] = memoryGroups(2, { generation: 1 }).map((group) => ({ group, windows: windowsOf(group) }));
  const exposed = second!.windows.expose('far', { read: (begin, into) => into.fill(begin - 2 ** 33) });
  expect([...(await first!.windows.get(1, 'far', 2 ** 33 + 5, 1)).values]).toEqual([5]);
  const refused = failure('CIRCLET_COLLECTIVE_ARGUMENT', 'far');
  await expect(first!.windows.put(1, 'far', 0, Float32Array.of(1))).rejects.toEqual(refused);
  await expect(first!.windows.get(1, 'far', 0, MAX_WINDOW_VALUES + 1)).rejects.toEqual(refused);
  exposed[Symbol.dispose]();
  await expect(first!.windows.get(1, 'far', 0, 1)).rejects.toEqual(refused);
  const reading = first!.windows.get(1, 'far', 0, 1);
  second!.group.abort('killed');
  await expect(reading).rejects.toEqual(failure('CIRCLET_COLLECTIVE_ABORTED', 'killed'));
});

it('answers from a few buffers, and overwrites none whose answer is still on its way', async () => {
  const [own, other] = memoryTransports(2);
  const buffers = new Set<ArrayBufferLike>();
  let numAnswers = 0;
  const post: Transport['post'] = (peer, header, payload) => {
    buffers.add(payload.buffer);
    // Like ZeroMQ, this reads the payload some time after the call has resolved. Answers overtake each other.
    setTimeout(() => void other!.post(peer, header, payload), numAnswers++ % 5);
    return Promise.resolve();
  };
  createWindows({ ...other!, post }, 1).expose('positions', { read: (begin, into) => into.fill(begin) });
  const windows = createWindows(own!, 1);
  const readInTurn = async (first: number): Promise<void> => {
    for (let begin = first; begin < first + 20; begin++)
      expect([...(await windows.get(1, 'positions', begin, 2)).values]).toEqual([begin, begin]);
  };
  await Promise.all([100, 200, 300].map(readInTurn));
  expect(buffers.size).toBe(3);
});

it('keeps few connections open on a rank that visits 63 others in turn', async () => {
  const [own, ...others] = memoryTransports(64);
  const open = new Set<number>();
  const windows = createWindows(
    {
      ...own!,
      post: (peer, ...frame) => {
        open.add(peer);
        return own!.post(peer, ...frame);
      },
      hangUp: (peer) => open.delete(peer),
    },
    1,
  );
  for (const other of others) {
    createWindows(other, 1).expose('array', { read: () => undefined });
    await windows.get(other.rank, 'array', 0, 1);
    expect(open.size).toBeLessThanOrEqual(16);
  }
});

it('hangs up on no rank that still owes an answer, or that has asked for something itself', async () => {
  const [own, ...others] = memoryTransports(20);
  const hangUp = vi.fn<(peer: number) => void>();
  const windows = createWindows({ ...own!, hangUp }, 1);
  windows.expose('array', { read: () => undefined });
  // Rank 1 never answers.
  void windows.get(1, 'array', 0, 1);
  for (const other of others.slice(1)) {
    const theirs = createWindows(other, 1);
    theirs.expose('array', { read: () => undefined });
    if (other.rank === 2) await theirs.get(0, 'array', 0, 1);
    await windows.get(other.rank, 'array', 0, 1);
  }
  expect(Math.min(...hangUp.mock.calls.flat())).toBe(3);
});

it('frees the socket, the send buffers and the timer of each connection that it has opened on demand', async () => {
  const bound = await Promise.all(
    [0, 1, 2, 3].map(() => bindLanes({ security: { mode: 'encrypted', onStranger: expect.unreachable } })),
  );
  const values = new Float32Array(MAX_WINDOW_VALUES);
  const [{ sendBuffers }, { pushLane }, pools, open] = [{ ...frameMemory }, { ...pushLanes }, new Set(), new Set()];
  using _buffers = vi.spyOn(frameMemory, 'sendBuffers').mockImplementation(() => {
    const next = sendBuffers();
    return (bytes) => {
      if (bytes === values.byteLength) pools.add(next);
      return next(bytes);
    };
  });
  const options = {
    job: 'job',
    generation: 1,
    endpoints: bound.map(({ endpoints }) => endpoints),
    connectTimeoutMs: 60_000,
  };
  const transports = await Promise.all(
    bound.map((lanes, rank) => zeromqTransport(lanes, { ...options, rank, peers: directPeers(oneHost(4), rank) })),
  );
  using _lanes = vi.spyOn(pushLanes, 'pushLane').mockImplementation((laneOptions) => {
    const lane = pushLane(laneOptions);
    open.add(lane);
    return {
      ...lane,
      [Symbol.dispose]: () => {
        open.delete(lane);
        return lane[Symbol.dispose]();
      },
    };
  });
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const [first, , , last] = transports.map((transport) => createWindows(transport, 1));
  last!.expose('array', { write: () => undefined });
  for (let turn = 0; turn < 3; turn++) {
    await first!.put(3, 'array', 0, values);
    transports[0]!.hangUp(3);
  }
  vi.advanceTimersByTime(options.connectTimeoutMs);
  vi.useRealTimers();
  // Only rank 3's connection for its answers is left.
  expect([open.size, first!.signal.reason]).toEqual([1, undefined]);
  // A Node that does not export its OpenSSL uses no send buffers.
  expect([0, 3]).toContain(pools.size);
  for (const transport of transports) await transport[Symbol.asyncDispose]();
  expect(open.size).toBe(0);
});

it.each(['authenticated', 'encrypted'] as const)(
  'connects again after it has hung up, in the mode %s',
  async (mode) => {
    const security = { mode, onStranger: expect.unreachable };
    const bound = await Promise.all([0, 1, 2, 3].map(() => bindLanes({ security })));
    const options = { job: 'job', generation: 1, endpoints: bound.map(({ endpoints }) => endpoints) };
    const transports = await Promise.all(
      bound.map((lanes, rank) => zeromqTransport(lanes, { ...options, rank, peers: directPeers(oneHost(4), rank) })),
    );
    const [first, , , last] = transports.map((transport) => createWindows(transport, 1));
    last!.expose('array', { read: (begin, into) => into.fill(begin) });
    for (const begin of [1, 2, 3]) {
      expect([...(await first!.get(3, 'array', begin, 1)).values]).toEqual([begin]);
      transports[0]!.hangUp(3);
    }
    for (const transport of transports) await transport[Symbol.asyncDispose]();
  },
);

const CONNECT_TIMEOUT_MS = 60_000;

/** Connects four ranks in a ring. Rank 0 reaches the windows of rank 3 through a server, which gets each socket and that rank's port. */
async function throughServer(onConnection: (socket: Socket, port: number) => void): Promise<Group[]> {
  const bound = await Promise.all([0, 1, 2, 3].map(() => bindLanes({ host: '127.0.0.1', sharedMemory: false })));
  const endpoints = bound.map((lanes) => lanes.endpoints);
  const server = createServer((socket) => onConnection(socket, Number(new URL(endpoints[3]![2]!).port)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const diverted = endpoints.with(
    3,
    endpoints[3]!.with(2, `tcp://127.0.0.1:${(server.address() as { port: number }).port}`),
  );
  const groups = await Promise.all(
    bound.map((lanes, rank) =>
      connectGroup(lanes, {
        job: 'job',
        generation: 1,
        rank,
        algorithm: 'ring',
        endpoints: rank === 0 ? diverted : endpoints,
        connectTimeoutMs: CONNECT_TIMEOUT_MS,
      }),
    ),
  );
  onTestFinished(async () => {
    await Promise.all(groups.map((group) => group[Symbol.asyncDispose]()));
    server.close();
  });
  return groups;
}

it('fails the group, and names the rank, if that accepts no connection', async () => {
  const groups = await throughServer(() => undefined);
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  const reading = windowsOf(groups[0]!).get(3, 'array', 0, 1);
  vi.advanceTimersByTime(CONNECT_TIMEOUT_MS);
  vi.useRealTimers();
  await expect(reading).rejects.toMatchObject({ code: 'CIRCLET_COLLECTIVE_CONNECT', peer: 3 });
});

it('fails the group, and names the rank, if only the connection to its windows breaks', async () => {
  const sockets: Socket[] = [];
  const groups = await throughServer((socket, port) => {
    const onward = connect(port, '127.0.0.1');
    sockets.push(...[socket, onward].map((end) => end.on('error', () => undefined)));
    socket.pipe(onward).pipe(socket);
  });
  exposeArray(groups[3]!, 1);
  await windowsOf(groups[0]!).get(3, 'array', 0, 1);
  for (const socket of sockets) socket.destroy();
  await expect
    .poll(() => windowsOf(groups[0]!).signal.reason as unknown)
    .toMatchObject({ code: 'CIRCLET_COLLECTIVE_PEER_LOST', peer: 3 });
});
