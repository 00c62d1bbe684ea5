import { failure, naming } from '@circlet/testing/matchers';
import { expect, it, vi } from 'vitest';
import { GroupAbortedError, type Group } from '../../src/index.ts';
import { algorithms, bitsOf, cutAt, type MakeGroups, onAllRanks } from './groups.ts';

/** Small enough that a buffer of a few hundred elements makes many chunks. */
const chunkBytes = 64;

/** Values whose sums are exact in float32 whatever the order. */
export const value = (rank: number, index: number): number => rank + 1 + (index % 97);

export const sumOver = (size: number, index: number): number => (size * (size + 1)) / 2 + size * (index % 97);

/** `test` checks these, which include each algorithm and each transport. `test-long` checks the other combinations. */
export const QUICK_ALGORITHMS: readonly string[] = [
  'a ring over ZeroMQ',
  'halving-doubling in memory',
  'two levels of shared memory and ZeroMQ',
];

/** Defines the tests that every entry of `algorithms` must pass. */
export function testCompliance(name: string): void {
  const make = algorithms[name] as MakeGroups;
  const sizes = name.endsWith('in memory') ? [1, 2, 3, 4, 5, 6, 7, 8, 17] : [1, 2, 3, 4, 7];

  it.each(sizes)('all-reduce sums over %i ranks, for lengths around the number of ranks and chunks', async (size) => {
    const groups = await make(size, { chunkBytes });
    const lengths = [0, 1, size - 1, size, size + 1, 16 * size + 3, 997];
    await onAllRanks(groups, async (group) => {
      for (const length of lengths) {
        const buffer = Float32Array.from({ length }, (_, index) => value(group.rank, index));
        await group.allReduce(buffer, { name: `length${length}` });
        expect([...buffer]).toEqual(Array.from({ length }, (_, index) => sumOver(size, index)));
        // The caller may do what it likes with the buffer from now on: a late send would carry this to the neighbour.
        buffer.fill(NaN);
      }
    });
  });

  it('gives every rank the same bits, in both wire types and for the mean', async () => {
    for (const wire of ['fp32', 'bf16'] as const) {
      for (const operation of ['sum', 'mean'] as const) {
        const groups = await make(5, { chunkBytes });
        const bits = await onAllRanks(groups, async (group) => {
          const buffer = Float32Array.from({ length: 333 }, (_, index) => Math.sin(index * 1.7 + group.rank));
          await group.allReduce(buffer, { name: 'bits', wire, operation });
          return { bits: bitsOf(buffer), first: buffer[7] as number };
        });
        expect(new Set(bits.map((b) => b.bits)).size).toBe(1);
        const exact = Array.from({ length: 5 }, (_, rank) => Math.sin(7 * 1.7 + rank)).reduce((a, b) => a + b, 0);
        const expected = operation === 'sum' ? exact : exact / 5;
        // bf16: each of the four hops and the owner round once, to 2^-9 of partial sums that are at most 5.
        expect(Math.abs((bits[0]?.first ?? NaN) - expected)).toBeLessThan(wire === 'fp32' ? 1e-5 : 5 * 5 * 2 ** -9);
      }
    }
  });

  it('sums a list of tensors as their concatenation, including empty ones', async () => {
    const lengths = [5, 0, 64, 1, 200, 3];
    for (const size of [1, 2, 5]) {
      const groups = await make(size, { chunkBytes });
      await onAllRanks(groups, async (group) => {
        let index = 0;
        const parts = lengths.map((length) => Float32Array.from({ length }, () => value(group.rank, index++)));
        await group.allReduce(parts, { name: 'parts' });
        const total = lengths.reduce((sum, length) => sum + length, 0);
        expect(parts.flatMap((part) => [...part])).toEqual(
          Array.from({ length: total }, (_, position) => sumOver(size, position)),
        );
        for (const part of parts) part.fill(NaN);
      });
    }
  });

  it('gathers segments of different lengths, of each element type', async () => {
    const counts = [3, 0, 5, 1];
    const groups = await make(4, { chunkBytes: 8 });
    await onAllRanks(groups, async (group) => {
      const floats = Float32Array.from({ length: counts[group.rank] ?? 0 }, (_, index) => group.rank * 10 + index);
      const gathered = await group.allGather(floats, counts, { name: 'floats' });
      expect([...gathered]).toEqual([0, 1, 2, 20, 21, 22, 23, 24, 30]);
      const integers = Int32Array.from(floats, (x) => -1 - x);
      expect([...(await group.allGather(integers, counts, { name: 'integers' }))]).toEqual([
        -1, -2, -3, -21, -22, -23, -24, -25, -31,
      ]);
      const bytes = Uint8Array.from(floats);
      expect([...(await group.allGather(bytes, counts, { name: 'bytes' }))]).toEqual([...gathered]);
    });
  });

  it('gathers and reduces large buffers of uneven lengths, which may be overwritten afterwards', async () => {
    const counts = [700_000, 3, 400_001];
    const groups = await make(3);
    await onAllRanks(groups, async (group) => {
      const own = new Float32Array(counts[group.rank] ?? 0).fill(group.rank + 1);
      const gathered = await group.allGather(own, counts, { name: 'large' });
      own.fill(NaN);
      const total = gathered.length;
      expect(gathered.indexOf(2)).toBe(700_000);
      expect(gathered.indexOf(3)).toBe(700_003);
      expect(gathered.lastIndexOf(1)).toBe(699_999);
      for (const wire of ['fp32', 'bf16'] as const) {
        const sum = gathered.slice();
        await group.allReduce(sum, { name: 'sum', wire });
        expect([sum[0], sum[700_000], sum[total - 1], sum.includes(NaN)]).toEqual([3, 6, 9, false]);
        sum.fill(NaN);
      }
    });
  });

  it('sums large buffers as bfloat16 repeatedly in the same memory', async () => {
    const groups = await make(3);
    // Small whole numbers: exact in bfloat16. More than 2 × 512 KiB for each rank, so that a barrier ends it and memory is lent.
    const whole = (rank: number, index: number, turn: number): number => rank + turn + (index % 37);
    await onAllRanks(groups, async (group) => {
      for (let turn = 0; turn < 4; turn++) {
        const length = 1_700_000 + 1_001 * turn;
        const buffer = new Float32Array(length);
        for (let index = 0; index < length; index++) buffer[index] = whole(group.rank, index, turn);
        await group.allReduce(cutAt(buffer, [3, 400_000, 1_699_000]), { name: `turn ${turn}`, wire: 'bf16' });
        const isWrong = (sum: number, index: number): boolean => sum !== 3 * whole(1, index, turn);
        expect(buffer.findIndex(isWrong)).toBe(-1);
        buffer.fill(NaN);
      }
    });
  });

  it('scatters sums to their owners and leaves the input as it was', async () => {
    const counts = [2, 5, 0];
    const groups = await make(3, { chunkBytes: 8 });
    const parts = await onAllRanks(groups, async (group) => {
      const buffer = Float32Array.from({ length: 7 }, (_, index) => value(group.rank, index));
      const before = [...buffer];
      const part = await group.reduceScatter(buffer, counts, { name: 'scatter' });
      expect([...buffer]).toEqual(before);
      return [...part];
    });
    expect(parts.flat()).toEqual(Array.from({ length: 7 }, (_, index) => sumOver(3, index)));
    expect(parts.map((part) => part.length)).toEqual(counts);
  });

  it('broadcasts from every root', async () => {
    const groups = await make(4, { chunkBytes });
    await onAllRanks(groups, async (group) => {
      for (let root = 0; root < 4; root++) {
        const buffer = Uint8Array.from({ length: 301 }, (_, index) => (group.rank === root ? index + root : 0));
        await group.broadcast(buffer, root, { name: `root${root}` });
        expect([...buffer]).toEqual(Array.from({ length: 301 }, (_, index) => (index + root) % 256));
        buffer.fill(255);
      }
    });
  });

  it('releases no rank from a barrier before the last has arrived', async () => {
    const groups = await make(3);
    let arrived = 0;
    await onAllRanks(groups, async (group) => {
      for (let turn = 0; turn < group.rank * 5; turn++) {
        await new Promise((resolve) => setImmediate(resolve));
      }
      arrived++;
      await group.barrier({ name: 'barrier' });
      expect(arrived).toBe(3);
    });
  });

  it('keeps lanes apart: an urgent collective ends while a bulk one waits for a late rank', async () => {
    const groups = await make(2);
    const { promise: late, resolve: release } = Promise.withResolvers<void>();
    await onAllRanks(groups, async (group) => {
      const bulk = (group.rank === 1 ? late : Promise.resolve()).then(async () => {
        const buffer = Float32Array.of(1);
        await group.allReduce(buffer, { name: 'bulk' });
        return buffer[0];
      });
      const urgent = Float32Array.of(2);
      await group.allReduce(urgent, { name: 'urgent', lane: 'urgent' });
      expect(urgent[0]).toBe(4);
      release();
      expect(await bulk).toBe(2);
    });
  });

  it('fails on all ranks with the reason when one aborts', async () => {
    const groups = await make(4);
    const failures = await onAllRanks(groups, async (group) => {
      const pending =
        group.rank === 2
          ? Promise.reject(new GroupAbortedError(2, 'disk on fire'))
          : group.allReduce(new Float32Array(10), { name: 'b0' });
      if (group.rank === 2) {
        group.abort('disk on fire');
      }
      const error: unknown = await pending.then(
        () => null,
        (e: unknown) => e,
      );
      // And it stays ended.
      await expect(group.barrier({ name: 'later' })).rejects.toBeInstanceOf(GroupAbortedError);
      return error;
    });
    for (const error of failures) {
      expect(error).toMatchObject({ code: 'CIRCLET_COLLECTIVE_ABORTED', origin: 2, reason: 'disk on fire' });
    }
  });

  it('names both sides when two ranks are in different collectives', async () => {
    const groups = await make(2);
    const failures = await onAllRanks(groups, (group) =>
      group.allReduce(new Float32Array(8), { name: group.rank === 0 ? 'left' : 'right' }).then(
        () => 'ended',
        (error: Error) => error.message,
      ),
    );
    expect(failures).toContainEqual(naming('left', 'right'));
    expect(failures).not.toContain('ended');
  });

  it('names both operations when one rank wants the sum and another the mean', async () => {
    const groups = await make(2);
    const failures = await onAllRanks(groups, (group) =>
      group.allReduce(new Float32Array(8), { name: 'b', operation: group.rank === 0 ? 'sum' : 'mean' }).then(
        () => 'ended',
        (error: Error) => error.message,
      ),
    );
    expect(failures).not.toContain('ended');
    expect(failures).toContainEqual(naming('kind 1', 'kind 2'));
  });

  it('fails on all ranks if a signal was aborted before the op started', async () => {
    const groups = await make(3);
    const failures = await onAllRanks(groups, (group) =>
      group
        .allReduce(new Float32Array(8), {
          name: 'b',
          ...(group.rank === 1 ? { signal: AbortSignal.abort(new Error('drained')) } : {}),
        })
        .catch((error: unknown) => error),
    );
    for (const error of failures) {
      expect(error).toMatchObject({ code: 'CIRCLET_COLLECTIVE_ABORTED', origin: 1, reason: 'drained' });
    }
  });

  it('names the silent neighbor, the bucket and the phase after the timeout', async () => {
    // Only what a rank waits for is on a clock of the test's own: forming and closing the group may take as long as they do.
    const groups = await make(2, { silenceMs: 60_000 });
    const [error] = await onAllRanks(groups, async (group) => {
      // Alive, connected, and never in the collective.
      if (group.rank === 1) return null;
      vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
      try {
        const pending = group.allReduce(new Float32Array(8), { name: 'bucket3' }).catch((error: unknown) => error);
        const deadline = AbortSignal.timeout(120_000);
        while (vi.getTimerCount() === 0) {
          if (deadline.aborted) throw new Error('The all-reduce set no timer within 120 s.');
          await new Promise((resolve) => setImmediate(resolve));
        }
        // Patience is less than twice that, wherever a rank stands.
        vi.advanceTimersByTime(120_000);
        return await pending;
      } finally {
        vi.useRealTimers();
      }
    });
    expect(error).toMatchObject({ code: 'CIRCLET_COLLECTIVE_PEER_SILENT', peer: 1 });
    expect((error as Error).message).toEqual(naming(/reduce-scatter|shared-memory|halving/, 'bucket3'));
  });

  it('rejects invalid arguments', async () => {
    const [group] = (await make(1)) as [Group];
    await expect(group.allGather(new Float32Array(2), [3], { name: 'x' })).rejects.toThrow(
      failure('CIRCLET_COLLECTIVE_ARGUMENT', 'allGather', 3, 2),
    );
    await expect(group.reduceScatter(new Float32Array(2), [1], { name: 'x' })).rejects.toThrow(
      failure('CIRCLET_COLLECTIVE_ARGUMENT', 'reduceScatter', 2, 1),
    );
    await expect(group.broadcast(new Float32Array(2), 1, { name: 'x' })).rejects.toThrow(
      failure('CIRCLET_COLLECTIVE_ARGUMENT', 'root', 1),
    );
    await group[Symbol.asyncDispose]();
  });
}
