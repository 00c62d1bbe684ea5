import { readFileSync, readSync, writeSync } from 'node:fs';
import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { bfloat16PairReducer } from '../src/reducer.ts';
import { bindLanes, connectGroup, type Group, scalarReducer } from '../src/index.ts';
import { evenSegments } from '../src/segments.ts';
import { createRegion, openRegion } from '../src/shared-memory/region.ts';
import { SharedMemory } from '../src/shared-memory/shared-memory.ts';
import { algorithms, bitsOf, cutAt, type MakeGroups, onAllRanks, transports } from './support/groups.ts';

function numMappings(): number {
  return readFileSync('/proc/self/maps', 'utf8').split('memfd:circlet').length - 1;
}

/** Returns each rank's bits after an all-reduce of seeded values. */
async function reduced(groups: readonly Group[], length: number, seed: number, cuts: readonly number[] = []) {
  return onAllRanks(groups, async (group) => {
    const buffer = Float32Array.from({ length }, (_, index) => Math.sin(seed + index * 1.7 + group.rank * 31));
    await group.allReduce(cutAt(buffer, cuts), { name: 'bits', operation: 'mean' });
    return bitsOf(buffer);
  });
}

describe.runIf(process.platform === 'linux')('shared memory', () => {
  it('is used only if every rank of the host has it', async () => {
    const groups = await transports['shared memory'](3);
    expect(groups.map(({ sharesMemory }) => sharesMemory)).toEqual([true, true, true]);
    await Promise.all(groups.map((group) => group[Symbol.asyncDispose]()));

    const bound = await Promise.all([bindLanes(), bindLanes({ sharedMemory: false }), bindLanes()]);
    const endpoints = bound.map((lanes) => lanes.endpoints);
    const mixed = await Promise.all(
      bound.map((lanes, rank) => connectGroup(lanes, { job: 'mixed', generation: 1, rank, endpoints })),
    );
    const sums = await onAllRanks(mixed, async (group) => {
      expect(group.sharesMemory).toBe(false);
      const buffer = new Float32Array(100_000).fill(group.rank + 1);
      await group.allReduce(buffer, { name: 'large' });
      return buffer.every((value) => value === 6);
    });
    expect(sums).toEqual([true, true, true]);
  });

  it('gives the bits of the ring', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 2, max: 5 }),
        fc.nat(300),
        fc.integer({ min: 16, max: 256 }),
        fc.nat(1000),
        fc.array(fc.nat(300), { maxLength: 6 }),
        fc.integer({ min: 1, max: 3 }),
        async (size, length, chunkBytes, seed, cuts, sharedMemoryThreads) => {
          const groups = await transports['shared memory'](size, { chunkBytes, sharedMemoryThreads });
          expect(groups.every(({ sharesMemory }) => sharesMemory)).toBe(true);
          const shared = await reduced(groups, length, seed, cuts);
          const ring = await reduced(await transports.memory(size, { chunkBytes }), length, seed);
          expect(shared).toEqual(ring);
        },
      ),
      { numRuns: 15 },
    );
  });

  it('gives the bits of the ring over many full-size pieces, with ranks that offer different thread counts', async () => {
    const length = 3_000_001;
    const reduce = (groups: readonly Group[]): Promise<Buffer[]> =>
      onAllRanks(groups, async (group) => {
        const buffer = new Float32Array(length);
        for (let index = 0; index < length; index++) buffer[index] = 1 / (1 + group.rank + (index % 1009));
        await group.allReduce(cutAt(buffer, [7, 1_234_567]), { name: 'large' });
        return Buffer.from(buffer.buffer);
      });
    const bound = await Promise.all([bindLanes(), bindLanes(), bindLanes()]);
    const common = { job: 'threads', generation: 1, endpoints: bound.map((lanes) => lanes.endpoints) };
    const groups = await Promise.all(
      bound.map((lanes, rank) => connectGroup(lanes, { ...common, rank, sharedMemoryThreads: 2 + rank })),
    );
    expect(groups.map(({ sharesMemory }) => sharesMemory)).toEqual([true, true, true]);
    const shared = await reduce(groups);
    const [ring] = await reduce(await transports.memory(3));
    expect(shared.map((bits) => bits.equals(ring as Buffer))).toEqual([true, true, true]);
  });

  it("runs the small ops of a sharded head's step on eight ranks in one hop each", async () => {
    const bound = await Promise.all(Array.from({ length: 8 }, () => bindLanes()));
    const common = { job: 'hops', generation: 1, endpoints: bound.map((lanes) => lanes.endpoints) };
    const hops = bound.map(() => 0);
    const groups = await Promise.all(
      bound.map((lanes, rank) =>
        connectGroup(lanes, { ...common, rank, onWait: ({ kind }) => (hops[rank]! += Number(kind === 'receive')) }),
      ),
    );
    await onAllRanks(groups, async (group) => {
      const each = (count: number): number[] => bound.map(() => count);
      const options = { name: 'head', lane: 'urgent' } as const;
      await group.allGather(new Int32Array(64), each(64), options);
      const embeddings = await group.allGather(new Float32Array(64 * 512), each(64 * 512), options);
      await group.allReduce(new Float32Array(1024), { ...options, operation: 'max' });
      await group.allReduce(new Float32Array(1536), options);
      await group.reduceScatter(embeddings, each(64 * 512), options);
      await group.allReduce(new Float32Array(4), options);
    });
    expect(hops).toEqual(bound.map(() => 6));
  });

  it('gives the results of the ring for any sequence of ops, which follow each other without a barrier', async () => {
    const kinds = ['sum', 'max', 'allGather', 'reduceScatter'] as const;
    const ops = fc.array(fc.record({ kind: fc.constantFrom(...kinds), count: fc.nat(40) }), { minLength: 30 });
    const special = [NaN, -0, 0, Infinity, -Infinity];
    await fc.assert(
      fc.property(fc.integer({ min: 3, max: 5 }), ops, fc.constantFrom('bulk', 'urgent'), async (size, list, lane) => {
        const run = (groups: readonly Group[]) =>
          onAllRanks(groups, (group) => {
            const results = list.map(async ({ kind, count }, turn) => {
              const counts = groups.map((_, rank) => Math.max(0, count - rank));
              const length = kind === 'allGather' ? counts[group.rank]! : counts.reduce((sum, each) => sum + each);
              const values = Float32Array.from({ length }, (_, index) => {
                const key = turn + 7 * index + 31 * group.rank;
                return special[key % 53] ?? Math.sin(key);
              });
              const options = { name: kind, lane };
              if (kind === 'allGather' || kind === 'reduceScatter')
                return [...(await group[kind](values, counts, options))];
              await group.allReduce(values, { ...options, operation: kind });
              return [...values];
            });
            return Promise.all(results);
          });
        const shared = await run(await transports['shared memory'](size, { chunkBytes: 32, sharedMemoryThreads: 2 }));
        expect(shared).toEqual(await run(await transports.memory(size)));
      }),
      { numRuns: 8 },
    );
  });

  it('adds bf16 pairs in the order of the ring, in float32, and rounds once', async () => {
    const [size, length] = [5, 4_001];
    // These are arbitrary bit patterns of similar magnitude, with every special value among them.
    const special = [0, 0x8000, 1, 0x7f7f, 0x7f80, 0xff80, 0x7fc0];
    const half = fc.oneof(
      { arbitrary: fc.integer({ min: 0x3c00, max: 0x4200 }), weight: 9 },
      fc.constantFrom(...special),
    );
    const drawn = await fc.sample(fc.array(half, { minLength: 2 * length, maxLength: 2 * length }), { numRuns: size });
    const inputs = drawn.map((halves) => new Float32Array(Uint16Array.from(halves).buffer));
    const expected = new Float32Array(length);
    for (const [owner, { begin, end }] of evenSegments(length, size).entries()) {
      const terms = inputs.map((_, turn) => (inputs[(owner + 1 + turn) % size] as Float32Array).slice(begin, end));
      const sum = terms.pop() as Float32Array;
      bfloat16PairReducer(scalarReducer).add(sum, ...terms);
      expected.set(sum, begin);
    }
    // The sign and payload of a NaN that comes out of a sum are unspecified.
    const halvesOf = ({ buffer }: Float32Array): number[] =>
      Array.from(new Uint16Array(buffer), (bits) => ((bits & 0x7fff) > 0x7f80 ? NaN : bits));
    const groups = await transports['shared memory'](size, { chunkBytes: 400, sharedMemoryThreads: 2 });
    await onAllRanks(groups, async (group) => {
      const pairs = inputs[group.rank] as Float32Array;
      await group.allReduce(pairs, { name: 'pairs', bf16Pairs: true });
      expect(halvesOf(pairs)).toEqual(halvesOf(expected));
    });
  });

  it.each(['abort', 'dispose'] as const)('stops its threads on %s while a peer is stuck', async (how) => {
    const numBefore = numMappings();
    const [waiting, stuck] = (await transports['shared memory'](2, { sharedMemoryThreads: 2 })) as [Group, Group];
    // Rank 1 passes the barrier of frames and then never starts its threads, so those of rank 0 wait for it.
    const run = Object.getOwnPropertyDescriptor(SharedMemory.prototype, 'run')?.value as SharedMemory['run'];
    const { promise: started, resolve: onStarted } = Promise.withResolvers<void>();
    using _spy = vi.spyOn(SharedMemory.prototype, 'run').mockImplementation(function (
      this: SharedMemory,
      context,
      ...rest
    ) {
      const trackLocalWait: typeof context.trackLocalWait = async (begin) => {
        if (context.rank === 1) return;
        const running = context.trackLocalWait(begin);
        onStarted();
        await running;
      };
      return run.call(this, { ...context, trackLocalWait }, ...rest);
    });
    const outcome = waiting.allReduce(new Float32Array(1_000_000), { name: 'stuck' }).catch((error: unknown) => error);
    await Promise.all([started, stuck.allReduce(new Float32Array(1_000_000), { name: 'stuck' })]);
    if (how === 'abort') stuck.abort('the test gave up');
    else await waiting[Symbol.asyncDispose]();
    expect(await outcome).toMatchObject({ code: 'CIRCLET_COLLECTIVE_ABORTED' });
    await Promise.all([waiting, stuck].map((group) => group[Symbol.asyncDispose]()));
    expect(numMappings()).toBe(numBefore);
  });

  it('rejects a thread count that it has no room for', async () => {
    using lanes = await bindLanes();
    const options = { job: 'threads', generation: 1, rank: 0, endpoints: [lanes.endpoints], sharedMemoryThreads: 5 };
    await expect(connectGroup(lanes, options)).rejects.toMatchObject({ code: 'CIRCLET_COLLECTIVE_ARGUMENT' });
  });

  it('gives the same bits as frames within the hosts of a two-level all-reduce, in both wire types', async () => {
    for (const wire of ['fp32', 'bf16'] as const) {
      const bits = await Promise.all(
        [
          ['two levels of frames over ZeroMQ', []] as const,
          ['two levels of shared memory and ZeroMQ', []] as const,
          ['two levels of shared memory and ZeroMQ', [3, 3, 40, 170, 171, 330]] as const,
        ].map(async ([name, cuts]) =>
          onAllRanks(await (algorithms[name] as MakeGroups)(5, { chunkBytes: 64 }), async (group) => {
            const buffer = Float32Array.from({ length: 333 }, (_, index) => Math.sin(index * 1.7 + group.rank * 31));
            await group.allReduce(cutAt(buffer, cuts), { name: 'bits', wire });
            return bitsOf(buffer);
          }),
        ),
      );
      expect(new Set(bits.flat()).size).toBe(1);
    }
  });

  it('carries many all-reduces one after the other, each of many pieces, while the urgent lane is busy too', async () => {
    const groups = await transports['shared memory'](3, { chunkBytes: 64 });
    await onAllRanks(groups, async (group) => {
      const bulk = Array.from({ length: 6 }, async (_, turn) => {
        const buffer = Float32Array.from({ length: 500 }, (_unused, index) => turn + index + group.rank);
        await group.allReduce(buffer, { name: `bucket${turn}` });
        expect([...buffer]).toEqual(Array.from({ length: 500 }, (_unused, index) => 3 * (turn + index) + 3));
        buffer.fill(NaN);
      });
      const urgent = Array.from({ length: 6 }, async (_, turn) => {
        const buffer = Float32Array.of(turn, group.rank);
        await group.allReduce(buffer, { name: `vote${turn}`, lane: 'urgent' });
        expect([...buffer]).toEqual([3 * turn, 3]);
      });
      await Promise.all([...bulk, ...urgent]);
    });
  });

  it('is unmapped when the group is disposed', async () => {
    const before = numMappings();
    const groups = await transports['shared memory'](4, { sharedMemoryThreads: 1 });
    // Each rank has a thread for each lane, which maps the memory of all four.
    expect(numMappings()).toBe(before + 32);
    await Promise.all(groups.map((group) => group[Symbol.asyncDispose]()));
    expect(numMappings()).toBe(before);
  });

  it('cannot be opened with a wrong token, a dead process or a malformed endpoint', () => {
    using region = createRegion();
    const endpoint = region?.endpoint ?? '';
    {
      using opened = openRegion(endpoint);
      const [written, read] = [Buffer.from('shared'), Buffer.alloc(6)];
      writeSync(opened?.descriptor ?? -1, written, 0, 6, 4096);
      readSync(region?.descriptor ?? -1, read, 0, 6, 4096);
      expect(read).toEqual(written);
    }
    const lastDigit = endpoint.endsWith('0') ? '1' : '0';
    expect(openRegion(endpoint.slice(0, -1) + lastDigit)).toBeNull();
    expect(openRegion(`memfd:4194304:3:${'0'.repeat(32)}`)).toBeNull();
    expect(openRegion('')).toBeNull();
    expect(openRegion('memfd:self:../../etc/passwd:00')).toBeNull();
  });
});
