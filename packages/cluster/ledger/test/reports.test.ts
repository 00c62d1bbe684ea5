import { memoryStore, rechained, stored } from '@circlet/testing/ledger';
import { describe, expect, it } from 'vitest';
import { keepLedger } from '../src/keep-ledger.ts';
import type { LedgerRecord } from '../src/record.ts';
import { first, HEADER, plan, resumed, second } from './support/records.ts';

const NAN = { loss: Number.NaN, gradientNorm: 1 };
const image = (position: number) => ({ position, image: `a${position}`, replacement: 'b', reason: 'torn' });
const at = (generation: number, step: number, batches = step) => ({
  folder: 'run',
  workers: 2,
  generation,
  step,
  batches,
  plan,
});

/** Returns a keeper that continues these records, and what it adds, syncs and tells. */
function keeperAfter(records: readonly LedgerRecord[], options: { readonly isSameRun?: boolean } = {}) {
  const history = rechained([HEADER, ...records]);
  const [file, clock] = [memoryStore(history), { nowMs: 0 }];
  const added = () => stored(file.text).records.slice(1 + records.length);
  const [told, synced]: [number[][], number[]] = [[], []];
  const keeper = keepLedger({
    store: { ...file, sync: () => void synced.push(added().length) },
    previous: stored(history),
    nowMs: () => clock.nowMs,
    told: (...progress) => void told.push(progress),
    ...options,
  });
  return { keeper, added, told, synced, clock };
}

describe("the workers' reports", () => {
  it('count once, although every rank sends them', () => {
    const { keeper, added } = keeperAfter([]);
    for (const report of [
      () => keeper.begin(at(1, 0)),
      () => keeper.replaced([image(1), image(2)]),
      () => keeper.refused({ step: 0, batch: 0, ...NAN }),
    ]) {
      report();
      report();
    }
    expect(added()).toEqual([first.began(0), first.replaced(1), first.replaced(2), first.refused(0)]);
  });

  it('name a corrupt image once, also after a resume, and again only if that record was rolled back', () => {
    const again = (drawn: number, position: number) => ({ ...image(drawn), position });
    const { keeper, added } = keeperAfter([first.began(0), first.replaced(1), first.replaced(5), first.trained(0, 2)]);
    keeper.begin(at(1, 1));
    keeper.replaced([again(1, 4), image(5), again(5, 9), image(10), again(10, 11)]);
    keeper.begin(at(2, 2));
    keeper.replaced([again(1, 8), again(5, 9), image(10)]);
    const listed = added().flatMap((record) =>
      record.kind === 'replaced' ? [[record.generation, record.position]] : [],
    );
    expect(listed).toEqual([
      [1, 5],
      [1, 10],
      [2, 10],
    ]);
  });

  it('count for nothing before a generation has begun', () => {
    const { keeper, added } = keeperAfter([]);
    keeper.refused({ step: 0, batch: 0, ...NAN });
    keeper.account({ batches: 2, refused: [] });
    keeper.tick();
    keeper.record();
    expect(added()).toEqual([]);
  });

  it("are made up for from a survivor's count if they were lost with a rank", () => {
    const { keeper, added } = keeperAfter([]);
    keeper.begin(at(1, 0));
    keeper.trained({ step: 0, batch: 0 });
    keeper.account({ batches: 5, refused: [{ step: 2, batch: 2, ...NAN }] });
    keeper.record();
    expect(added()).toEqual([first.began(0), first.trained(0, 2), first.refused(2), first.trained(2, 4, 1)]);
  });

  it('are rolled back once, however often the job resumes from the same step, and the progress says so', () => {
    const { keeper, added, told } = keeperAfter([]);
    keeper.begin(at(1, 0));
    keeper.account({ batches: 4, refused: [{ step: 3, batch: 3, ...NAN }] });
    keeper.begin(at(2, 1));
    keeper.begin(at(3, 1));
    expect(added().filter(({ kind }) => kind === 'abandoned')).toEqual([second.abandoned([1, 3], [4, 16])]);
    expect(told.map(([position]) => position)).toEqual([0, 4, 8, 12, 16, 4, 4]);
    expect(told.map(([, numLostSteps]) => numLostSteps)).toEqual([0, 0, 0, 0, 0, 2, 0]);
  });

  it('are on the disk before a checkpoint and at the end', () => {
    const { keeper, synced } = keeperAfter([]);
    keeper.begin(at(1, 0));
    keeper.trained({ step: 0, batch: 0 });
    keeper.record();
    keeper.end('stopped');
    expect(synced).toEqual([2, 3]);
  });

  it('wait in memory for ten minutes from the oldest of them', () => {
    const { keeper, added, clock } = keeperAfter([]);
    keeper.begin(at(1, 0));
    for (let step = 0; step < 5; step++) {
      clock.nowMs += 300_000;
      keeper.trained({ step, batch: step });
      keeper.tick();
    }
    expect(added()).toEqual([first.began(0), first.trained(0, 3)]);
  });
});

describe('a coordinator that takes over from a killed one', () => {
  it('continues its generation, and records only what that has not', () => {
    const earlier = [
      first.began(0),
      first.replaced(9),
      first.trained(0, 1),
      second.began(1),
      second.replaced(5),
      second.trained(1, 2),
    ];
    const { keeper, added } = keeperAfter(earlier, { isSameRun: true });
    keeper.begin(at(2, 1));
    keeper.replaced([image(5), image(9)]);
    keeper.account({ batches: 4, refused: [] });
    keeper.end('stopped');
    expect(added()).toEqual([second.replaced(9), second.trained(2, 4), second.ended(4, 'stopped', { replaced: 3 })]);
  });

  it('does not take the replacements of an earlier run for its own', () => {
    const { keeper, added } = keeperAfter([first.began(0), first.replaced(1), resumed.began(0)], { isSameRun: true });
    keeper.replaced([image(1)]);
    keeper.end('failed');
    expect(added()).toEqual([resumed.replaced(1), resumed.ended(0, 'failed', { replaced: 1 })]);
  });

  it('adds nothing to a run that has ended', () => {
    const { keeper, added } = keeperAfter([first.began(0), first.ended(0, 'stopped')], { isSameRun: true });
    keeper.trained({ step: 0, batch: 0 });
    keeper.end('failed');
    expect(added()).toEqual([]);
  });
});
