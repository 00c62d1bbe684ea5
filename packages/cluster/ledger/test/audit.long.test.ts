import { GLOBAL_BATCH, rechained, stored } from '@circlet/testing/ledger';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Audit, auditLedger } from '../src/audit.ts';
import { readLedger } from '../src/format.ts';
import type { LedgerRecord, Range } from '../src/record.ts';
import { live, recipe, scripts } from './support/jobs.ts';

const audit = (text: string): Audit => auditLedger(recipe, stored(text));

describe('auditLedger', () => {
  describe('a tampered ledger with valid checksums', () => {
    /** Every record but the first, which is never at stake. */
    const place = (records: readonly LedgerRecord[]) => fc.integer({ min: 1, max: records.length - 1 });
    const doctorings: readonly [
      name: string,
      change: (records: readonly LedgerRecord[], at: number) => LedgerRecord[],
    ][] = [
      ['dropped', (records, at) => records.toSpliced(at, 1)],
      ['doubled', (records, at) => records.toSpliced(at, 0, records[at] as LedgerRecord)],
      ['shifted by a batch', (records, at) => records.with(at, shifted(records[at] as LedgerRecord, GLOBAL_BATCH))],
      ['shifted by a position', (records, at) => records.with(at, shifted(records[at] as LedgerRecord, 1))],
      ['cut off from there on', (records, at) => records.slice(0, at)],
      ['of another generation', (records, at) => records.with(at, { ...records[at], generation: 7 } as LedgerRecord)],
    ];
    const isRenumbered = (record: LedgerRecord | undefined): boolean =>
      record !== undefined && 'generation' in record && record.generation === 7;
    it.each(doctorings)('is not proven: a record %s', async (_name, change) => {
      const cases = scripts.chain((runs) => {
        const { records } = stored(live(runs, true).text);
        return place(records).map((at) => ({ records, at }));
      });
      await fc.assert(
        fc.property(cases, ({ records, at }) => {
          const result = change(records, at);
          fc.pre(JSON.stringify(result) !== JSON.stringify(records));
          // Where an image was replaced is known by its own record alone; only that there was one can be held to a count.
          fc.pre(records[at]?.kind !== 'replaced' || result.length !== records.length);
          // Without a word of its end a run is as one whose coordinator was killed, which could not count either.
          fc.pre(records[at]?.kind !== 'replaced' || endsOf(records, at) !== undefined);
          fc.pre(records[at]?.kind !== 'ended' || at === records.length - 1 || result.length >= records.length);
          // A generation that trained nothing has nothing that its number could be held to: others before it may not have formed.
          const hasOwn = records[at + 1] !== undefined && records[at + 1]?.kind !== 'began';
          fc.pre(
            records[at]?.kind !== 'began' || hasOwn || result.length !== records.length || !isRenumbered(result[at]),
          );
          expect(audit(rechained(result)).isProven, JSON.stringify(records[at])).toBe(false);
        }),
        { numRuns: 300 },
      );
    });

    it('is not proven: a range one step longer or shorter at either end', () => {
      const { records } = stored(live([{ steps: 5, end: 'failed', lost: 2, refusedBefore: [] }], true).text);
      const ranges = records.flatMap((record, at) => ('steps' in record ? [{ record, at }] : []));
      expect(ranges.length).toBeGreaterThan(3);
      for (const { record, at } of ranges) {
        for (const [begin, end] of [
          [-1, 0],
          [1, 0],
          [0, -1],
          [0, 1],
        ] as const) {
          const steps: Range = [record.steps[0] + begin, record.steps[1] + end];
          const positions: Range = [record.positions[0] + begin * 4, record.positions[1] + end * 4];
          if (steps[0] < 0 || steps[0] >= steps[1]) continue;
          const changed = { ...record, steps, positions };
          const text = rechained(records.with(at, changed));
          expect(audit(text).isProven, `${JSON.stringify(record)} as ${JSON.stringify(changed)}`).toBe(false);
        }
      }
    });
  });

  it('is not proven if any bit of the file is flipped', async () => {
    const bytes = Buffer.from(live([{ steps: 5, end: 'killed', lost: 2, refusedBefore: [] }], true).text);
    await fc.assert(
      fc.property(fc.nat(8 * bytes.length - 1), (bit) => {
        const flipped = Buffer.from(bytes);
        flipped[bit >> 3] = (flipped[bit >> 3] as number) ^ (1 << (bit & 7));
        const isProven = (): boolean => {
          try {
            return auditLedger(recipe, readLedger('l', flipped)).isProven;
          } catch {
            return false; // The format's number: of a later release.
          }
        };
        expect(isProven()).toBe(false);
      }),
      { numRuns: 500 },
    );
  });
});

/** The end of the run that a record belongs to. */
function endsOf(records: readonly LedgerRecord[], at: number): LedgerRecord | undefined {
  const own = records[at];
  return records.find(
    (record) => record.kind === 'ended' && 'run' in (own ?? {}) && record.run === (own as { run: number }).run,
  );
}

function shifted(record: LedgerRecord, by: number): LedgerRecord {
  if ('positions' in record) {
    const [begin, end] = record.positions;
    return { ...record, positions: [begin + by, end + by] };
  }
  return 'position' in record ? { ...record, position: record.position + by } : record;
}
