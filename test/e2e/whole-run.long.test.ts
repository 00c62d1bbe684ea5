import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readRun } from '../../apps/coordinator/src/cluster/report/read-run.ts';
import { temporaryPlace } from './support/place.ts';
import { launch, reportOf, savedFrom, stop, succeeded } from './support/runs.ts';

const STEPS = 400;

it('a run that is stopped, killed and moved has the figures of an uncut one', async () => {
  using place = temporaryPlace();
  const more = 'validation: { everySteps: 50 }';
  const recipe = place.recipe({ steps: STEPS, checkpointEvery: 25, more });
  const start = [`--recipe=${recipe}`, '--set=deterministic=true', '--set=batch.microBatchSize=8'];
  const flags = ['--workers=1', '--skip-embeddings'];
  const factsOf = (folder: string) => readRun(join(place.path, folder));
  await using uncut = launch(place, [...start, '--run-dir=uncut', ...flags]);
  await succeeded(uncut);

  await using first = launch(place, [...start, '--run-dir=one', ...flags]);
  await first.logged({ event: 'step' });
  const stoppedAt = await stop(first);

  await using second = launch(place, ['--resume=one', '--run-dir=one', ...flags]);
  const { step: savedAt = NaN } = await second.logged(savedFrom(stoppedAt + 50));
  await second[Symbol.asyncDispose]();
  expect(factsOf('one').outcome.kind).toBe('unfinished');
  expect(factsOf('one').steps).toBeGreaterThan(stoppedAt);
  expect(savedAt).toBeLessThan(STEPS);

  await using third = launch(place, ['--resume=one', '--run-dir=two', ...flags]);
  await succeeded(third);

  const [whole, cut] = [factsOf('uncut'), factsOf('two')];
  expect(cut.curves.steps.step).toEqual(whole.curves.steps.step);
  expect(cut.curves.steps.loss).toEqual(whole.curves.steps.loss);
  expect(cut.curves.validations).toEqual(whole.curves.validations);
  expect(cut.work.images - (cut.work.repeatedImages ?? NaN)).toBe(8 * STEPS);
  // The killed job's last report of its FLOPs may be a second old.
  const flopsPerStep = (whole.work.flops ?? NaN) / STEPS;
  const numLastSteps = third.log.filter(({ event }) => event === 'step').length;
  expect((cut.work.flops ?? NaN) / flopsPerStep).toBeGreaterThanOrEqual(stoppedAt + numLastSteps);
  const [ofFirst, ofThird] = [first, third].map((job) => reportOf(job)?.['trainSeconds'] as number);
  expect(cut.work.trainSeconds).toBeGreaterThan(ofFirst! + ofThird!);
  expect(reportOf(third)?.['wholeRun']).toMatchObject({ images: cut.work.images, trainSeconds: cut.work.trainSeconds });
  expect(cut.history.counts).toContainEqual({ name: 'Jobs', value: '3' });
  expect(readFileSync(join(place.path, 'two/report/index.html'), 'utf8')).toContain('over the whole training');
});
