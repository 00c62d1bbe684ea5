import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { listCheckpoints, readCheckpoint, readSafetensors, type TensorMap } from '@circlet/training';
import { auditOf } from './support/audit.ts';
import { temporaryPlace } from './support/place.ts';
import { kill, type LiveProcess, untilAllGone } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import {
  expectSameBits,
  lastJson,
  launch,
  recallsOf,
  run,
  savedFrom,
  stop,
  succeeded,
  trainsWith,
  workersOf,
} from './support/runs.ts';

// A head spread over workers, through the program: trained by two, gone on with by three, beside the whole head.

/** Six classes are trained on: no number of workers here but 2 and 3 divides them. */
const LOSSES = '[{ kind: class-circle, gamma: 16, margin: 0.25 }]';

/** Steps that do not blow rounding up, four shards for any number of workers. */
const SETTINGS = [
  'batch.global=16',
  'data.sampler.K=4',
  'batch.shardSize=4',
  'optimizer.learningRate=1e-3',
  'optimizer.clipNorm=5',
].map((setting) => `--set=${setting}`);

/** @param unit what a tensor's differences are measured by where its own values are smaller */
function mustAgree(actual: TensorMap, expected: TensorMap, tolerance: number = 1e-3, unit: number = 1e-2): void {
  expect([...actual.keys()]).toEqual([...expected.keys()]);
  for (const [name, { shape, values }] of expected) {
    const other = actual.get(name);
    expect(other?.shape, name).toEqual(shape);
    const scale = values.reduce((top, value) => Math.max(top, Math.abs(value)), unit);
    const difference = values.reduce(
      (top, value, at) => Math.max(top, Math.abs(value - (other?.values[at] ?? NaN))),
      0,
    );
    expect(difference / scale, name).toBeLessThan(tolerance);
  }
}

describe('a sharded head', () => {
  it('resumes from 2 workers on 3 like a replicated head, and converts back to one', async () => {
    using place = temporaryPlace();
    const more = 'validation: { everySteps: 4 }\nmovingAverage: { decay: 0.9 }';
    const recipe = place.recipe({ steps: 8, checkpointEvery: 4, losses: LOSSES, more });
    const start = ['launch', `--recipe=${recipe}`, '--threads=1', ...SETTINGS];
    // One worker, never interrupted: how many train the same shards changes nothing but rounding (what-trains.long.test.ts).
    await run(place, [...start, '--workers=1', '--run-dir=whole']);
    await run(place, [...start, '--workers=2', '--steps=4', '--run-dir=sharded', '--set=head.sharded=true']);
    const goOn = (from: string, to: string, more: readonly string[]) =>
      run(place, ['launch', `--resume=${from}`, `--run-dir=${to}`, '--threads=1', '--steps=8', ...more]);
    await goOn('sharded', 'sharded-on', ['--workers=3']);
    expect(place.events('sharded-on').find(({ event }) => event === 'training')).toMatchObject({
      firstStep: 4,
      workers: [{ rank: 0 }, { rank: 1 }, { rank: 2 }],
    });
    expect(readFileSync(join(place.path, 'sharded-on/recipe.yaml'), 'utf8')).toContain('sharded: true');
    // And to a whole head on one worker.
    await goOn('sharded', 'whole-again', ['--workers=1', '--set=head.sharded=false']);

    const checkpointOf = async (name: string) => {
      const last = (await listCheckpoints(join(place.path, name, 'checkpoints'))).at(-1);
      expect(last?.step).toBe(8);
      return await readCheckpoint(last?.path ?? '');
    };
    const expected = await checkpointOf('whole');
    expect(expected.model.get('head.weight')?.shape).toEqual([6, 8]);
    for (const name of ['sharded-on', 'whole-again']) {
      const { model, optimizer } = await checkpointOf(name);
      // A bias that has left 0 by eight small steps is rounding in part (2.3e-6 was seen of 1e-3), and adds to values around 1.
      mustAgree(model, expected.model);
      // Sums of small gradients: rounding is a larger part of them (2.3e-3 was seen, of weights 6e-5).
      mustAgree(optimizer, expected.optimizer, 2e-2, 1e-3);
      const published = (await readSafetensors(join(place.path, name, 'model.safetensors'))).tensors;
      mustAgree(published, (await readSafetensors(join(place.path, 'whole/model.safetensors'))).tensors);
    }

    const scored = await run(place, ['evaluate', '--model=sharded-on', '--json']);
    expect(lastJson<{ recallAt1: number }>(scored).recallAt1).toBeCloseTo(
      recallsOf(place, 'sharded-on').at(-1) ?? NaN,
      6,
    );
  });

  it('goes back to the last checkpoint when a worker is killed, and ends with the bits of an undisturbed run', async () => {
    using place = temporaryPlace();
    const recipe = place.recipe({ steps: ENDLESS, losses: LOSSES });
    const args = [`--recipe=${recipe}`, '--workers=2', '--min-workers=2', '--set=head.sharded=true', ...SETTINGS];
    await using program = launch(place, [...args, '--run-dir=killed']);
    await program.logged(savedFrom(10));
    const [first, second] = workersOf(program) as [LiveProcess, LiveProcess];
    kill(first.pid);
    await trainsWith(program, 2);
    expect(workersOf(program).map(({ pid }) => pid)).toContain(second.pid);
    const steps = await stop(program);
    await untilAllGone(program);
    expect((await auditOf(place, 'killed')).kinds).toEqual(['unfinished']);
    await using undisturbed = launch(place, [...args, `--steps=${steps}`, '--run-dir=undisturbed']);
    await succeeded(undisturbed);
    expectSameBits(place, 'killed', 'undisturbed');
  });

  it('trains with sampling, restores its best weights, and resumes with another number of workers', async () => {
    using place = temporaryPlace();
    const recipe = place.recipe({
      steps: 12,
      checkpointEvery: 5,
      losses: LOSSES,
      more: 'validation: { everySteps: 2, classEvery: 2, by: image, earlyStop: { patience: 2 } }\nhead: { sharded: true, sampleRate: 0.4 }',
    });
    const args = ['launch', `--recipe=${recipe}`, '--threads=1', '--set=batch.global=4', '--set=data.sampler.P=2'];
    await run(place, [...args, '--workers=2', '--run-dir=first', '--steps=6']);
    await run(place, ['launch', '--resume=first', '--run-dir=second', '--workers=1', '--steps=12']);
    expect(place.events('second').find(({ event }) => event === 'training')).toMatchObject({ firstStep: 6 });
    const { tensors } = await readSafetensors(join(place.path, 'second/model.safetensors'));
    expect(tensors.get('head.weight')?.shape).toEqual([6, 8]);
  });
});
