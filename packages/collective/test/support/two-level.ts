import { expect } from 'vitest';
import type { Group } from '../../src/index.ts';
import { sumOver, value } from './compliance.ts';

/** Checks an all-gather of each type, a reduce-scatter and a maximum against their definitions. */
export async function expectExactOps(group: Group, counts: readonly number[], lane: 'bulk' | 'urgent'): Promise<void> {
  const { rank, size } = group;
  const total = counts.reduce((sum, count) => sum + count, 0);
  const begin = counts.slice(0, rank).reduce((sum, count) => sum + count, 0);
  const range = (from: number, length: number): number[] => Array.from({ length }, (_, index) => from + index);
  const own = range(begin, counts[rank] as number);
  for (const Type of [Float32Array, Int32Array, Uint8Array]) {
    const gathered = await group.allGather(new Type(own), counts, { name: Type.name, lane });
    expect(gathered).toEqual(new Type(range(0, total)));
    // A message that still read this memory would now spoil a peer's result.
    gathered.fill(7);
  }
  const input = Float32Array.from(range(0, total), (index) => value(rank, index));
  const buffer = input.slice();
  const sums = await group.reduceScatter(buffer, counts, { name: 'scatter', lane });
  expect([...sums]).toEqual(own.map((index) => sumOver(size, index)));
  expect(buffer).toEqual(input);
  buffer.fill(NaN);
  const maxima = Float32Array.from(range(0, total), (index) => -1.001 - ((rank + index) % size));
  await group.allReduce(maxima, { name: 'max', operation: 'max', wire: 'bf16', lane });
  expect(maxima).toEqual(new Float32Array(total).fill(-1.001));
}
