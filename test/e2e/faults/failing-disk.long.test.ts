import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { canCompile, faultyDisk } from '../support/faulty-disk.ts';
import { writeImageFolder } from '../support/images.ts';
import { type Place, temporaryPlace } from '../support/place.ts';
import type { RunningProgram } from '../support/program.ts';
import { checkpointsOf, expectSameBits, launch, reportOf, stop, succeeded } from '../support/runs.ts';

const STEPS = 150;
const CLASS_LEVEL = '[{ kind: class-circle, gamma: 64, margin: 0.25 }]';
const SHARDED = ['--workers=2', '--set=head.sharded=true'];

const warningOf = (program: RunningProgram, pattern: RegExp) =>
  program.logged(({ event, text }) => event === 'warning' && pattern.test(String(text)));
const lastSavedStep = (place: Place): number => Number(checkpointsOf(place, 'run').at(-1)?.slice('step-'.length));

describe.skipIf(!canCompile)('a disk that fails', () => {
  it('costs a sharded run neither an image nor a step, whether it returns, stays down or stalls', async () => {
    using place = temporaryPlace();
    // The decoders keep what they have read, so the run must not get through its images.
    const data = writeImageFolder(join(place.path, 'photos'), { classes: 24, imagesPerClass: 150 });
    const recipe = place.recipe({ data, steps: STEPS, checkpointEvery: 1_000, losses: CLASS_LEVEL });
    const flags = [...SHARDED, `--recipe=${recipe}`, '--set=validation.maxImages.test=24'];
    const resume = ['--resume=run', '--run-dir=run'];
    const disk = faultyDisk(place);
    {
      await using program = launch(place, [...flags, '--run-dir=run'], disk.env(8));
      await program.logged({ event: 'step' });
      disk.begin('failing', '/photos/');
      await warningOf(program, /photos.*EIO/);
      disk.end('failing');
      await program.logged(({ event, step = 0 }) => event === 'step' && step > 30);
      disk.begin('failing', '/photos/');
      const { code, stderr } = await program.ended;
      expect([code, stderr]).toEqual([1, expect.stringMatching(/photos\/.*EIO: i\/o error/)]);
      const lastStep = program.log.findLast(({ event }) => event === 'step')?.step;
      expect(lastSavedStep(place)).toBeGreaterThanOrEqual(lastStep!);
      disk.end('failing');
    }
    {
      await using program = launch(place, resume, disk.env(100_000));
      await program.logged({ event: 'step' });
      disk.begin('stalled', '/photos/');
      await warningOf(program, /photos.*does not answer/);
      expect(await stop(program)).toBe(lastSavedStep(place));
      disk.end('stalled');
    }
    await using resumed = launch(place, resume);
    await succeeded(resumed);
    await using reference = launch(place, [...flags, '--run-dir=reference']);
    await succeeded(reference);
    expectSameBits(place, 'run', 'reference');
    expect(readFileSync(join(place.path, 'run/ledger.jsonl'), 'utf8')).not.toContain('"kind":"replaced"');
  });

  it('saves when only a validation meets too many faults, and a run with a higher limit begins with that validation', async () => {
    using place = temporaryPlace();
    const data = writeImageFolder(join(place.path, 'photos'), { classes: 8, imagesPerClass: 4 });
    const disk = faultyDisk(place);
    const recipe = place.recipe({ data, steps: 61, checkpointEvery: 1_000 });
    await using program = launch(
      place,
      [`--recipe=${recipe}`, '--validate-every=60', '--workers=1', '--run-dir=run', '--set=data.maxBroken=3'],
      disk.env(1),
    );
    await program.logged({ event: 'step' });
    // This class is held out.
    disk.begin('failing', '/photos/class-01/');
    expect((await program.ended).code).toBe(1);
    expect(lastSavedStep(place)).toBe(60);
    await using resumed = launch(place, ['--resume=run', '--run-dir=run', '--set=data.maxBroken=4'], disk.env(1));
    await succeeded(resumed);
    expect(resumed.log).toContainEqual(expect.objectContaining({ event: 'evaluation', step: 60 }));
    expect(reportOf(resumed)).toMatchObject({ complete: true });
  });
});

/** Lists a worker's synchronous file calls on the data and the run's folder. Only a worker has a crash record. */
const LIST_BLOCKING_CALLS = `const fs = require('node:fs');
const [list, { writeSync }] = [fs.openSync(__dirname + '/calls', 'a'), fs];
if (process.env.CIRCLET_CRASH_RECORD_FD !== undefined)
  for (const name of Object.keys(fs).filter((name) => name.endsWith('Sync') && fs[name]))
    fs[name] = new Proxy(fs[name], {
      apply(call, self, args) {
        if (/(^|\\/)(run|photos)(\\/|$)/.test(args[0])) writeSync(list, name + ' ' + args[0] + '\\n');
        return Reflect.apply(call, self, args);
      },
    });
require('node:module').syncBuiltinESMExports();`;

it('a worker that trains, skips images, validates and saves makes no file call that could block its heartbeats', async () => {
  using place = temporaryPlace();
  const data = writeImageFolder(join(place.path, 'photos'), { classes: 24, imagesPerClass: 40 });
  const recipe = place.recipe({ data, steps: 60, checkpointEvery: 10 });
  writeFileSync(join(place.path, 'list.cjs'), LIST_BLOCKING_CALLS);
  const calls = () => readFileSync(join(place.path, 'calls'), 'utf8');
  const flags = [`--recipe=${recipe}`, '--workers=1', '--validate-every=30', '--run-dir=run', '--skip-embeddings'];
  await using program = launch(place, flags, { NODE_OPTIONS: `--require ${join(place.path, 'list.cjs')}` });
  await program.logged({ event: 'step' });
  const atStart = calls();
  rmSync(join(place.path, 'photos/class-01'), { recursive: true });
  await succeeded(program);
  expect(atStart).not.toBe('');
  expect(calls().slice(atStart.length)).toBe('');
});

it('a restart that the workers refuse leaves the run as it was', async () => {
  using place = temporaryPlace();
  const data = writeImageFolder(join(place.path, 'photos'), { classes: 8, imagesPerClass: 4 });
  const job = ['--workers=1', '--nodes=1', '--node-rank=0', '--run-dir=run', '--skip-embeddings'];
  const flags = [...job, `--recipe=${place.recipe({ data, steps: 2 })}`];
  const stored = () =>
    ['recipe.yaml', 'run.json', 'report.json'].map((name) => readFileSync(join(place.path, 'run', name), 'utf8'));
  await using first = launch(place, flags);
  await succeeded(first);
  const before = stored();
  writeImageFolder(join(place.path, 'photos'), { classes: 8, imagesPerClass: 5 });
  await using refused = launch(place, [...flags, '--steps=4']);
  expect([(await refused.ended).code, stored()]).toEqual([2, before]);
});
