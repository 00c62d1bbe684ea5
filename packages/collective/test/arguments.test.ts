import { failure } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { memoryGroups } from '../src/index.ts';

const CODE = 'CIRCLET_COLLECTIVE_ARGUMENT';
const options = { name: 'op' };
const alone = () => memoryGroups(1, { generation: 1 })[0] ?? expect.unreachable();

it.each([
  ['Int32Array', Int32Array.of(1, 2)],
  ['Float64Array', Float64Array.of(1, 2)],
  ['Array', [1, 2]],
  ['ArrayBuffer', new ArrayBuffer(8)],
  ['undefined', undefined],
])('an op that adds asks for a Float32Array in place of %s, and the group stays usable', async (type, values) => {
  await using group = alone();
  const wrong = values as never;
  const calls = [
    () => group.allReduce(wrong, options),
    () => group.reduceScatter(wrong, [2], options),
    () => group.allReduceTree([wrong], { ...options, leaves: [{ first: 0, count: 1 }] }),
  ];
  for (const call of calls) await expect(call()).rejects.toThrow(failure(CODE, 'Float32Array.from', type));
  await group.allReduce([], options);
});

it('each buffer of a list is checked', async () => {
  await using group = alone();
  const list = [Float32Array.of(1), Int32Array.of(1)] as never;
  await expect(group.allReduce(list, options)).rejects.toThrow(failure(CODE, 'Int32Array'));
});

it('an op that copies asks for a typed array', async () => {
  await using group = alone();
  const plain = [1, 2] as never;
  const calls = [
    () => group.allGather(plain, [2], options),
    () => group.broadcast(plain, 0, options),
    () => group.sendToRoot(plain, 0, options),
  ];
  for (const call of calls) await expect(call()).rejects.toThrow(failure(CODE, 'typed array', 'Float32Array.from'));
});

it('missing and misspelled options are named', async () => {
  await using group = alone();
  const values = Float32Array.of(1);
  await expect(group.allReduce(values, undefined as never)).rejects.toThrow(failure(CODE, 'name'));
  for (const key of ['operation', 'wire', 'lane']) {
    await expect(group.allReduce(values, { ...options, [key]: 'avg' })).rejects.toThrow(failure(CODE, key, 'avg'));
  }
});
