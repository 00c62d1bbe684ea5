import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { auditOf } from './support/audit.ts';
import { temporaryPlace } from './support/place.ts';
import { launch, reportOf, succeeded } from './support/runs.ts';

// An epoch has 24 images, so the first run stops after two of four epochs.
const place = temporaryPlace();
const QUICK = ['--workers=1', '--skip-embeddings'];
afterAll(() => place[Symbol.dispose]());

async function train(args: readonly string[]) {
  await using program = launch(place, [...QUICK, ...args]);
  const output = await succeeded(program);
  return { output, report: reportOf(program), steps: program.log.filter(({ event }) => event === 'step') };
}

beforeAll(async () => {
  const recipe = place.recipe({ steps: 4, more: 'validation: { everyEpochs: 1 }' });
  await train([`--recipe=${recipe}`, '--steps=6', '--run-dir=first']);
});

it('finishes its epochs with another batch size, optimizer, EMA and metric', async () => {
  const changes = ['--batch-size=12', '--optimizer=adam', '--lr=0.001', '--set=ema.decay=0.9'];
  const { output, report, steps } = await train([
    ...['--resume=first', '--run-dir=second', '--steps=1000', '--set=validation.metric=mapAtR', ...changes],
  ]);
  for (const key of ['batch.global 8 → 12', 'optimizer.kind', 'movingAverage.decay', 'validation.metric'])
    expect(output).toContain(key);
  expect(report).toMatchObject({ complete: true, steps: 10, epochs: 4 });
  expect(steps.map(({ epoch }) => epoch)).toEqual([2.5, 3, 3.5, 4]);
  // The cosine schedule is half over.
  expect(steps[0]?.['learningRate']).toBeCloseTo(0.0005, 7);
  const state = readFileSync(join(place.path, 'second/checkpoints/step-000010/state.json'), 'utf8');
  const progress = { best: null, clock: { backboneStart: 6 } };
  expect(JSON.parse(state)).toMatchObject({ metadata: { progress } });
  expect(await auditOf(place, 'second')).toMatchObject({ code: 0, isProven: true, trainedPositions: 96 });
});

it('refuses a loss that needs class weights, with flags that start a run from the saved weights', async () => {
  const change = '--set=losses=[{kind: class-circle, gamma: 16, margin: 0.25}]';
  await using refused = launch(place, ['--resume=first', change]);
  expect((await refused.ended).code).toBe(2);
  expect(refused.output).toContain('leave out --recipe');
  const flags = /replace --resume with (--recipe=\S+) (--pretrained=\S+first)/.exec(refused.output)?.slice(1) ?? [];
  expect((await train([...flags, change, '--steps=1', '--run-dir=with-head'])).report).toMatchObject({ steps: 1 });
});
