import { numRunsInTest } from '@circlet/testing/cases';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { countTraffic, type Group } from '../src/index.ts';
import { hostsOf } from '../src/topology.ts';
import { bitsOf, cutAt, onAllRanks, transports } from './support/groups.ts';
import { expectExactOps } from './support/two-level.ts';

const evenHosts = (numHosts: number, perHost: number): number[][] =>
  Array.from({ length: numHosts }, (_, host) => Array.from({ length: perHost }, (_, local) => host * perHost + local));

describe('ops in two levels', () => {
  it('are exact for any placement of the ranks and any counts', async () => {
    const anyRank = fc.record({ host: fc.nat(5), count: fc.nat(9) });
    await fc.assert(
      fc.property(fc.array(anyRank, { minLength: 1, maxLength: 20, size: 'max' }), async (ranks) => {
        const hosts = hostsOf(ranks.map(({ host }) => `tcp://${host}:1`));
        const counts = ranks.map(({ count }) => count);
        const groups = await transports.memory(ranks.length, { algorithm: 'two-level', hosts, chunkBytes: 32 });
        await onAllRanks(groups, (group) => expectExactOps(group, counts, 'urgent'));
      }),
      { numRuns: numRunsInTest(30) },
    );
  });

  it.each([4, 5, 7])('give all ranks of %i hosts the same mean in bf16', async (numHosts) => {
    const size = 2 * numHosts;
    const groups = await transports.memory(size, { algorithm: 'two-level', hosts: evenHosts(numHosts, 2) });
    const bits = await onAllRanks(groups, async (group) => {
      const buffer = Float32Array.from({ length: 101 }, (_, index) => Math.sin(index) * (1 + group.rank));
      await group.allReduce(buffer, { name: 'mean', wire: 'bf16', operation: 'mean' });
      const errors = buffer.map((mean, index) => Math.abs(mean / ((Math.sin(index) * (size + 1)) / 2) - 1));
      // A value is rounded at most once in each of three steps, and once as a result.
      expect(Math.max(...errors.subarray(1))).toBeLessThan(4 * 2 ** -8);
      return bitsOf(buffer);
    });
    expect(new Set(bits).size).toBe(1);
  });

  const [hosts, counts] = [evenHosts(6, 4), new Array<number>(24).fill(10)];
  const options = { name: 'counted' };
  it.each([
    ['an all-gather', 3, 1, (group: Group) => group.allGather(new Float32Array(10), counts, options)],
    ['a reduce-scatter', 3, 1, (group: Group) => group.reduceScatter(new Float32Array(240), counts, options)],
    ['an all-reduce', 6, 2, (group: Group) => group.allReduce(new Float32Array(240), options)],
  ])('take %s across six hosts in %i hops, with the fewest bytes', async (_name, hops, passes, op) => {
    const bytesByHost = hosts.map(() => (passes * 5 * 960) / 6);
    expect(await countTraffic({ hosts, algorithm: 'two-level' }, op)).toEqual({ hops, bytesByHost });
  });

  it('send between the hosts as much for shares that the caller has summed as for the whole buffer', async () => {
    const unequal = [...hosts.slice(0, -1), [20, 21, 22, 23, 24]];
    const traffic = await countTraffic({ hosts: unequal, algorithm: 'two-level' }, (group) =>
      group.allReduce(new Float32Array(240 / 4), { ...options, acrossHosts: true }),
    );
    expect(traffic).toEqual({ hops: 6, bytesByHost: hosts.map(() => (2 * 5 * 960) / 6) });
  });

  it('take a small urgent all-reduce across six hosts in three hops, with equal bits on all ranks', async () => {
    const bits = new Set<string>();
    const { hops } = await countTraffic({ hosts, algorithm: 'two-level' }, async (group) => {
      const buffer = Float32Array.from({ length: 101 }, (_, index) => Math.sin(index) * (1 + group.rank));
      await group.allReduce(cutAt(buffer, [7, 60]), { ...options, lane: 'urgent', operation: 'mean' });
      expect(Math.max(...buffer.map((mean, index) => Math.abs(mean - 12.5 * Math.sin(index))))).toBeLessThan(1e-5);
      bits.add(bitsOf(buffer));
    });
    expect([hops, bits.size]).toEqual([3, 1]);
  });

  it('gather into the array `out`, if it has the right type and length', async () => {
    await countTraffic({ hosts: evenHosts(2, 2), algorithm: 'two-level' }, async (group) => {
      const gather = (out: Int32Array | Float32Array) =>
        group.allGather(Int32Array.of(group.rank), [1, 1, 1, 1], { ...options, out });
      const out = new Int32Array(6).fill(9);
      await gather(out.subarray(1, 5));
      expect([...out]).toEqual([9, 0, 1, 2, 3, 9]);
      await expect(gather(out)).rejects.toThrow('Int32Array(4), got Int32Array(6)');
      await expect(gather(new Float32Array(4))).rejects.toThrow('got Float32Array(4)');
    });
  });

  it('give way to one ring if the user asks for it', async () => {
    const gather = (group: Group) => group.allGather(new Float32Array(10), counts, options);
    const { bytesByHost } = await countTraffic({ hosts, algorithm: 'ring' }, gather);
    expect(bytesByHost).toEqual(hosts.map(() => 23 * 40));
  });
});

describe('sending to the root', () => {
  it.each([1, 2, 3, 6, 8, 13])('reaches only rank 0 from each of %i ranks', async (size) => {
    await onAllRanks(await transports.memory(size, { chunkBytes: 16 }), async (group) => {
      const valuesOf = (rank: number): Uint8Array => Uint8Array.from({ length: 41 }, (_, index) => rank + index);
      for (let source = 0; source < size; source++) {
        const buffer = valuesOf(group.rank);
        await group.sendToRoot(buffer, source, { name: 'rows' });
        expect(buffer).toEqual(valuesOf(group.rank === 0 ? source : group.rank));
        buffer.fill(255);
      }
    });
  });

  it('takes the rows of eight hosts along a binomial tree', async () => {
    const { bytesByHost } = await countTraffic({ hosts: evenHosts(8, 4) }, async (group) => {
      for (let source = 0; source < group.size; source++)
        await group.sendToRoot(new Uint8Array(25), source, { name: 'rows' });
    });
    expect(bytesByHost).toEqual([0, 100, 200, 100, 400, 100, 200, 100]);
  });
});
