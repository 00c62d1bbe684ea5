import { firstInTest } from '@circlet/testing/cases';
import { GLOBAL_BATCH, memoryStore, planned, recipeOf, stored } from '@circlet/testing/ledger';
import { describe, expect, it } from 'vitest';
import { auditLedger } from '../src/audit.ts';
import { keepLedger } from '../src/keep-ledger.ts';
import type { LedgerRecord } from '../src/record.ts';

const recipe = recipeOf(1_000_000);
const beginning = { folder: 'run', workers: 2, generation: 1, step: 0, batches: 0, plan: planned(recipe) };
const kindsOf = (text: string): string[] => stored(text).records.map(({ kind }) => kind);
const trainedIn = (text: string): LedgerRecord[] => stored(text).records.filter(({ kind }) => kind === 'trained');

function kept() {
  const clock = { nowMs: 0 };
  const store = memoryStore();
  const keeper = keepLedger({ store, previous: null, nowMs: () => clock.nowMs });
  return { clock, store, keeper };
}

describe('keepLedger', () => {
  it('merges consecutive steps into one record, and syncs it before a checkpoint', () => {
    const { store, keeper } = kept();
    keeper.begin(beginning);
    for (let step = 0; step < 5; step++) keeper.trained({ step, batch: step });
    expect(kindsOf(store.text)).toEqual(['ledger', 'began']);
    keeper.record();
    expect(trainedIn(store.text)).toMatchObject([{ steps: [0, 5], positions: [0, 20] }]);
  });

  it('records a step once, whichever rank reports it', () => {
    const { store, keeper } = kept();
    keeper.begin(beginning);
    for (const step of [0, 0, 1, 0, 1, 2, 2]) keeper.trained({ step, batch: step });
    keeper.record();
    expect(trainedIn(store.text)).toMatchObject([{ steps: [0, 3] }]);
  });

  it('records only reported steps, without filling gaps', () => {
    const { store, keeper } = kept();
    keeper.begin(beginning);
    for (const step of [0, 1, 3]) keeper.trained({ step, batch: step });
    keeper.record();
    expect(trainedIn(store.text)).toMatchObject([{ steps: [0, 2] }, { steps: [3, 4], positions: [12, 16] }]);
  });

  it('counts a skipped batch in positions and not in steps', () => {
    const { store, keeper } = kept();
    keeper.begin(beginning);
    keeper.trained({ step: 0, batch: 0 });
    keeper.refused({ step: 1, batch: 1, loss: Infinity, gradientNorm: Number.NaN });
    keeper.trained({ step: 1, batch: 2 });
    keeper.end('stopped');
    expect(stored(store.text).records.slice(2)).toMatchObject([
      { kind: 'trained', steps: [0, 1], positions: [0, 4] },
      { kind: 'refused', step: 1, positions: [4, 8], notFinite: ['loss', 'gradient'] },
      { kind: 'trained', steps: [1, 2], positions: [8, 12] },
      { kind: 'ended', how: 'stopped', step: 2, position: 12 },
    ]);
  });

  it('buffers steps for at most ten minutes', () => {
    const { clock, store, keeper } = kept();
    keeper.begin(beginning);
    keeper.trained({ step: 0, batch: 0 });
    clock.nowMs = 599_999;
    keeper.tick();
    expect(trainedIn(store.text)).toEqual([]);
    clock.nowMs = 600_000;
    keeper.tick();
    expect(trainedIn(store.text)).toMatchObject([{ steps: [0, 1] }]);
  });

  it('writes nothing before a generation begins or after the run ends', () => {
    const { store, keeper } = kept();
    keeper.trained({ step: 0, batch: 0 });
    keeper.replaced([{ position: 0, image: 'a', replacement: 'b', reason: '' }]);
    keeper.end('failed');
    expect(store.text).toBe('');
    keeper.begin(beginning);
    keeper.end('failed');
    const before = store.text;
    keeper.trained({ step: 0, batch: 0 });
    keeper.end('complete');
    expect(store.text).toBe(before);
  });

  it('cuts a long reason', () => {
    const { store, keeper } = kept();
    keeper.begin(beginning);
    keeper.replaced([{ position: 0, image: 'a', replacement: 'b', reason: 'x'.repeat(1_000_000) }]);
    expect(store.text.length).toBeLessThan(2_000);
    expect(stored(store.text).damage).toBeNull();
  });

  it.each(
    firstInTest(1, [
      [6, 20_000],
      [200, 1_000_000],
    ]),
  )(
    'writes under %i kB for %i steps with a checkpoint every 1,000, and the audit of it proves them',
    (kB, numSteps) => {
      const longRecipe = recipeOf(numSteps);
      const { clock, store, keeper } = kept();
      keeper.begin({ ...beginning, plan: planned(longRecipe) });
      for (let step = 0; step < numSteps; step++) {
        keeper.trained({ step, batch: step });
        clock.nowMs += 100;
        keeper.tick();
        if ((step + 1) % 1_000 === 0) keeper.record();
      }
      keeper.end('complete');
      expect(store.text.length).toBeLessThan(1_000 * kB);
      const result = auditLedger(longRecipe, stored(store.text));
      expect(result).toMatchObject({ isProven: true, trainedPositions: numSteps * GLOBAL_BATCH });
    },
  );
});
