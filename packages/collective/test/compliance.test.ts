import { numRunsInTest } from '@circlet/testing/cases';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ALGORITHMS } from '../src/all-reduce/algorithm.ts';
import { QUICK_ALGORITHMS, sumOver, testCompliance, value } from './support/compliance.ts';
import { bitsOf, cutAt, inPairs, onAllRanks, transports } from './support/groups.ts';

describe.each(QUICK_ALGORITHMS)('%s', testCompliance);

describe('any all-reduce', () => {
  it('equals a plain sum for random algorithms, world sizes, lengths, chunk sizes and tensor splits, without leaks', async () => {
    await fc.assert(
      fc.property(
        fc.constantFrom(...ALGORITHMS),
        fc.integer({ min: 1, max: 17 }),
        fc.nat(200),
        fc.integer({ min: 4, max: 256 }),
        fc.array(fc.nat(200), { maxLength: 6 }),
        async (algorithm, size, length, bytes, cuts) => {
          const groups = await transports.memory(size, { algorithm, chunkBytes: bytes, hosts: inPairs(size) });
          const results = await onAllRanks(groups, async (group) => {
            const sums: number[][] = [];
            for (const turn of [0, 1]) {
              const buffer = Float32Array.from({ length }, (_, index) => value(group.rank, index + turn));
              await group.allReduce(cutAt(buffer, cuts), { name: `property${turn}` });
              sums.push([...buffer]);
              buffer.fill(NaN);
            }
            return sums;
          });
          for (const [first, second] of results) {
            expect(first).toEqual(Array.from({ length }, (_, index) => sumOver(size, index)));
            expect(second).toEqual(Array.from({ length }, (_, index) => sumOver(size, index + 1)));
          }
        },
      ),
      { numRuns: numRunsInTest(120) },
    );
  });

  it('gives all ranks the same bits, whatever the hosts, in both wire types', async () => {
    await fc.assert(
      fc.property(
        fc.constantFrom(...ALGORITHMS),
        fc.constantFrom('fp32' as const, 'bf16' as const),
        fc.array(fc.nat(3), { minLength: 2, maxLength: 12 }),
        fc.nat(100),
        fc.array(fc.nat(100), { maxLength: 4 }),
        async (algorithm, wire, hostOf, length, cuts) => {
          const size = hostOf.length;
          const hosts = [0, 1, 2, 3]
            .map((host) => hostOf.flatMap((of, rank) => (of === host ? [rank] : [])))
            .filter((ranks) => ranks.length > 0);
          const groups = await transports.memory(size, { algorithm, hosts, chunkBytes: 32 });
          const bits = await onAllRanks(groups, async (group) => {
            const buffer = Float32Array.from({ length }, (_, index) => Math.sin(index * 1.7 + group.rank));
            await group.allReduce(cutAt(buffer, cuts), { name: 'bits', wire, operation: 'mean' });
            buffer.forEach((got, index) => {
              const exact = hostOf.reduce((sum, _, rank) => sum + Math.sin(index * 1.7 + rank), 0) / size;
              // Each of at most `size` roundings to bf16 is 2^-9 of a partial sum of at most `size`; then the mean.
              expect(Math.abs(got - exact)).toBeLessThan(wire === 'fp32' ? 1e-6 : size * 2 ** -9);
            });
            return bitsOf(buffer);
          });
          expect(new Set(bits).size).toBe(1);
        },
      ),
      { numRuns: numRunsInTest(60) },
    );
  });

  it('gives the same bits with every algorithm for two ranks', async () => {
    const bits = await Promise.all(
      ALGORITHMS.map(async (algorithm) =>
        onAllRanks(await transports.memory(2, { algorithm, hosts: [[0], [1]] }), async (group) => {
          const buffer = Float32Array.from({ length: 101 }, (_, index) => Math.sin(index * 1.7 + group.rank));
          await group.allReduce(buffer, { name: 'bits', wire: 'bf16' });
          return bitsOf(buffer);
        }),
      ),
    );
    expect(new Set(bits.flat()).size).toBe(1);
  });
});
