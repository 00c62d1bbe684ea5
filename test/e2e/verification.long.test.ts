import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { writeImageFolder } from './support/images.ts';
import { temporaryPlace } from './support/place.ts';
import { circlet, kill } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { lastJson, launch, reportOf, run, stop, succeeded, workersOf } from './support/runs.ts';

function writePairs(folder: string): void {
  const pairs = Array.from({ length: 30 }, (_, pair) => {
    const [own, other, image] = [`class-0${pair % 10}`, `class-0${(pair + 1) % 10}`, 1 + Math.floor(pair / 10)];
    return `${own}/0.pgm ${own}/${image}.pgm 1\n${own}/0.pgm ${other}/${image}.pgm 0\n`;
  });
  writeFileSync(join(folder, 'pairs.txt'), pairs.join(''));
}

const EVALUATION = ['evaluate', '--model=run', '--data=faces', '--pairs=pairs.txt', '--flip', '--json', '--threads=1'];

it('trains on two data sets, and scores verification sets as evaluate does, even beside a damaged one', async () => {
  using place = temporaryPlace();
  await run(place, ['synthesize', '--recipe=paper/table4-market-r50-circle', '--out=market']);
  for (const name of ['faces', 'damaged']) writeImageFolder(join(place.path, name), { classes: 10, imagesPerClass: 4 });
  writeFileSync(join(place.path, 'damaged/class-03/0.pgm'), 'P5\n16 16\n255\ncut');
  writePairs(place.path);

  await using program = launch(place, [
    ...[`--recipe=${place.recipe({ steps: 5 })}`, '--workers=2', '--run-dir=run', '--set=data.unseenEvery=0'],
    ...[`--data=${place.data}`, '--data=market,weight=2', '--validate-every=2'],
    ...['--validate-on=damaged,pairs=pairs.txt', '--validate-on=faces,pairs=pairs.txt'],
  ]);
  await succeeded(program);
  expect(reportOf(program)).toMatchObject({ complete: true, data: { classes: 12 + 4, images: 48 + 64 } });
  const scored = program.log.filter(({ event, what }) => event === 'evaluation' && what === 'verification');
  expect(scored.map(({ step }) => step)).toEqual([2, 4, 5]);
  expect(place.events('run').findLast(({ what }) => what === 'verification')).toMatchObject({
    fingerprints: [expect.stringMatching(/^[\da-f]{16}$/)],
  });
  const warnings = place.events('run').filter(({ level }) => level === 'warn');
  expect(warnings.map(({ text }) => text)).toEqual([
    // Both sets have the same pictures as the training folder.
    ...['damaged', 'faces'].map((set) => naming(set, 'overlaps the training data', 10)),
    ...[2, 4, 5].map((step) => naming('damaged', step, 'class-03/0.pgm')),
  ]);

  const { accuracy } = lastJson<{ accuracy: number }>(await run(place, EVALUATION));
  expect(scored.at(-1)?.['scores']).toEqual({ faces: expect.closeTo(accuracy, 6) as number });
  expect(reportOf(program)?.['verification']).toMatchObject({ step: 5, scores: scored.at(-1)?.['scores'] });
  expect(readFileSync(join(place.path, 'run/report/index.html'), 'utf8')).toContain('Accuracy on verification sets');
  // The run has no held-out images to plot, which is no error.
  expect(await circlet(['report', 'run'], { cwd: place.path }).ended).toMatchObject({ code: 0, stderr: '' });
  const history = JSON.parse(readFileSync(join(place.path, 'run/history.json'), 'utf8')) as unknown;
  expect(history).toMatchObject({
    verifications: [2, 4, 5].map((step) => ({ step, accuracies: [{ name: 'faces' }] })),
  });
});

it('lets a worker hand over its class weights before a validation ends, and loses no score', async () => {
  using place = temporaryPlace();
  writeImageFolder(join(place.path, 'faces'), { classes: 10, imagesPerClass: 4 });
  writePairs(place.path);
  const losses = '[{ kind: class-circle, gamma: 16, margin: 0.25 }]';
  const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS, losses, more: 'head: { sharded: true }' });
  await using program = launch(place, [
    ...[`--recipe=${recipe}`, '--workers=2', '--run-dir=run', '--set=validation.bestCheckpoint=false'],
    ...['--validate-every=1', '--validate-on=faces,pairs=pairs.txt'],
  ]);
  await program.logged({ event: 'step', step: 2 });
  kill(Number(workersOf(program)[1]?.pid), 'SIGTERM');
  const { step } = await program.logged({ event: 'generation committed', workers: 1 });
  // The step before the change gets its score only after it.
  expect(await program.logged({ event: 'evaluation', what: 'verification' })).toMatchObject({ step });
  await program.logged({ event: 'evaluation', what: 'verification', step: Number(step) + 1 });
  await stop(program);
  for (const isVerification of [true, false]) {
    const scored = program.log.filter(
      ({ event, what }) => event === 'evaluation' && (what === 'verification') === isVerification,
    );
    const steps = Array.from({ length: Number(step) + 1 }, (_, index) => index + 1);
    expect(scored.slice(0, steps.length).map((one) => one.step)).toEqual(steps);
  }
  expect(place.events('run').filter(({ event }) => /lost|abandoned/.test(event))).toEqual([]);
});

it('reports the accuracy of the chosen model, whose weights no step has had', async () => {
  using place = temporaryPlace();
  // In pure noise, the accuracy differs from one model to the next.
  for (let image = 0; image < 40; image++) {
    const folder = join(place.path, `faces/class-0${image % 10}`);
    mkdirSync(folder, { recursive: true });
    const pixels = createHash('shake256', { outputLength: 256 }).update(String(image)).digest();
    writeFileSync(
      join(folder, `${Math.floor(image / 10)}.pgm`),
      Buffer.concat([Buffer.from('P5\n16 16\n255\n'), pixels]),
    );
  }
  writePairs(place.path);
  await using program = launch(place, [
    ...[`--recipe=${place.recipe({ steps: 2 })}`, '--workers=2', '--run-dir=run', '--set=model.whitening=true'],
    ...['--set=validation.classEvery=2', '--set=validation.by=image'],
    '--validate-on=faces,pairs=pairs.txt',
  ]);
  await succeeded(program);
  const { accuracy } = lastJson<{ accuracy: number }>(await run(place, EVALUATION));
  expect(reportOf(program)?.['verification']).toMatchObject({
    scores: { faces: expect.closeTo(accuracy, 6) as number },
  });
});

it('refuses in a check the verification set that a run would refuse', async () => {
  using place = temporaryPlace();
  const flags = [`--recipe=${place.recipe({ steps: 1 })}`, '--check', `--validate-on=${place.data}`];
  await using program = launch(place, flags);
  expect([(await program.ended).code, program.output]).toEqual([2, naming('no pairs')]);
});
