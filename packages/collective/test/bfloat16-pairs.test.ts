import { expect, it } from 'vitest';
import { memoryGroups } from '../src/index.ts';
import { bfloat16PairReducer, scalarReducer } from '../src/reducer.ts';
import { defaultReducer } from '../src/wasm-reducer.ts';
import { onAllRanks, transports } from './support/groups.ts';

function pairsOf(values: Float32Array): Float32Array {
  const packed = new Uint16Array(values.length);
  scalarReducer.pack(packed, values);
  return new Float32Array(packed.buffer);
}

function valuesOf(pairs: Float32Array): Float32Array {
  const values = new Float32Array(2 * pairs.length);
  scalarReducer.unpack(values, new Uint16Array(pairs.buffer));
  return values;
}

it.each([scalarReducer, defaultReducer()])(
  'accumulates in float32 and keeps NaN to its own half with $name',
  (reducer) => {
    // In bfloat16, 256 + 1 is 256.
    const ones = pairsOf(Float32Array.of(1, 1, 1, 1));
    const target = ones.slice();
    bfloat16PairReducer(reducer).add(target, pairsOf(Float32Array.of(256, NaN, -Infinity, 2)), ones, ones, ones);
    expect([...valuesOf(target)]).toEqual([260, NaN, -Infinity, 6]);
  },
);

it('adds every bfloat16 in one kernel as plain JavaScript does', () => {
  const every = Uint16Array.from({ length: 65_538 }, (_, index) => index);
  for (const other of [0, 0x8000, 1, 0x3f81, 0x7f7f, 0x7f80, 0xff80, 0x7fc0]) {
    const [fused, plain] = [defaultReducer(), scalarReducer].map((reducer) => {
      const target = new Float32Array(every.slice().buffer);
      bfloat16PairReducer(reducer).add(target, new Float32Array(every.map(() => other).buffer));
      return valuesOf(target);
    }) as [Float32Array, Float32Array];
    expect(fused.findIndex((sum, index) => !Object.is(sum, plain[index]))).toBe(-1);
  }
});

it.each([
  { way: 'a ring', groups: () => memoryGroups(3, { generation: 1, algorithm: 'ring' }) },
  { way: 'halving and doubling', groups: () => memoryGroups(3, { generation: 1, algorithm: 'halving-doubling' }) },
  { way: 'shared memory', groups: () => transports['shared memory'](3) },
])('sums pairs over $way', async ({ groups }) => {
  // These integers and their sums are exact in bfloat16.
  const valuesAt = (factor: number): Float32Array =>
    Float32Array.from({ length: 100_002 }, (_, index) => factor * ((index % 41) - 20));
  const sums = await onAllRanks(await groups(), async (group) => {
    const pairs = pairsOf(valuesAt(group.rank + 1));
    await group.allReduce(pairs, { name: 'pairs', bf16Pairs: true });
    return valuesOf(pairs);
  });
  const expected = valuesAt(6);
  expect(sums.map((sum) => sum.findIndex((value, index) => value !== expected[index]))).toEqual([-1, -1, -1]);
});

it('refuses a mean of pairs', async () => {
  const [group] = memoryGroups(1, { generation: 1 });
  const mean = group?.allReduce(new Float32Array(1), { name: 'pairs', bf16Pairs: true, operation: 'mean' });
  await expect(mean).rejects.toMatchObject({ name: 'CollectiveArgumentError' });
});
