import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { totalsOf } from '../src/telemetry/send-totals.ts';
import { twoWorkers, useWorkers } from './support/generation.ts';

// At this rate, no validation improves on the first one.
const FROZEN = { 'freezeBackbone.steps': 4, 'optimizer.learningRate': 1e-12 };
useWorkers(FROZEN);

it('stops early only after the frozen start, and reports its steps as cheaper ones', async () => {
  const run = twoWorkers({ ...FROZEN, 'validation.everySteps': 1, 'validation.earlyStop.patience': 1 });
  for (const { data } of run.ranks)
    Object.defineProperty(data, 'validation', { value: { ...data.test, name: 'validation' } });
  expect(await run.train()).toMatchObject(Array(2).fill({ step: 5, complete: true }));

  const [{ sent, metrics, trainer }] = run.ranks;
  const bodies = (wanted: string) => sent.filter(({ kind }) => kind === wanted).map(({ body }) => body);
  const progress = bodies('progress') as { frozenStepsLeft: number; frozenSaving: number; isWarmUp: boolean }[];
  expect(progress.map(({ isWarmUp }) => isWarmUp)).toEqual([true, false, false, false, false]);
  expect(progress.map(({ frozenStepsLeft }) => frozenStepsLeft)).toEqual([3, 2, 1, 0, 0]);
  expect(progress.map(({ frozenSaving }) => frozenSaving > 0.3)).toEqual([true, true, true, true, false]);
  const flops = (await totalsOf(metrics)).find(({ metric }) => metric.includes('flops'))!.value;
  expect(flops / trainer.flopsPerStep!).toBeCloseTo(5 - 4 * progress[0]!.frozenSaving);
  expect(bodies('note').filter(({ text }) => /frozen/.test(text as string))).toHaveLength(2);
  // One step that trains the backbone is too few for a profile.
  expect(existsSync(join(run.runDirectory, 'profile.json'))).toBe(false);
});
