// Gathers and moves the rows of a head whose memory is plain arrays, over real groups.
import { getEventListeners } from 'node:events';
import { join } from 'node:path';
import { type Group, memoryGroups } from '@circlet/collective';
import { MAX_WINDOW_VALUES, windowsOf } from '@circlet/collective/internal';
import { expect, it, vi } from 'vitest';
import { Gathering } from '../src/state/gather-rows.ts';
import { type Move, moveRows } from '../src/state/move-rows.ts';
import { rangeOf, type ShardedHead } from '../src/state/shard.ts';
import { readRows } from '../src/state/sharded-rows.ts';
import { saveModel } from '../src/state/trainer-checkpoint.ts';

const SIZE = { numClasses: 6, rowsPerClass: 1, dimension: 1 };

function shardOf(values: Float32Array) {
  const buffer = {
    read: (begin: number, into: Float32Array) => into.set(values.subarray(begin, begin + into.length)),
    write: (begin: number, piece: Float32Array) => values.set(piece, begin),
  };
  return { values, buffers: new Map([['weight', buffer]]), [Symbol.dispose]: vi.fn() };
}

/** Each value is ten times the step plus its class. */
function headAt(step: number, rank: number, size: number) {
  const shards: ReturnType<typeof shardOf>[] = [];
  const newShard = (place: ShardedHead['place'], valueAt: (position: number) => number) => {
    const { begin, end } = rangeOf(SIZE, place);
    shards.push(shardOf(Float32Array.from({ length: end - begin }, (_, at) => valueAt(begin + at))));
    return shards.at(-1);
  };
  const hold = () => Promise.resolve(newShard({ rank, size }, (position) => 10 * step + position));
  const allocate = (place: ShardedHead['place']) => newShard(place, () => NaN);
  const head = { ...SIZE, hold, copy: hold, allocate, freeReserve: vi.fn() } as unknown as ShardedHead;
  return { head, shards, areFreed: () => shards.map((shard) => shard[Symbol.dispose].mock.calls.length > 0) };
}

/** Returns the gatherings of two ranks whose group has failed. A run that goes back to a checkpoint repeats their label. */
async function interrupted(step: number, generation: number, outlivesGroup = true) {
  const groups = memoryGroups(2, { generation });
  const heads = groups.map(({ rank }) => headAt(step, rank, 2));
  const gatherings = await Promise.all(
    groups.map((group) => Gathering.start(heads[group.rank]!.head, group, 'checkpoint', { outlivesGroup })),
  );
  for (const group of groups) group.abort('reset');
  return { reader: gatherings[0]!, other: gatherings[1]!, heads };
}

const continueWith = (...gatherings: (Gathering | null)[]) =>
  Promise.all(
    memoryGroups(gatherings.length, { generation: 9 }).map((group) =>
      Gathering.continueIn(group, gatherings[group.rank]!),
    ),
  );

async function readAll({ tensors }: Gathering): Promise<number[]> {
  const values: number[] = [];
  for await (const piece of tensors.get('weight')!.values as AsyncIterable<Float32Array>) values.push(...piece);
  return values;
}

it("continues a gathering with its own copies, and never with another generation's", async () => {
  const [stale, { reader, other, heads }] = await Promise.all([interrupted(1, 1), interrupted(2, 2)]);
  const reading = readAll(reader);
  await continueWith(reader, stale.other, null, other);
  expect(await reading).toEqual([20, 21, 22, 23, 24, 25]);
  await Promise.all([reader.ended, other.ended]);
  expect([reader.fraction, stale.other.hasEnded]).toEqual([1, true]);
  expect(heads.map(({ areFreed }) => areFreed())).toEqual([[true], [true]]);
});

it.each<[string, (own: Awaited<ReturnType<typeof interrupted>>) => Promise<unknown>]>([
  ['a copy is gone', ({ reader }) => continueWith(reader, null)],
  ['a copy has ended', ({ reader, other }) => other.end().then(() => continueWith(reader, other))],
  ['its reader is not rank 0', ({ reader, other }) => continueWith(other, reader)],
  ['it is abandoned', ({ reader }) => Promise.resolve(reader.abandon())],
  ['it is ended', ({ reader }) => reader.end()],
])('fails a gathering that waits for the next group if %s', async (_when, act) => {
  const own = await interrupted(1, 1);
  const reading = readAll(own.reader).catch((error: unknown) => error);
  await act(own);
  expect(await reading).toBeInstanceOf(Error);
  expect(own.reader.failure).toBe(await reading);
});

it('frees a copy in the next group if its reader has ended meanwhile, and at once if it does not outlive its group', async () => {
  const { reader, other } = await interrupted(1, 1);
  await reader.end();
  expect(other.hasEnded).toBe(false);
  await continueWith(reader, other);
  expect([other.hasEnded, (await interrupted(1, 1, false)).other.hasEnded]).toEqual([true, true]);
});

it('frees its copy if the group fails before all ranks have theirs', async () => {
  const [group] = memoryGroups(2, { generation: 1 }) as [Group];
  const { head, areFreed } = headAt(1, 0, 2);
  group.abort('reset');
  await expect(Gathering.start(head, group, 'checkpoint', { outlivesGroup: true })).rejects.toThrow('reset');
  expect(areFreed()).toEqual([true]);
});

it('lets no rank read a copy that is freed', async () => {
  const groups = memoryGroups(2, { generation: 1 }) as [Group, Group];
  const start = (group: Group) => Gathering.start(headAt(1, group.rank, 2).head, group, 'checkpoint', {});
  const [reader, other] = await Promise.all([start(groups[0]), start(groups[1])]);
  await other.end();
  await expect(readAll(reader)).rejects.toThrow();
});

it('stops watching its group once it has ended', async () => {
  const groups = memoryGroups(2, { generation: 1 }) as [Group, Group];
  const listeners = (): unknown[] => getEventListeners(windowsOf(groups[1]).signal, 'abort');
  const before = listeners();
  const start = (group: Group) => Gathering.start(headAt(1, group.rank, 2).head, group, 'checkpoint', {});
  await Promise.all((await Promise.all(groups.map(start))).map((gathering) => gathering.end()));
  expect(listeners()).toEqual(before);
});

it('frees the rows of all ranks and the snapshot if the model cannot be written', async () => {
  const heads = [0, 1].map((rank) => headAt(1, rank, 2));
  const held = { step: 1, tensors: new Map(), [Symbol.dispose]: vi.fn() };
  const saving = memoryGroups(2, { generation: 1 }).map((group) => {
    const trainer = { head: { ...heads[group.rank]!.head, names: [] }, hold: () => held };
    return saveModel(trainer as never, group, join(import.meta.filename, 'below a file'));
  });
  expect((await Promise.allSettled(saving)).map(({ status }) => status)).toEqual(['rejected', 'fulfilled']);
  expect(heads.map(({ areFreed }) => areFreed())).toEqual([[true], [true]]);
  expect(held[Symbol.dispose]).toHaveBeenCalledOnce();
});

it('reads no further rows of its own copy once it has ended', async () => {
  const { head, shards } = headAt(1, 0, 1);
  const gathering = await Gathering.start(head, null, 'checkpoint', {});
  const read = vi.spyOn(shards[0]!.buffers.get('weight')!, 'read');
  await gathering.end();
  await expect(readAll(gathering)).rejects.toThrow('has ended');
  expect(read).not.toHaveBeenCalled();
});

it('asks for four chunks at a time, and frees each that was taken', async () => {
  const [group] = memoryGroups(2, { generation: 1 }) as [Group];
  const free = vi.fn();
  const get = vi.spyOn(windowsOf(group), 'get').mockResolvedValue({ values: Float32Array.of(0), free });
  const size = { ...SIZE, dimension: MAX_WINDOW_VALUES };
  const holders = { size, group, ranks: [1], own: null, label: 'checkpoint' };
  const numHeld: number[] = [];
  for await (const _chunk of readRows(holders, 'weight', rangeOf(size, { rank: 0, size: 1 })))
    numHeld.push(get.mock.calls.length - free.mock.calls.length);
  expect(numHeld).toEqual([4, 4, 4, 3, 2, 1]);
});

/** The middle one of three holders leaves, so it is the last rank of the group. */
function handOver(commit: (group: Group) => Move['commit']) {
  const holders = [0, 2, 1];
  const heads = holders.map((shard) => headAt(1, shard, 3));
  const moving = memoryGroups(3, { generation: 1 }).map((group) =>
    moveRows(heads[group.rank]!.head, group, { holders, numShards: 2, commit: commit(group) }),
  );
  return { heads, outcomes: Promise.allSettled(moving) };
}

it("moves a leaver's rows, and frees the old ones only with the new", async () => {
  const { heads, outcomes } = handOver(() => (barriers) => barriers());
  const shards = (await outcomes).map((outcome) => (outcome as PromiseFulfilledResult<Disposable | null>).value);
  expect(heads.map(({ shards: [, next] }) => next && [...next.values])).toEqual([
    [10, 11, 12],
    [13, 14, 15],
    undefined,
  ]);
  expect(heads.map(({ areFreed }) => areFreed())).toEqual([[false, false], [false, false], [true]]);
  shards[0]![Symbol.dispose]();
  expect(heads[0]!.areFreed()).toEqual([true, true]);
  expect(heads[2]!.head.freeReserve).toHaveBeenCalled();
});

it('gives no rank its new rows if one gives the move up when all rows have arrived', async () => {
  const { heads, outcomes } = handOver((group) => (barriers) => {
    if (group.rank !== 1) return barriers();
    group.abort('a leaver cannot wait');
    throw new Error('given up');
  });
  expect((await outcomes).map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected']);
  expect(heads.flatMap(({ areFreed }) => areFreed())).not.toContain(false);
});
