import { type Named, naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import type { LedgerRecord } from '../src/record.ts';
import { replay } from '../src/replay.ts';
import { first, HEADER, recordsOf, resumed, second } from './support/records.ts';

/** These are the records 1 to 3 of most ledgers here: five steps of four positions. */
const START = [HEADER, first.began(0), first.trained(0, 5)];

const order = (record: number, ...values: Named[]) => ({ kind: 'order', text: naming(`record ${record}`, ...values) });
const foreign = (record: number, ...values: Named[]) => ({ ...order(record, ...values), kind: 'foreign' });

describe('replay', () => {
  it.each<[string, LedgerRecord[]]>([
    ['a generation after one that could not form', [recordsOf(1, 3).began(5), recordsOf(1, 3).trained(5, 6)]],
    ['a resume after a crash', [resumed.began(5), resumed.trained(5, 6)]],
    [
      'a resume after a stop',
      [first.replaced(1), first.ended(5, 'stopped', { replaced: 1 }), resumed.began(5), resumed.ended(5)],
    ],
    ['a rollback to the start', [second.began(0), second.abandoned([0, 5], [0, 20]), second.trained(0, 1)]],
    [
      'a rollback over a skipped batch',
      [
        first.refused(5),
        first.trained(5, 7, 1),
        second.began(3),
        second.abandoned([3, 7], [12, 32]),
        second.trained(3, 4),
      ],
    ],
    [
      'a rollback of nothing but a skipped batch',
      [first.refused(5), second.began(5), second.abandoned([5, 5], [20, 24]), second.trained(5, 6)],
    ],
  ])('accepts %s', (_what, records) => {
    expect(replay([...START, ...records]).findings).toEqual([]);
  });

  it.each<[string, LedgerRecord[], object[]]>([
    ['a generation that begins twice', [first.began(5)], [order(4, 'began', 'generation 1 of run 1')]],
    ['a generation after the end of its run', [first.ended(5), second.began(5)], [order(5, 'generation 2 of run 1')]],
    ['a run that is missing', [recordsOf(3, 2).began(5)], [order(4, 'run 3', 'run 1')]],
    ['a step after the end of its run', [first.ended(5), first.trained(5, 6)], [order(5, 'had ended')]],
    [
      'a step of another generation',
      [second.trained(5, 6)],
      [{ ...foreign(4, 'generation 1', 'generation 2'), positions: [20, 24] }],
    ],
    ['a step of another run', [resumed.trained(5, 6)], [foreign(4, 'run 1', 'run 2')]],
    ['a step that is left out', [first.trained(6, 7, -1)], [order(4, 'step 5', 'step 6')]],
    ['a batch that is left out', [first.trained(5, 6, 1)], [order(4, 'position 20', 'position 24')]],
    ['a batch of another size', [{ ...first.trained(5, 7), positions: [20, 29] }], [foreign(4, 8, 9)]],
    ['two skipped batches in one record', [{ ...first.refused(5), positions: [20, 28] }], [foreign(4, 4, 8)]],
    ['a resume from beyond the records', [second.began(6), second.trained(6, 7)], [order(5, 24, 20)]],
    [
      'a resume from older weights without a rollback',
      [second.began(3), second.trained(3, 4), second.trained(4, 5)],
      [order(5, 12, 20)],
    ],
    [
      'a rollback that leaves later steps in place',
      [second.began(3), second.abandoned([3, 4], [12, 16]), second.trained(3, 4)],
      [order(6, 12, 20)],
    ],
    [
      'a rollback of positions that were not trained',
      [second.began(3), second.abandoned([3, 5], [12, 21])],
      [foreign(5, 'abandoned')],
    ],
    [
      'a rollback from elsewhere than the resume',
      [second.began(3), second.abandoned([2, 5], [8, 20])],
      [order(5, 'position 12')],
    ],
    [
      'a rollback after a step',
      [second.began(5), second.trained(5, 6), second.abandoned([5, 6], [20, 24])],
      [order(6, 'position 20')],
    ],
    [
      'a rollback that is not the first of its generation',
      [second.began(3), second.abandoned([4, 5], [16, 20]), second.abandoned([3, 4], [12, 16])],
      [order(5), order(6)],
    ],
    [
      'a rollback with the wrong first step',
      [second.began(3), second.abandoned([2, 5], [12, 20])],
      [order(5, '3 to 5', '2 to 5')],
    ],
    [
      'a rollback with the wrong last step',
      [second.began(3), second.abandoned([3, 6], [12, 20])],
      [order(5, '3 to 5', '3 to 6')],
    ],
    ['an end at another step', [first.ended(6, 'stopped', { shift: -1 })], [order(4, 'step 5', 'step 6')]],
    ['an end at another position', [first.ended(5, 'stopped', { shift: 1 })], [order(4, 'position 20', 'position 24')]],
    [
      'a replacement whose record is missing',
      [first.ended(5, 'stopped', { replaced: 3 })],
      [order(4, '3 replaced', 'got 0')],
    ],
  ])('finds %s', (_what, records, findings) => {
    expect(replay([...START, ...records]).findings).toMatchObject(findings);
  });

  it.each([
    ['a step', first.trained(0, 1), order(2, 'trained')],
    ['a resumed run', resumed.began(0), order(2, 'run 2', 'nothing')],
  ])('finds a ledger that begins with %s', (_what, record, finding) => {
    expect(replay([HEADER, record]).findings).toMatchObject([finding]);
  });

  it('finds a rollback before any generation, and goes on', () => {
    const records = [HEADER, first.abandoned([0, 1], [0, 4]), first.began(0)];
    expect(replay(records)).toMatchObject({ findings: [order(2)], generations: [{ run: 1 }] });
  });

  it('joins consecutive batches, but only those of one kind and generation', () => {
    const records = [
      first.trained(5, 6),
      first.refused(6),
      second.began(6, 1),
      second.refused(6, 1),
      second.trained(6, 8, 2),
    ];
    const next = recordsOf(2, 2);
    expect(replay([...START, ...records, next.began(8, 2), next.trained(8, 9, 2)]).surviving).toEqual([
      { kind: 'trained', run: 1, generation: 1, steps: [0, 6], positions: [0, 24] },
      { kind: 'refused', run: 1, generation: 1, steps: [6, 6], positions: [24, 28] },
      { kind: 'refused', run: 1, generation: 2, steps: [6, 6], positions: [28, 32] },
      { kind: 'trained', run: 1, generation: 2, steps: [6, 8], positions: [32, 40] },
      { kind: 'trained', run: 2, generation: 2, steps: [8, 9], positions: [40, 44] },
    ]);
  });
});
