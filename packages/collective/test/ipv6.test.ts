import { networkInterfaces } from 'node:os';
import { expect, it } from 'vitest';
import { bindLanes, connectGroup } from '../src/index.ts';

const hasIPv6 = Object.values(networkInterfaces()).some((own) => own?.some(({ address }) => address === '::1'));

it.skipIf(!hasIPv6)('all-reduces over IPv6', async () => {
  const options = { host: '::1', sharedMemory: false, maxStreams: 1 };
  const bound = [await bindLanes(options), await bindLanes(options)];
  const endpoints = bound.map((own) => own.endpoints);
  expect(endpoints[0]?.[0]).toMatch(/^tcp:\/\/\[::1\]:\d+$/);
  const groups = await Promise.all(
    bound.map((own, rank) => connectGroup(own, { job: 'job', generation: 1, algorithm: 'ring', rank, endpoints })),
  );
  const buffers = groups.map((_, rank) => new Float32Array(9).fill(rank + 1));
  await Promise.all(groups.map((group, rank) => group.allReduce(buffers[rank] as Float32Array, { name: 'bucket' })));
  expect(buffers).toEqual([new Float32Array(9).fill(3), new Float32Array(9).fill(3)]);
  await Promise.all(groups.map((group) => group[Symbol.asyncDispose]()));
});
