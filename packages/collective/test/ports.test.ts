import { expect, it } from 'vitest';
import { bindLanes } from '../src/index.ts';

it('binds only the given ports, and passes over those that are in use', async () => {
  const options = { host: '127.0.0.1', sharedMemory: false, maxStreams: 1 };
  using other = await bindLanes(options);
  const taken = other.endpoints.slice(0, 4).map((address) => Number(address.split(':').at(-1)));
  await expect(bindLanes({ ...options, ports: taken })).rejects.toThrow('all are in use');
  // Port 0 is always free.
  using lanes = await bindLanes({ ...options, ports: [...taken, 0] });
  expect(lanes.endpoints[0]).toMatch(/^tcp:\/\/127\.0\.0\.1:\d+$/);
});
