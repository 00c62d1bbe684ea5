import { EventEmitter, once } from 'node:events';
import { mkdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { type Group, memoryGroups } from '@circlet/collective';
import { OperationError } from '@circlet/tensorflow';
import { naming } from '@circlet/testing/matchers';
import { moveRows } from '@circlet/training/internal';
import { expect, it, onTestFinished, vi } from 'vitest';
import { backgroundSaves } from '../src/checkpoint/background-saves.ts';
import { generationCheckpoints } from '../src/checkpoint/checkpoints.ts';
import { timedRequests } from '../src/checkpoint/timed-requests.ts';
import { ShardTooLarge } from '../src/errors.ts';
import { type Rank, twoWorkers, useWorkers } from './support/generation.ts';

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

it.each([
  ['drops a periodic checkpoint for a leaver, and the next group makes up for it', 0, [1], [3, 6]],
  ['lets a leaver wait for a checkpoint that is kept for good', 1, [], [1, 2, 3, 4, 5, 6]],
])('%s', async (_what, keepEverySteps, missed, saved) => {
  const run = twoWorkers({ ...SHARDED, 'checkpoints.keepEverySteps': keepEverySteps }, /* patienceMs */ 0);
  const [first] = run.ranks;
  const finishWrite = slowDisk(first);
  for (const rank of run.ranks) {
    rank.link.urgentlyDrained = 1;
    rank.requests = () => ({ save: rank.trainer.step === 0, regroup: rank.trainer.step === 1 });
  }
  const training = run.train();
  // The write goes on only once the workers have reached the change.
  await expect.poll(() => first.trainer.step, { timeout: 60_000 }).toBe(2);
  if (missed.length > 0) await training;
  finishWrite();
  expect(await training).toEqual([null, null]);
  await expect.poll(() => first.saves.settled()).toBeNull();
  expect(await run.train()).toMatchObject([{ complete: true }, { complete: true }]);
  expect([stepsOf(first, 'checkpointMissed'), stepsOf(first, 'checkpointSaved')]).toEqual([missed, saved]);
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
  const next = { recipe: { checkpoints: {} }, sampler: {}, saves: first.saves, ended: new AbortController().signal };
  const waiting = generationCheckpoints(next as never).finish();
  finishWrite();
  const move = { holders: [0, 1], numShards: 2 };
  await Promise.all(
    memoryGroups(2, { generation: 9 }).map((group) => moveRows(run.ranks[group.rank]!.trainer.head!, group, move)),
  );
  await waiting;
  expect([await first.saves!.settled(), run.checkpoints()]).toEqual([null, [[2, 2]]]);
  // The coordinator would otherwise take the next generation's wait for a hang.
  expect(markProgress).toHaveBeenCalled();
});

it.each<[string, object, { at: number; restoredStep?: number }, number]>([
  ['gives up a slow first step for a leaver', { urgentlyDrained: 2 }, { at: 1 }, 1],
  ['gives it up for a stop', { stopRequested: true }, { at: 1 }, 1],
  ['finishes it for a newcomer', {}, { at: 1 }, 3],
  ['finishes it if a checkpoint has its weights', { urgentlyDrained: 2 }, { at: 1, restoredStep: 1 }, 3],
  ['finishes it once a rank has sent its commit flags', { urgentlyDrained: 2 }, { at: 2 }, 3],
])('%s', async (_what, link, { at, restoredStep = null }, lastStep) => {
  const run = twoWorkers(SHARDED);
  for (const rank of run.ranks) rank.requests = () => ({ regroup: rank.trainer.step !== 1 });
  await run.train();
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const [{ trainer }] = run.ranks;
  for (const rank of run.ranks) {
    Object.assign(rank.link, link);
    rank.rankState.progress.restoredStep = restoredStep;
  }
  const { gradients } = trainer;
  trainer.gradients = (...args) => {
    if (trainer.step === at) vi.advanceTimersByTime(60_000);
    return gradients(...args);
  };
  await run.train();
  expect(run.ranks.map((rank) => rank.trainer.step)).toEqual([lastStep, lastStep]);
});

it('keeps shards that are too large for a step, and can save them without one', async () => {
  const run = twoWorkers(SHARDED);
  for (const rank of run.ranks) rank.requests = () => ({ regroup: true });
  await run.train();
  for (const { trainer } of run.ranks)
    trainer.gradients = () => Promise.reject(new OperationError('MatMul', 8, 'OOM when allocating tensor'));
  expect(await run.train(undefined, {})).toEqual(Array(2).fill(expect.any(OperationError)));
  expect(await run.train(undefined, { hasLargerShards: true })).toEqual(Array(2).fill(expect.any(ShardTooLarge)));
  expect(await run.train(undefined, { onlySaves: true })).toMatchObject(Array(2).fill({ complete: false, step: 1 }));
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

it('drops at most two checkpoints in a row, whichever workers write them, and passes the time on', async () => {
  const clock = { nowMs: 0 };
  const newWriter = () =>
    backgroundSaves({ nowMs: () => clock.nowMs, patienceMs: 0, onSaved: vi.fn(), onMissed: vi.fn() });
  const never = new Promise<never>(() => undefined);
  let writer = newWriter();
  writer.isOverdue(1_000);
  clock.nowMs = 1_000;
  const cancel = vi.fn();
  for (const numDropped of [1, 2, 2]) {
    const next = newWriter();
    next.backlog = writer.backlog;
    writer = next;
    expect(cancel.mock.calls.length === 0 ? writer.isOverdue(1_000) : writer.isOwed()).toBe(true);
    writer.begin(1, never, false, never, {
      rows: { ended: never, failure: null, fraction: 0 },
      isIrreplaceable: false,
      cancel,
    });
    await writer.drop('worker');
    expect(cancel).toHaveBeenCalledTimes(numDropped);
  }
});

it('names a permanent checkpoint that a broken connection has ended, and owes another', async () => {
  const [clock, onMissed, failure] = [{ nowMs: 0 }, vi.fn(), new Error('the connection to rank 1 was lost')];
  const saves = backgroundSaves({ nowMs: () => clock.nowMs, patienceMs: 0, onSaved: vi.fn(), onMissed });
  const rows = { ended: Promise.resolve(), failure, fraction: 0 };
  const written = Promise.reject(new Error('cannot write to the folder'));
  saves.begin(40, written, false, rows.ended, { rows, isIrreplaceable: true, cancel: vi.fn() });
  await saves.settled();
  expect(onMissed).toHaveBeenCalledWith(40, true, expect.stringMatching(/step 40, which was to be kept.*rank 1/));
  clock.nowMs = 5_000;
  expect(saves.isOwed()).toBe(true);
});

it.each([
  [0.4, 1],
  [0.6, 0],
])('drops a checkpoint with %f of its rows %i times for a stop', async (fraction, numDropped) => {
  const saves = backgroundSaves({ nowMs: () => 0, patienceMs: 0, onSaved: vi.fn(), onMissed: vi.fn() });
  const [never, cancel] = [new Promise<never>(() => undefined), vi.fn()];
  saves.begin(1, never, false, never, {
    rows: { ended: never, failure: null, fraction },
    isIrreplaceable: false,
    cancel,
  });
  await saves.drop('group', 0.5);
  expect(cancel).toHaveBeenCalledTimes(numDropped);
});

it('lets a newcomer wait for a checkpoint that was asked for with it', () => {
  const saves = { isOverdue: () => false, isOwed: () => false, fetchingStep: null as number | null };
  let save = true;
  const read = timedRequests({
    ...{ recipe: { checkpoints: {}, head: { sharded: true } } as never, rank: 0, saves, hasLeaver: () => false },
    readRequests: () => ({ stop: false, regroup: true, save }),
  });
  expect(read()).toMatchObject({ save: true, regroup: false });
  [save, saves.fetchingStep] = [false, 7];
  expect(read().regroup).toBe(false);
  saves.fetchingStep = null;
  expect(read().regroup).toBe(true);
});
