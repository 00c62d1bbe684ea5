// Takes a sharded head through seeded joins, leaves and deaths of real workers. Every step keeps a checkpoint, so AdamW's
// formulas show whether the steps on both sides of each change began with the rows that the step before had left.
import { join } from 'node:path';
import { checkpointName } from '@circlet/checkpoint';
import { keyedRandom } from '@circlet/data';
import { readCheckpoint } from '@circlet/training';
import { expect } from 'vitest';
import { auditOf } from './audit.ts';
import { until } from './deadline.ts';
import { writeImageFolder } from './images.ts';
import type { Place } from './place.ts';
import { circlet, kill, type ProgramOptions, type RunningProgram } from './program.ts';
import { ENDLESS } from './recipe.ts';
import { coordinatorFlagOf, serve, stop } from './runs.ts';

const [NUM_CLASSES, DIMENSION, RATE, BETA, EPSILON, DECAY] = [101, 8, 0.01, 0.9, 1e-8, 0.9];
/** Neither the classes nor the batch divide by 2, 3 or 4. */
const SETTINGS = [
  'head.sharded=true',
  'batch.global=13',
  'data.sampler=shuffled',
  'data.unseenEvery=0',
  'schedule.kind=constant',
  `optimizer={ kind: adamw, learningRate: ${RATE}, beta1: ${BETA}, beta2: ${BETA}, weightDecay: 0 }`,
  `movingAverage={ decay: ${DECAY}, warmup: false }`,
  'checkpoints.keepEverySteps=1',
].map((setting) => `--set=${setting}`);
const MOMENTS = ['generation drained', 'head resharded', 'generation formed', 'generation committed'];

export interface Walk {
  readonly seed: number;
  readonly numChanges: number;
  readonly maxWorkers: number;
  readonly losses: string;
  readonly flags?: readonly string[];
  readonly runDirectory?: string;
  /** Returns the environment of the n-th worker. */
  readonly envOf?: (worker: number) => ProgramOptions['env'];
  /** Returns the local folder of one of the run's checkpoints. */
  readonly open?: (name: string) => Promise<string>;
}

/** The first change is a leave of rank 0, the second a join, and a worker dies in the third. The seed decides all else. */
export async function walkChanges(place: Place, walk: Walk): Promise<void> {
  const { numChanges, maxWorkers, losses, flags = [], runDirectory = 'run', envOf = () => ({}) } = walk;
  const random = keyedRandom(walk.seed + Number(process.env['CIRCLET_TEST_SEED'] ?? 0));
  const below = (count: number): number => Math.floor(random.between(0, count));
  const data = writeImageFolder(join(place.path, 'many'), { classes: NUM_CLASSES, imagesPerClass: 2 });
  await using coordinator = serve(place, [
    ...[`--recipe=${place.recipe({ data, steps: ENDLESS, losses })}`, `--run-dir=${runDirectory}`, '--skip-embeddings'],
    ...['--workers=2', `--max-workers=${maxWorkers}`, '--min-dwell=0', '--worker-wait=1', '--max-failures=0'],
    ...['--heartbeat-timeout=60', '--hang-timeout=300', ...SETTINGS, ...flags],
  ]);
  const address = await coordinatorFlagOf(coordinator);
  const started: RunningProgram[] = [];
  await using _workers = {
    [Symbol.asyncDispose]: async () => void (await Promise.all(started.map(async (one) => one[Symbol.asyncDispose]()))),
  };
  const staying = new Set<RunningProgram>();
  const addWorker = async (): Promise<void> => {
    const worker = circlet(['join', address, '--threads=1'], { cwd: place.path, env: envOf(started.length) ?? {} });
    started.push(worker);
    staying.add(worker);
    await worker.printed(/joining/);
  };
  const since = (from: number) => coordinator.log.slice(from);
  const untilAllTrain = (from: number) =>
    until(
      `${staying.size} workers to train two steps`,
      () => since(from).filter(({ event }) => /^(step|training started|generation \w+)$/.test(event)),
      (events) => {
        const last = events.findLastIndex(({ event }) => event !== 'step');
        return (
          /started|committed/.test(events[last]?.event ?? '') &&
          events[last]?.['workers'] === staying.size &&
          last < events.length - 2
        );
      },
    );

  await addWorker();
  await coordinator.logged({ event: 'worker joined' });
  await addWorker();
  await untilAllTrain(0);
  for (let change = 0; change < numChanges; change++) {
    const from = coordinator.log.length;
    const hasDeath = change === 2 || (change > 2 && below(2) === 0);
    const canLeave = staying.size > 1 + Number(hasDeath);
    const isLeave = canLeave && (change === 0 || staying.size === maxWorkers || (change > 1 && below(2) === 0));
    const leavers: RunningProgram[] = [];
    const numChanging = 1 + below(isLeave ? staying.size - 1 - Number(hasDeath) : maxWorkers - staying.size);
    for (let count = 0; count < numChanging; count++) {
      if (!isLeave) await addWorker();
      else leavers.push([...staying][change === 0 ? 0 : below(staying.size)] as RunningProgram);
      for (const leaver of leavers) staying.delete(leaver);
    }
    for (const leaver of leavers) leaver.child.kill('SIGTERM');
    if (hasDeath) {
      const moment = MOMENTS[below(MOMENTS.length)];
      const victim = [...staying, ...leavers][below(staying.size + leavers.length)] as RunningProgram;
      await until(
        `${moment}`,
        () => since(from),
        (events) => events.some(({ event }) => event === moment),
        2,
      );
      for (const { pid } of victim.processes()) kill(pid);
      staying.delete(victim);
    }
    await untilAllTrain(from);
    if (hasDeath) continue;
    for (const leaver of leavers) expect((await leaver.ended).code, leaver.output).toBe(0);
    expect(
      since(from).filter(({ event, text }) => /lost|failed|resuming from/.test(`${event} ${String(text)}`)),
    ).toEqual([]);
  }
  const lastStep = await stop(coordinator);

  const { kinds, generations } = await auditOf(place, runDirectory);
  expect(kinds).toEqual(['unfinished']);
  expect(generations.length).toBeGreaterThan(numChanges);
  const open = walk.open ?? ((name: string) => Promise.resolve(join(place.path, runDirectory, 'checkpoints', name)));
  const steps = new Set(generations.flatMap(({ step }) => [step - 1, step]));
  for (const step of [...steps].filter((each) => each > 0 && each < lastStep))
    expectOneStep(
      await headAt(await open(checkpointName(step))),
      await headAt(await open(checkpointName(step + 1))),
      step + 1,
    );
}

/** Reads the weights, both moments and the EMA of the head. */
async function headAt(path: string): Promise<number[][]> {
  const { model, optimizer } = await readCheckpoint(path);
  const others = ['optimizer/first', 'optimizer/second', 'average'].map((kind) => optimizer.get(`${kind}/head.weight`));
  return [model.get('head.weight'), ...others].map((tensor) => [...(tensor?.values as Float32Array)]);
}

function expectOneStep(before: number[][], after: number[][], numUpdates: number): void {
  const correction = 1 - BETA ** numUpdates;
  let [worst, numChanged] = [0, 0];
  const compare = (found: number, expected: number, scale: number): void =>
    void (worst = Math.max(worst, Math.abs(found - expected) / (scale + 1e-30)));
  for (const at of before[0]!.keys()) {
    const [w0, m0, v0, ema0] = before.map((values) => values[at]) as [number, number, number, number];
    const [w1, m1, v1, ema1] = after.map((values) => values[at]) as [number, number, number, number];
    compare(ema1, DECAY * ema0 + (1 - DECAY) * w1, RATE);
    // Partial FC leaves the bits of the classes that it has not sampled.
    if (w1 === w0 && m1 === m0 && v1 === v0) continue;
    numChanged++;
    const gradient = (m1 - BETA * m0) / (1 - BETA);
    compare(v1, BETA * v0 + (1 - BETA) * gradient ** 2, v0 + v1);
    compare(w1, w0 - (RATE * m1) / correction / (Math.sqrt(v1 / correction) + EPSILON), RATE);
  }
  expect(worst, `the step to checkpoint ${numUpdates}`).toBeLessThan(1e-3);
  expect(numChanged).toBeGreaterThan(DIMENSION);
}
