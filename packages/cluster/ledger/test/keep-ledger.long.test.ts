import { expect, it } from 'vitest';
import { auditLedger } from '../src/audit.ts';
import { keepLedger } from '../src/keep-ledger.ts';
import { GLOBAL_BATCH, memoryStore, planned, recipeOf, stored } from './support/ledger.ts';

it('writes under 200 kB for 1,000,000 steps with a checkpoint every 1,000, and the audit of it proves them', () => {
  const [recipe, store] = [recipeOf(1_000_000), memoryStore()];
  let nowMs = 0;
  const keeper = keepLedger({ store, previous: null, nowMs: () => nowMs });
  keeper.begin({ folder: 'run', workers: 2, generation: 1, step: 0, batches: 0, plan: planned(recipe) });
  for (let step = 0; step < 1_000_000; step++) {
    keeper.trained({ step, batch: step });
    nowMs += 100;
    keeper.tick();
    if ((step + 1) % 1_000 === 0) keeper.record();
  }
  keeper.end('complete');
  expect(store.text.length).toBeLessThan(200_000);
  const result = auditLedger(recipe, stored(store.text));
  expect(result).toMatchObject({ isProven: true, trainedPositions: 1_000_000 * GLOBAL_BATCH });
});
