import { memoryGroups } from '@circlet/collective';
import { describe, expect, it } from 'vitest';
import { createCommitFlags, type StepDecisions, type StepRequests } from '../src/step/commit-flags.ts';

const signal = new AbortController().signal;

const NOTHING: StepRequests = { stop: false, regroup: false, save: false };

/** Returns each rank's outcome after an all-reduce in bf16, the least precise wire format. */
function vote(
  voters: readonly { step?: number; hash?: number; requests?: Partial<StepRequests> }[],
): Promise<StepDecisions[]> {
  return Promise.all(
    memoryGroups(voters.length, { generation: 1 }).map(async (group) => {
      const { step = 5, hash = 0, requests } = voters[group.rank] ?? {};
      const replica = { numSlices: 4, tensorsOf: () => [], hash: () => Promise.resolve(Int32Array.of(-1, hash)) };
      const commitFlags = await createCommitFlags(group.size, { step, replica }, () => ({ ...NOTHING, ...requests }));
      commitFlags.mark();
      await group.allReduce(commitFlags.marks, { name: 'bucket', wire: 'bf16', signal });
      return commitFlags.outcome();
    }),
  );
}

describe('the outcome of the commit flags', () => {
  it.each([
    ['no rank requests anything', [{}, {}, {}], {}],
    ['one is asked to stop', [{}, { requests: { stop: true } }, {}], { stop: true }],
    [
      'two ranks make different requests',
      [{ requests: { regroup: true } }, { requests: { save: true } }, {}],
      { regroup: true, save: true },
    ],
    ['a single worker makes a request', [{ requests: { save: true } }], { save: true }],
    ['the last bit of one hash differs', [{}, {}, { hash: -(2 ** 31) }], { differ: true }],
    ['one is a step ahead', [{}, {}, { step: 6 }], { differ: true }],
  ])('%s: all ranks get the same result', async (_what, voters, expected) => {
    expect(await vote(voters)).toEqual(voters.map(() => ({ ...NOTHING, differ: false, ...expected })));
  });

  it('hashes another slice in every step, and none on a single worker', async () => {
    const asked: number[] = [];
    const replica = {
      numSlices: 3,
      tensorsOf: () => [],
      hash(slice: number) {
        asked.push(slice);
        return Promise.resolve(new Int32Array(2));
      },
    };
    for (let step = 0; step < 4; step++) await createCommitFlags(2, { step, replica }, () => NOTHING);
    await createCommitFlags(1, { step: 4, replica }, () => NOTHING);
    expect(asked).toEqual([0, 1, 2, 0]);
  });
});
