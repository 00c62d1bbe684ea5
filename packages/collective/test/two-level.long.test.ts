import { createHash } from 'node:crypto';
import { describe, expect, it, vi } from 'vitest';
import type { CollectiveReport, Group, Wait } from '../src/index.ts';
import { ChannelThread } from '../src/shared-memory/threads.ts';
import { sumOver, value } from './support/compliance.ts';
import { algorithms, connected, cutAt, inPairs, type MakeGroups, onAllRanks, transports } from './support/groups.ts';
import { expectExactOps } from './support/two-level.ts';

const onHostsOfTwo = algorithms['two levels of shared memory and ZeroMQ'] as MakeGroups;

/** Starts all-reduces of these lengths at once, and checks their sums. */
async function reduceAtOnce(group: Group, lengths: readonly number[]): Promise<void> {
  const reduce = async (length: number, bucket: number): Promise<void> => {
    const buffer = Float32Array.from({ length }, (_, index) => value(group.rank, index + bucket));
    await group.allReduce(buffer, { name: `bucket${bucket}` });
    expect(buffer.findIndex((sum, index) => sum !== sumOver(group.size, index + bucket))).toBe(-1);
    buffer.fill(NaN);
  };
  await Promise.all(lengths.map(reduce));
}

describe.runIf(process.platform === 'linux')('hosts with shared memory', () => {
  // Nine ranks leave the last host with one, so the others have a surplus rank.
  it.each([8, 9])('run ops on both lanes at once on %i ranks', async (size) => {
    const counts = Array.from({ length: size }, (_, rank) => (rank * 53) % 200);
    const groups = await onHostsOfTwo(size, { chunkBytes: 256, sharedMemoryFromBytes: 64, sharedMemoryThreads: 2 });
    await onAllRanks(groups, async (group) => {
      // The shortest buffer takes the sockets, so it interrupts the pipeline.
      await Promise.all([
        reduceAtOnce(group, [3_000, 501, 2_000, 3, 999, 4_000]),
        expectExactOps(group, counts, 'urgent'),
      ]);
      await expectExactOps(group, counts, 'bulk');
      for (let source = 0; source < size; source++) {
        const rows = Float32Array.of(group.rank);
        await group.sendToRoot(rows, source, { name: 'rows' });
        expect(rows[0]).toBe(group.rank === 0 ? source : group.rank);
      }
    });
  });

  it('sum the next buckets within a host while the first waits for the network', async () => {
    const waits: Wait[] = [];
    const reports: CollectiveReport[] = [];
    const groups = await onHostsOfTwo(4, {
      onWait: (wait) => waits.push(wait),
      onCollective: (each) => reports.push(each),
    });
    const lengths = [1_000, 2_000, 3_000];
    const summedLocally = () => waits.filter(({ kind }) => kind === 'everybody').map(({ name }) => name);
    await onAllRanks(groups, async (group) => {
      if (group.rank >= 2) {
        await expect
          .poll(() => summedLocally().filter((name) => name === 'bucket2').length, { timeout: 60_000 })
          .toBe(2);
        expect(reports).toEqual([]);
      }
      await reduceAtOnce(group, lengths);
    });
    expect(reports).toHaveLength(12);
  });

  it('send the next buckets to another host before it has answered the first', async () => {
    const waits: Wait[] = [];
    const groups = await onHostsOfTwo(4, { onWait: (wait) => waits.push(wait) });
    const sentAcross = () => waits.filter(({ kind, peer }) => kind === 'send' && peer === 2).map(({ name }) => name);
    await onAllRanks(groups, async (group) => {
      if (group.rank >= 2) await expect.poll(sentAcross, { timeout: 60_000 }).toContain('bucket3');
      await reduceAtOnce(group, [4_000, 10, 3_000, 20]);
    });
  });

  // Two hosts form a ring, four exchange in pairs, and five use Bruck's algorithm. A host of one rank has no pipeline.
  it.each([
    [4, 'encrypted'],
    [5, 'plain'],
    [8, 'encrypted'],
    [9, 'encrypted'],
  ] as const)('keep the bits when %i %s ranks add overlapping buckets on a thread', async (size, mode) => {
    const kinds = [{ bf16Pairs: true }, { wire: 'bf16', operation: 'mean' }, { operation: 'max' }, {}] as const;
    // These words are finite both as float32 and as pairs of bfloat16.
    const words = Uint32Array.from(
      { length: 600_100 },
      (_, at) => (Math.imul(at, 2654435761) & 0x83ff83ff) | 0x38003800,
    );
    const digests = (groups: readonly Group[]) =>
      onAllRanks(groups, async (group) => {
        const buckets = [...kinds, ...kinds].map(async (options, index) => {
          const length = index < kinds.length ? 600_000 - index : index;
          const buffer = new Float32Array(words.slice(group.rank, group.rank + length).buffer);
          await group.allReduce(cutAt(buffer, [1_234]), { name: `bucket${index}`, ...options });
          const digest = createHash('sha1').update(buffer).digest('hex');
          buffer.fill(NaN);
          return digest;
        });
        const counts = groups.map((_, rank) => 50 + rank);
        for (let turn = 0; turn < 2; turn++) await expectExactOps(group, counts, 'urgent');
        return Promise.all(buckets);
      });
    const options = { algorithm: 'two-level', sharedMemoryFromBytes: 0, deadlockWarningMs: null } as const;
    const [expected] = await digests(await transports.memory(size, { ...options, hosts: inPairs(size) }));
    const wiring = { sharedMemory: true, isInPairs: true, mode, peerTimeoutMs: 600_000 };
    const groups = await connected(size, { ...options, sharedMemoryThreads: 2 }, wiring);
    using requests = vi.spyOn(ChannelThread.prototype, 'request');
    expect(await digests(groups)).toEqual(groups.map(() => expected));
    const codecs = requests.mock.calls.flatMap(([request]) => ('merge' in request ? [request.merge[0]] : []));
    expect(new Set(codecs)).toEqual(new Set(['sumPairs', 'bf16', 'maxFloats', 'sumFloats']));
  });

  it('reject all overlapping buckets when a rank aborts', async () => {
    const waits: Wait[] = [];
    const groups = await onHostsOfTwo(4, { onWait: (wait) => waits.push(wait) });
    await onAllRanks(groups, async (group) => {
      if (group.rank === 3) {
        await expect.poll(() => waits.some(({ name }) => name === 'bucket2'), { timeout: 60_000 }).toBe(true);
        return group.abort('the test gave up');
      }
      const buckets = [0, 1, 2].map((bucket) => group.allReduce(new Float32Array(1_000), { name: `bucket${bucket}` }));
      const aborted = { status: 'rejected', reason: { code: 'CIRCLET_COLLECTIVE_ABORTED', origin: 3 } };
      expect(await Promise.allSettled(buckets)).toMatchObject([aborted, aborted, aborted]);
    });
  });
});
