import { createConnection, createServer, type AddressInfo, type Socket } from 'node:net';
import { failure } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { bindLanes, connectGroup } from '../src/index.ts';
import { LIVENESS_INDEX } from '../src/zeromq/lane-sockets.ts';

const PEER_TIMEOUT_MS = 2_000;

/** A ZMTP 3.1 PONG command without a tag, as anybody on the path can write it. */
const PONG = Buffer.from('\x04\x05\x04PONG', 'latin1');

/** Two encrypted ranks. One of rank 0's connections to rank 1 passes a proxy, which can drop everything and keep both ends open. */
async function pairWithProxy(at: number) {
  const security = { mode: 'encrypted', onStranger: () => undefined } as const;
  const bind = { host: '127.0.0.1', sharedMemory: false, maxStreams: 1, peerTimeoutMs: PEER_TIMEOUT_MS, security };
  const bound = [await bindLanes(bind), await bindLanes(bind)];
  const endpoints = bound.map((lanes) => lanes.endpoints);
  const sockets: Socket[] = [];
  let pongs: NodeJS.Timeout | undefined;
  const proxy = createServer((client) => {
    const server = createConnection(Number(endpoints[1]![at]!.split(':').at(-1)), '127.0.0.1');
    sockets.push(client, server);
    sockets.forEach((socket) => socket.on('error', () => undefined));
    client.pipe(server).pipe(client);
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  const proxied = endpoints[1]!.with(at, `tcp://127.0.0.1:${(proxy.address() as AddressInfo).port}`);
  const groups = await Promise.all(
    bound.map((lanes, rank) =>
      connectGroup(lanes, {
        job: 'job',
        generation: 1,
        algorithm: 'ring',
        rank,
        endpoints: [endpoints[0]!, rank === 0 ? proxied : endpoints[1]!],
      }),
    ),
  );
  return {
    groups,
    allReduce: () =>
      Promise.allSettled(groups.map((group) => group.allReduce(new Float32Array(8), { name: 'bucket' }))),
    dropAndAnswerHeartbeats() {
      sockets.forEach((socket) => socket.unpipe().resume());
      pongs = setInterval(() => sockets.forEach((socket) => socket.write(PONG)), 100);
    },
    async [Symbol.asyncDispose]() {
      clearInterval(pongs);
      for (const group of groups) await group[Symbol.asyncDispose]();
      sockets.forEach((socket) => socket.destroy());
      proxy.close();
    },
  };
}

it.concurrent(
  'ends the group when frames are held back on a connection whose heartbeats are still answered',
  async () => {
    await using pair = await pairWithProxy(0);
    expect(await pair.allReduce()).toMatchObject([{ status: 'fulfilled' }, { status: 'fulfilled' }]);
    pair.dropAndAnswerHeartbeats();
    expect(await pair.allReduce()).toEqual([
      { status: 'rejected', reason: failure('CIRCLET_COLLECTIVE_ABORTED') },
      { status: 'rejected', reason: failure({ code: 'CIRCLET_COLLECTIVE_FRAMES_LOST', peer: 0 }) },
    ]);
  },
);

it.concurrent('loses a peer whose liveness connection answers with heartbeats that are not encrypted', async () => {
  await using pair = await pairWithProxy(LIVENESS_INDEX);
  pair.dropAndAnswerHeartbeats();
  await expect(pair.groups[0]!.barrier({ name: 'alone' })).rejects.toThrow(
    failure({ code: 'CIRCLET_COLLECTIVE_PEER_LOST', peer: 1 }),
  );
});

it.concurrent('waits for a peer that is late for longer than the timeout', async () => {
  await using pair = await pairWithProxy(0);
  const sums = pair.groups.map(async (group) => {
    await new Promise((resolve) => setTimeout(resolve, group.rank * (PEER_TIMEOUT_MS + 2_500)));
    const values = Float32Array.of(1, 2);
    await group.allReduce(values, { name: 'bucket' });
    return [...values];
  });
  expect(await Promise.all(sums)).toEqual([
    [2, 4],
    [2, 4],
  ]);
});
