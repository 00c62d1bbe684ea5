import { GLOBAL_BATCH, planned } from '@circlet/testing/ledger';
import type { PositionPlan, Range, RecordOf } from '../../src/record.ts';
import { recipe } from './jobs.ts';

export const HEADER: RecordOf<'ledger'> = { kind: 'ledger', format: 1 };
export const plan = planned(recipe);

/** Writes the records of one generation by hand. `shift` is the number of batches that were skipped before. */
export function recordsOf(run: number, generation: number) {
  const of = { run, generation };
  const at = (batch: number): number => batch * GLOBAL_BATCH;
  return {
    began: (step: number, shift = 0, used: PositionPlan = plan): RecordOf<'began'> => ({
      ...of,
      kind: 'began',
      folder: 'run',
      workers: 2,
      step,
      position: at(step + shift),
      plan: used,
    }),
    trained: (from: number, to: number, shift = 0): RecordOf<'trained'> => ({
      ...of,
      kind: 'trained',
      steps: [from, to],
      positions: [at(from + shift), at(to + shift)],
    }),
    refused: (step: number, shift = 0): RecordOf<'refused'> => ({
      ...of,
      kind: 'refused',
      step,
      positions: [at(step + shift), at(step + shift + 1)],
      notFinite: ['loss'],
    }),
    abandoned: (steps: Range, positions: Range): RecordOf<'abandoned'> => ({
      ...of,
      kind: 'abandoned',
      steps,
      positions,
    }),
    replaced: (position: number): RecordOf<'replaced'> => ({
      ...of,
      kind: 'replaced',
      position,
      image: `a${position}`,
      replacement: 'b',
      reason: 'torn',
    }),
    ended: (
      step: number,
      how: RecordOf<'ended'>['how'] = 'complete',
      { shift = 0, replaced = 0 } = {},
    ): RecordOf<'ended'> => ({ ...of, kind: 'ended', how, step, position: at(step + shift), replaced }),
  };
}

/** These are two generations of the first run, and the first of a resumed run. */
export const [first, second, resumed] = [recordsOf(1, 1), recordsOf(1, 2), recordsOf(2, 1)];
