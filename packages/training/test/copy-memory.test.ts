import { syncBuiltinESMExports } from 'node:module';
import timers, { setImmediate as nextTurn } from 'node:timers/promises';
import { MAX_WINDOW_VALUES } from '@circlet/collective/internal';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { CopyMemory, type Shard } from '../src/state/copy-memory.ts';
import { shardedHead } from '../src/state/shard.ts';

beforeEach(() => {
  vi.spyOn(timers, 'setTimeout').mockResolvedValue(undefined);
  syncBuiltinESMExports();
});
afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

/** Returns a shard of three chunks. */
function shardOf() {
  const [free, write] = [vi.fn(), vi.fn()];
  const buffer = { spec: { shape: [3, MAX_WINDOW_VALUES] }, read: vi.fn(), write, [Symbol.dispose]: free };
  const shard = { buffers: new Map([['weight', buffer]]), [Symbol.dispose]: free } as unknown as Shard;
  return { shard, buffer, free, write };
}

it('touches its memory in chunks, with pauses that do not keep the process alive', async () => {
  const { shard, write } = shardOf();
  using _memory = new CopyMemory(shard);
  await nextTurn();
  expect(write).toHaveBeenCalledTimes(3);
  expect(vi.mocked(timers.setTimeout).mock.calls).toEqual(Array(3).fill([2, undefined, { ref: false }]));
});

it.each<[string, (memory: CopyMemory) => unknown, number]>([
  ['freed', (memory) => memory[Symbol.dispose](), 0],
  ['filled with a copy', (memory) => memory.copyOf(shardOf().shard), 3],
])('stops touching memory that is %s', async (_what, act, numWrites) => {
  const { shard, write } = shardOf();
  act(new CopyMemory(shard));
  await nextTurn();
  expect(write).toHaveBeenCalledTimes(numWrites);
});

it('frees the source of a copy, and lends its memory to one copy at a time', () => {
  const [first, second, third] = [shardOf(), shardOf(), shardOf()];
  using memory = new CopyMemory(shardOf().shard);
  const copy = memory.copyOf(first.shard);
  memory.copyOf(second.shard);
  copy[Symbol.dispose]();
  memory.copyOf(third.shard);
  copy[Symbol.dispose]();
  memory.copyOf(second.shard);
  expect([first, second, third].map(({ free }) => free.mock.calls.length)).toEqual([1, 0, 1]);
});

it('frees memory that is in use only when it is given back', () => {
  const { shard, free } = shardOf();
  const memory = new CopyMemory(shard);
  const copy = memory.copyOf(shardOf().shard);
  memory[Symbol.dispose]();
  expect(free).not.toHaveBeenCalled();
  copy[Symbol.dispose]();
  expect(free).toHaveBeenCalledOnce();
});

function headOn(engine: object) {
  const variables = ['weight', 'momentum'].map((name) => ({ name, spec: { shape: [2, 1] }, write: vi.fn() }));
  const plan = { numClasses: 2, weightsPerClass: 1 };
  return shardedHead(engine as never, variables as never, plan as never, { rank: 0, size: 1 });
}

it('a head frees the tensors that it has held if the next one fails', async () => {
  const { buffer, free } = shardOf();
  const hold = vi.fn().mockResolvedValueOnce(buffer).mockRejectedValue(new Error('out of memory'));
  await expect(headOn({ hold }).hold()).rejects.toThrow('out of memory');
  expect(free).toHaveBeenCalledOnce();
});

it('a head frees its reserve before it allocates another shard', () => {
  const { buffer, free } = shardOf();
  const head = headOn({ allocate: () => buffer });
  head.reserveCopy();
  head.allocate(head.place);
  expect(free).toHaveBeenCalledTimes(2);
});

it('a head frees a shard that it has loaded', () => {
  const { buffer, free } = shardOf();
  const head = headOn({ allocate: () => buffer });
  head.load(head.allocate(head.place));
  expect(free).toHaveBeenCalledTimes(2);
});
