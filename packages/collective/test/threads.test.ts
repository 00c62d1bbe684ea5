// These are the parts of the threads that races/threads.ts replaces.
import { Worker } from 'node:worker_threads';
import { HAS_PROC } from '@circlet/common/system';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { type Codec, type CodecName, codecsOf, merge } from '../src/codec.ts';
import { scalarReducer } from '../src/index.ts';
import { memoryTransports } from '../src/memory-transport.ts';
import { MergeThread } from '../src/merge-thread.ts';
import { ringGroup } from '../src/ring-group.ts';
import { Channel } from '../src/shared-memory/channel.ts';
import { loadLibC } from '../src/shared-memory/libc.ts';
import { createRegion } from '../src/shared-memory/region.ts';
import { addressOf, returnThread, takeThread } from '../src/shared-memory/threads.ts';
import { ON_THREAD_FROM_BYTES } from '../src/thresholds.ts';

afterEach(() => vi.restoreAllMocks());

it('a merge thread gives the bits of the main thread, for each codec and method', async () => {
  await using thread = (await MergeThread.start())!;
  const length = ON_THREAD_FROM_BYTES / 2 + 3;
  const [ours, theirs] = [1, 2].map((rank) =>
    new Float32Array(1 + length).map((_, index) => (index % 251) / rank - 60),
  );
  for (const [name, codec] of Object.entries(codecsOf(scalarReducer)) as [CodecName, Codec][]) {
    const payload = codec.roundAndEncodeCopy(theirs!.subarray(1));
    for (const method of ['addInto', 'addAndEncode', 'decodeInto'] as const) {
      const [actual, expected] = [ours!.slice(), ours!.slice()];
      await merge({ ...thread.attach(name, codec), [method]: expect.unreachable }, method, actual.subarray(1), payload);
      codec[method](expected.subarray(1), payload);
      // Only the encoded sums count, which are the first bytes.
      const end = method === 'addAndEncode' ? 4 + payload.length : undefined;
      const [got, wanted] = [actual, expected].map(({ buffer }) => Buffer.from(buffer).subarray(0, end));
      expect(got!.equals(wanted!), `${method} of ${name}`).toBe(true);
    }
  }
});

it('an urgent all-reduce does not queue behind the buckets on the merge thread', async () => {
  const attach = (_name: CodecName, codec: Codec) => ({ ...codec, onThread: expect.unreachable });
  const thread = { attach } as unknown as MergeThread;
  const sums = memoryTransports(2).map(async (transport) => {
    const buffer = new Float32Array(ON_THREAD_FROM_BYTES).fill(1);
    await ringGroup(transport, { generation: 1 }, thread).allReduce(buffer, { name: 'norm', lane: 'urgent' });
    return buffer.at(-1);
  });
  expect(await Promise.all(sums)).toEqual([2, 2]);
});

describe('a thread', () => {
  it('answers each request with its own outcome, and goes to the next group only when it has finished', async () => {
    const thread = takeThread();
    const requests = [thread.request({ run: undefined as never }), thread.request({ close: true })];
    const outcomes = Promise.allSettled([...requests, returnThread(thread)]);
    const other = takeThread();
    onTestFinished(() => returnThread(other));
    expect(other).not.toBe(thread);
    expect((await outcomes).map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled']);
  });

  it('rejects its pending and later requests when it exits', async () => {
    const thread = takeThread();
    vi.spyOn(Worker.prototype, 'postMessage').mockImplementation(function (this: Worker) {
      void this.terminate();
    });
    await expect(thread.request({ close: true })).rejects.toThrow('exited');
    await expect(thread.request({ close: true })).rejects.toThrow('exited');
  });
});

describe.runIf(HAS_PROC)('a channel that sleeps at a barrier', () => {
  /** Returns a function for each of two ranks, which all-gathers one value from each. */
  function twoRanks(cancelled: Int32Array) {
    const regions = [createRegion()!, createRegion()!];
    const endpoints = regions.map(({ endpoint }) => endpoint);
    return regions.map((region, rank) => {
      const channel = new Channel({ endpoints, rank, index: 0, barrier: 0, cancelled, spins: false });
      onTestFinished(() => [channel, region].forEach((each) => each[Symbol.dispose]()));
      return () => {
        const values = new Float32Array(2).fill(1 + rank);
        channel.run({
          reduceScatter: false,
          allGather: true,
          tensors: [{ begin: 0, end: 2, address: addressOf(values) }],
          segments: [0, 1].map((begin) => ({ begin, end: begin + 1 })),
          kernel: 'sumFloats',
          factor: 1,
          pieceLength: 1,
          numChannels: 1,
          slotLength: 1_024,
          channelsBefore: 0,
        });
        return [...values];
      };
    });
  }

  it('is woken by the last rank, and finishes even if that rank then leaves the group', () => {
    const cancelled = new Int32Array(1);
    const [first, second] = twoRanks(cancelled);
    const semPost = vi.spyOn(loadLibC()!, 'semPost');
    vi.spyOn(loadLibC()!, 'semWait').mockImplementationOnce(() => {
      expect(second!()).toEqual([1, 2]);
      cancelled[0] = 1;
    });
    expect(first!()).toEqual([1, 2]);
    expect(semPost).toHaveBeenCalledOnce();
  });

  it('gives up when its group fails', () => {
    const cancelled = new Int32Array(1);
    const [first] = twoRanks(cancelled);
    vi.spyOn(loadLibC()!, 'semWait')
      .mockImplementation(() => expect.unreachable())
      .mockImplementationOnce(() => void (cancelled[0] = 1));
    expect(first).toThrow('cancelled');
  });
});
