import { setImmediate as nextTurn } from 'node:timers/promises';
import { FRAME } from '@circlet/protocol';
import * as fc from 'fast-check';
import { afterEach, expect, it, vi } from 'vitest';
import { Pull } from 'zeromq';
import { memoryGroups } from '../src/index.ts';
import { MergeThread } from '../src/merge-thread.ts';
import { ChannelThread } from '../src/shared-memory/threads.ts';
import { pushLane } from '../src/zeromq/push-lane.ts';
import { inPairs } from './support/groups.ts';

afterEach(() => vi.restoreAllMocks());

it('an aborted all-reduce no longer writes to the buffer that it has given back', async () => {
  const cases = fc.record({
    size: fc.integer({ min: 2, max: 5 }),
    algorithm: fc.constantFrom('ring', 'halving-doubling', 'two-level'),
    numWaits: fc.integer({ min: 1, max: 60 }),
  });
  const property = fc.property(cases, async ({ size, algorithm, numWaits }) => {
    const onWait = () => void (--numWaits === 0 && groups.forEach((group) => group.abort('a worker was lost')));
    const groups = memoryGroups(size, { generation: 1, algorithm, hosts: inPairs(size), chunkBytes: 16, onWait });
    const reused = groups.map(async (group) => {
      const buffer = new Float32Array(256).fill(0.1);
      // In bf16, a chunk is encoded in place when its turn comes.
      await group.allReduce(buffer, { name: 'bucket', wire: 'bf16' }).catch(String);
      return buffer.fill(0.3);
    });
    const buffers = await Promise.all(reused);
    await nextTurn();
    for (const buffer of buffers) expect(new Set(buffer)).toEqual(new Set([Math.fround(0.3)]));
  });
  await fc.assert(property, { numRuns: 40 });
});

it('a frame is not sent if its op is aborted while the cipher reads it', async () => {
  const pull = new Pull({ linger: 0 });
  await pull.bind('tcp://127.0.0.1:*');
  const aborting = new AbortController();
  const protect = (header: Uint8Array, payload: Uint8Array) => {
    aborting.abort(new Error('a worker was lost'));
    return Promise.resolve<[Uint8Array, Uint8Array]>([header, payload]);
  };
  using push = pushLane({ lingerMs: 0, peerTimeoutMs: 60_000, keys: {}, protect, onQueued() {} });
  push.connect(pull.lastEndpoint!);
  const header = { kind: FRAME.DATA, generation: 1, rank: 0, sequence: 0, operation: 1, step: 0, offset: 0, total: 1 };
  const sent = push.send({ ...header, name: 'bucket' }, new Uint8Array(4), aborting.signal);
  await expect(sent.finally(() => pull.close())).rejects.toThrow('a worker was lost');
});

it('a merge thread whose trial fails is returned', async () => {
  const request = vi.spyOn(ChannelThread.prototype, 'request').mockRejectedValueOnce(new Error('no WebAssembly'));
  expect(await MergeThread.start()).toBeNull();
  expect(request).toHaveBeenLastCalledWith({ close: true });
});
