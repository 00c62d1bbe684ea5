import { join } from 'node:path';
import { listCheckpoints, readCheckpoint } from '@circlet/training';
import { expect, it } from 'vitest';
import { auditOf } from './support/audit.ts';
import { walkChanges } from './support/head-walk.ts';
import { writeImageFolder } from './support/images.ts';
import { temporaryPlace } from './support/place.ts';
import { circlet, type RunningProgram } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { coordinatorFlagOf, recorded, serve, stop, trainsWith } from './support/runs.ts';

const [NUM_CLASSES, DIMENSION, RATE, MOMENTUM] = [101, 8, 0.05, 0.9];
/** Neither the classes nor the batch divide by 2, 3, 4 or 5. Every step keeps a checkpoint. */
const SETTINGS = [
  'head.sharded=true',
  'batch.global=13',
  'data.sampler=shuffled',
  'data.unseenEvery=0',
  'schedule.kind=constant',
  'optimizer.weightDecay=0',
  'checkpoints.keepEverySteps=1',
].map((setting) => `--set=${setting}`);

/** Reads the weights and the momentum of each class from the checkpoint of a step. */
async function classesAt(folder: string, step: number) {
  const saved = (await listCheckpoints(folder)).find((checkpoint) => checkpoint.step === step);
  const { model, optimizer } = await readCheckpoint(saved?.path ?? '');
  const momenta = [...optimizer].find(([name]) => name.endsWith('momentum/head.weight'))?.[1];
  const rowOf = (values: Float32Array | undefined, row: number) => [
    ...(values as Float32Array).subarray(row * DIMENSION, (row + 1) * DIMENSION),
  ];
  return Array.from({ length: NUM_CLASSES }, (_, row) => ({
    weights: rowOf(model.get('head.weight')?.values, row),
    momentum: rowOf(momenta?.values, row),
  }));
}

/**
 * Asserts by SGD's formula that a step began with the weights and the momentum that the step before had left.
 */
async function expectOneSgdStep(folder: string, step: number): Promise<void> {
  const [before, after] = [await classesAt(folder, step), await classesAt(folder, step + 1)];
  const changed = before
    .map((old, row) => ({ old, next: after[row] as typeof old }))
    .filter(({ old, next }) => JSON.stringify(old) !== JSON.stringify(next));
  for (const { old, next } of changed) {
    const [length, speed] = [Math.hypot(...old.weights), Math.hypot(...old.momentum, ...next.momentum)];
    const errors = old.weights.map((value, at) => value - RATE * Number(next.momentum[at]) - Number(next.weights[at]));
    expect(Math.hypot(...errors)).toBeLessThan(1e-6 * (length + speed));
    // The gradient of a cosine is orthogonal to the weights, whereas a lost or misplaced momentum is not.
    const gradient = next.momentum.map((value, at) => value - MOMENTUM * Number(old.momentum[at]));
    const along = gradient.reduce((sum, value, at) => sum + value * Number(old.weights[at]), 0) / length;
    expect(Math.abs(along)).toBeLessThanOrEqual(1e-4 * speed);
  }
  expect(changed.length).toBe(NUM_CLASSES);
}

it('keeps the rows of Partial FC with AdamW and an EMA through seeded joins, leaves and deaths', async () => {
  using place = temporaryPlace();
  const [losses, flags] = ['[{ kind: class-circle, gamma: 4, margin: 0.25 }]', ['--set=head.sampleRate=0.3']];
  await walkChanges(place, { seed: 1, numChanges: 6, maxWorkers: 4, losses, flags });
}, 900_000);

it('takes a head through 3, 2, 5 and 4 workers, and loses nothing', async () => {
  using place = temporaryPlace();
  const data = writeImageFolder(join(place.path, 'many'), { classes: NUM_CLASSES, imagesPerClass: 2 });
  const recipe = place.recipe({ data, steps: ENDLESS, losses: '[{ kind: class-circle, gamma: 4, margin: 0.25 }]' });
  const flags = ['--workers=3', '--max-workers=5', '--min-dwell=0', '--run-dir=run', '--skip-embeddings'];
  await using coordinator = serve(place, [`--recipe=${recipe}`, ...flags, ...SETTINGS]);
  const address = await coordinatorFlagOf(coordinator);
  const workers: RunningProgram[] = [];
  await using _workers = {
    [Symbol.asyncDispose]: async () => void (await Promise.all(workers.map(async (one) => one[Symbol.asyncDispose]()))),
  };
  const joinThree = () =>
    workers.push(...[1, 2, 3].map(() => circlet(['join', address, '--threads=1'], { cwd: place.path })));
  const dismiss = async (worker?: RunningProgram) => {
    worker?.child.kill('SIGTERM');
    expect((await worker?.ended)?.code, worker?.output).toBe(0);
  };

  joinThree();
  await coordinator.logged({ event: 'step' });
  // The first to join is rank 0, which writes the checkpoint.
  const first = await recorded(place, 'run', coordinator, { event: 'worker joined' });
  await dismiss(workers.find((one) => one.processes().some(({ pid }) => pid === first['pid'])));
  await trainsWith(coordinator, 2);
  joinThree();
  await trainsWith(coordinator, 5);
  await dismiss(workers.at(-1));
  await trainsWith(coordinator, 4);
  await stop(coordinator);

  const { kinds, generations } = await auditOf(place, 'run');
  expect(kinds).toEqual(['unfinished']);
  // On a busy machine, one newcomer may be ready before another has connected.
  expect(generations.map((generation) => generation.workers).join('')).toMatch(/^323?4?54$/);
  expect(place.events('run').filter(({ event }) => /lost|abandoned|waiting for/.test(event))).toEqual([]);
  for (const [index, { step }] of generations.slice(1).entries()) {
    expect(generations[index]).toMatchObject({ endStep: step, abandoned: null });
    // The new workers save the step of the change.
    for (const from of [step - 1, step])
      if (from > 0) await expectOneSgdStep(join(place.path, 'run/checkpoints'), from);
  }
}, 900_000);
