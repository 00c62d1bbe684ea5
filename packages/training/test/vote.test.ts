import { memoryGroups } from '@circlet/collective';
import { describe, expect, it } from 'vitest';
import { stepBallot, type Vote, type Wishes } from '../src/step/step-commit.ts';

const signal = new AbortController().signal;

const NOTHING: Wishes = { stop: false, regroup: false, save: false };

/** What each of these ranks hears, with the wire that has the fewest digits. */
function vote(voters: readonly { step?: number; hash?: number; wishes?: Partial<Wishes> }[]): Promise<Vote[]> {
  return Promise.all(
    memoryGroups(voters.length, { generation: 1 }).map(async (group) => {
      const { step = 5, hash = 0, wishes } = voters[group.rank] ?? {};
      const replica = { numSlices: 4, tensorsOf: () => [], hash: () => Promise.resolve(Int32Array.of(-1, hash)) };
      const ballot = await stepBallot(group.size, { step, replica }, () => ({ ...NOTHING, ...wishes }));
      ballot.mark();
      await group.allReduce(ballot.marks, { name: 'bucket', wire: 'bf16', signal });
      return ballot.outcome();
    }),
  );
}

describe('the vote', () => {
  it.each([
    ['nobody objects', [{}, {}, {}], {}],
    ['one is asked to stop', [{}, { wishes: { stop: true } }, {}], { stop: true }],
    [
      'two have a wish each',
      [{ wishes: { regroup: true } }, { wishes: { save: true } }, {}],
      { regroup: true, save: true },
    ],
    ['one is alone with its wish', [{ wishes: { save: true } }], { save: true }],
    ['the last bit of one hash differs', [{}, {}, { hash: -(2 ** 31) }], { differ: true }],
    ['one is a step ahead', [{}, {}, { step: 6 }], { differ: true }],
  ])('%s: all hear the same', async (_what, voters, expected) => {
    expect(await vote(voters)).toEqual(voters.map(() => ({ ...NOTHING, differ: false, ...expected })));
  });

  it('asks for another slice in every step, and for none when the rank is alone', async () => {
    const asked: number[] = [];
    const replica = {
      numSlices: 3,
      tensorsOf: () => [],
      hash(slice: number) {
        asked.push(slice);
        return Promise.resolve(new Int32Array(2));
      },
    };
    for (let step = 0; step < 4; step++) await stepBallot(2, { step, replica }, () => NOTHING);
    await stepBallot(1, { step: 4, replica }, () => NOTHING);
    expect(asked).toEqual([0, 1, 2, 0]);
  });
});
