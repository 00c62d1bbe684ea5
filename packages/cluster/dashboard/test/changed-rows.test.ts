import { describe, expect, it } from 'vitest';
import { changedRows, withChanges } from '../src/feed/changed-rows.ts';

describe('changedRows', () => {
  const before = [
    { id: 'a', step: 1 },
    { id: 'b', step: 1 },
    { id: 'c', step: 1 },
  ];
  it.each([
    [
      'none',
      [
        { id: 'a', step: 1 },
        { id: 'b', step: 1 },
        { id: 'c', step: 1 },
      ],
      0,
    ],
    [
      'one',
      [
        { id: 'a', step: 1 },
        { id: 'b', step: 2 },
        { id: 'c', step: 1 },
      ],
      1,
    ],
    ['one more', [...before, { id: 'd', step: 1 }], 1],
    ['the first is gone', before.slice(1), 2],
    ['all are gone', [], 0],
  ])('lists only the changed rows: %s', (_, now, numTold) => {
    const changes = changedRows(before, now);
    expect(changes.rows).toHaveLength(numTold);
    expect(withChanges(before, changes)).toEqual(now);
  });

  it('keeps the identity of unchanged rows', () => {
    const [first] = withChanges(
      before,
      changedRows(before, [
        { id: 'a', step: 1 },
        { id: 'b', step: 2 },
      ]),
    );
    expect(first).toBe(before[0]);
  });
});
