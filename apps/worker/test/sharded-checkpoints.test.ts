import { EventEmitter, once } from 'node:events';
import { mkdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { type Group, memoryGroups } from '@circlet/collective';
import { OperationError } from '@circlet/tensorflow';
import { naming } from '@circlet/testing/matchers';
import { Gathering } from '@circlet/training/internal';
import { expect, it, onTestFinished, vi } from 'vitest';
import { HeadTooLarge } from '../src/errors.ts';
import { type Rank, twoWorkers, useWorkers } from './support/generation.ts';
import { savingOf } from './support/saving.ts';

const SHARDED = { 'head.sharded': true };
useWorkers(SHARDED);

/** Holds the writer up before it reaches the class weights, until the result is called. */
function slowDisk({ trainer }: Rank): () => void {
  const disk = new EventEmitter();
  const ready = once(disk, 'ready');
  const { hold } = trainer;
  trainer.hold = (only) => {
    const held = hold(only);
    const slow = [...held.tensors].map(([name, one]) => [name, { ...one, read: () => ready.then(one.read) }] as const);
    return { ...held, tensors: new Map(slow) };
  };
  return () => void disk.emit('ready');
}

const stepsOf = ({ sent }: Rank, wanted: string) =>
  sent.filter(({ kind }) => kind === wanted).map(({ body }) => body['step']);

it('trains on while a checkpoint fetches its rows, and lets a newcomer wait for that', async () => {
  const run = twoWorkers({ ...SHARDED, 'checkpoints.everySteps': 1 }, /* patienceMs */ 0);
  const [first] = run.ranks;
  const finishWrite = slowDisk(first);
  for (const rank of run.ranks) rank.requests = () => ({ regroup: rank.trainer.step >= 1 });
  const reserveCopy = vi.spyOn(first.trainer.head!, 'reserveCopy');
  const { gradients } = first.trainer;
  first.trainer.gradients = async (...args) => {
    if (first.trainer.step === 3) {
      finishWrite();
      await expect.poll(() => stepsOf(first, 'checkpointSaved'), { timeout: 60_000 }).toEqual([1]);
    }
    return await gradients(...args);
  };
  expect(await run.train()).toEqual([null, null]);
  expect([first.trainer.step, run.checkpoints()]).toEqual([4, [[1, 1]]]);
  expect(reserveCopy).toHaveBeenCalled();
});

it('takes a permanent checkpoint again that has given way to a leaver, and keeps it for good', async () => {
  const run = twoWorkers({ ...SHARDED, 'checkpoints.keepEverySteps': 4, 'checkpoints.keep': 1 }, /* patienceMs */ 0);
  const [first] = run.ranks;
  const finishWrite = slowDisk(first);
  for (const rank of run.ranks) {
    rank.requests = () => {
      if (rank.trainer.step === 4) rank.link.urgentlyDrained = 1;
      return { regroup: rank.trainer.step === 4 };
    };
  }
  expect(await run.train()).toEqual([null, null]);
  // The hand-over does this.
  for (const { saves } of run.ranks) saves!.drop();
  finishWrite();
  await first.saves!.delivered();
  expect(await run.train()).toMatchObject([{ complete: true }, { complete: true }]);
  expect([stepsOf(first, 'checkpointMissed'), run.checkpoints().map(([step]) => step)]).toEqual([[4], [5, 6]]);
});

it('finishes a checkpoint in the next group if a connection breaks', async () => {
  const run = twoWorkers({ ...SHARDED, 'checkpoints.keepEverySteps': 2 });
  const [first] = run.ranks;
  const [finishWrite, regroup] = [slowDisk(first), vi.spyOn(first.trainer, 'regroup')];
  const { gradients } = first.trainer;
  first.trainer.gradients = (...args) => {
    if (first.trainer.step === 3) (regroup.mock.lastCall![0] as Group).abort('reset');
    return gradients(...args);
  };
  expect(await run.train()).toEqual(Array(2).fill(expect.any(Error)));
  const markProgress = vi.spyOn(first.flight, 'markProgress');
  const waiting = savingOf({ ...first, progress: first.rankState.progress } as never).finish();
  finishWrite();
  await Promise.all(
    memoryGroups(2, { generation: 9 }).map((group) =>
      Gathering.continueIn(group, run.ranks[group.rank]!.saves!.gathering),
    ),
  );
  await waiting;
  expect(run.checkpoints()).toEqual([[2, 2]]);
  // The coordinator would otherwise take the next generation's wait for a hang.
  expect(markProgress).toHaveBeenCalled();
});

it.each<[string, object, { at: number; isRestored?: true }, number]>([
  ['gives up a slow first step for a leaver', { urgentlyDrained: 2 }, { at: 1 }, 1],
  ['gives it up for a stop', { stopRequested: true }, { at: 1 }, 1],
  ['finishes it for a newcomer', {}, { at: 1 }, 3],
  ['finishes it if a checkpoint has its weights', { urgentlyDrained: 2 }, { at: 1, isRestored: true }, 3],
  ['finishes it once a rank has sent its commit flags', { urgentlyDrained: 2 }, { at: 2 }, 3],
])('%s', async (_what, link, { at, isRestored }, lastStep) => {
  const run = twoWorkers(SHARDED);
  for (const rank of run.ranks) rank.requests = () => ({ regroup: rank.trainer.step !== 1 });
  await run.train();
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const [{ trainer }] = run.ranks;
  if (isRestored) for (const { rankState } of run.ranks) rankState.progress.checkpointedStep = 1;
  const { gradients } = trainer;
  trainer.gradients = (...args) => {
    for (const rank of run.ranks) if (trainer.step === at) Object.assign(rank.link, link);
    if (trainer.step === at) vi.advanceTimersByTime(60_000);
    return gradients(...args);
  };
  await run.train();
  expect(run.ranks.map((rank) => rank.trainer.step)).toEqual([lastStep, lastStep]);
});

it('gives up a later step that waits for its images, if a leaver cannot', async () => {
  const run = twoWorkers(SHARDED);
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const [{ data, link }, other] = run.ranks;
  const batches = data.batches.bind(data);
  data.batches = async (index) => {
    // The faked minute takes no time, and in a real one the other rank would finish the previous step.
    await expect.poll(() => other.trainer.step, { timeout: 60_000 }).toBe(index);
    if (index === 2) link.urgentlyDrained = 1;
    vi.advanceTimersByTime(60_000);
    return await batches(index);
  };
  expect(await run.train()).toEqual(Array(2).fill(expect.any(Error)));
  expect(run.ranks.map(({ trainer }) => trainer.step)).toEqual([2, 2]);
});

it('keeps shards that are too large for a step, and can save them without one', async () => {
  const run = twoWorkers(SHARDED);
  for (const rank of run.ranks) rank.requests = () => ({ regroup: true });
  await run.train();
  for (const { trainer } of run.ranks)
    trainer.gradients = () => Promise.reject(new OperationError('MatMul', 8, 'OOM when allocating tensor'));
  expect(await run.train()).toEqual(Array(2).fill(expect.any(OperationError)));
  expect(await run.train(undefined, { purpose: 'start', hasLargerShards: true })).toEqual(
    Array(2).fill(expect.any(HeadTooLarge)),
  );
  expect(await run.train(undefined, { purpose: 'save' })).toMatchObject(Array(2).fill({ complete: false, step: 1 }));
  expect(run.checkpoints()).toEqual([[1, 1]]);
});

it('writes the model once the disk allows it, and each attempt gets the rows of all ranks', async () => {
  const run = twoWorkers(SHARDED);
  const obstacle = join(run.runDirectory, 'model.safetensors');
  mkdirSync(obstacle);
  const ending = run.train();
  const warning = { kind: 'note', body: { level: 'warn', text: naming(obstacle) } };
  await expect.poll(() => run.ranks[0].sent, { timeout: 60_000 }).toContainEqual(warning);
  rmdirSync(obstacle);
  expect(await ending).toMatchObject(Array(2).fill({ complete: true }));
  expect(await run.model()).toEqual(run.ranks[0].weights.get(6));
});
