import { hostname } from 'node:os';
import { type Group, memoryGroups } from '@circlet/collective';
import { retryRead, watchDisk } from '@circlet/data/internal';
import { OperationError } from '@circlet/tensorflow';
import { failure, naming } from '@circlet/testing/matchers';
import { deferredCommitFlags, type StepRequests, type Trainer, type TrainingBatch } from '@circlet/training';
import type { TrainingData } from '@circlet/training/loader';
import { describe, expect, it } from 'vitest';
import type { ControlLink } from '../src/control/control-link.ts';
import { ShareTooLarge, ShareUnsupported } from '../src/errors.ts';
import { interruptibly, ReadsFailed, reportDiskWaits, shareInterruption } from '../src/loop/failed-reads.ts';
import { stepPhases } from '../src/loop/phases.ts';
import { initialProgress } from '../src/loop/progress.ts';
import { Steps } from '../src/loop/steps.ts';
import type { TrainingLoop } from '../src/loop/training-loop.ts';
import { ValidationStopped } from '../src/loop/validation.ts';
import { fakeTrainer } from './support/fake-trainer.ts';
import { savingWithoutFiles } from './support/saving.ts';
import { trainOneAtATime as train } from './support/one-at-a-time.ts';

const { signal } = new AbortController();
const OUTAGE = Object.assign(new Error('/data does not answer'), { isOutage: true });
const BUG = new TypeError('no fault of a disk');

/** The one micro-batch of a batch, whose only item is the batch's index. A blank batch has −1. */
const batchOf = (index: number): TrainingBatch[] => [{ items: Int32Array.of(index) } as TrainingBatch];
const indexOf = (batch: readonly TrainingBatch[] | undefined) => batch?.[0]?.items[0];

interface RankScript {
  /** The batch that cannot be loaded, and the error. */
  readonly fails?: readonly [index: number, error: Error];
  /** Whether the rank has been asked to stop by the time at which its read fails. */
  readonly isStopped?: boolean;
  readonly requests?: (step: number) => Partial<StepRequests>;
  /** The hash of the rank's weights in its n-th pass. */
  readonly hash?: (pass: number) => number;
  readonly loop?: Partial<TrainingLoop>;
}

/** Runs three steps on one rank, with the real commit flags and collectives around a trainer without a network. */
async function trainRank(group: Group, { fails, isStopped = false, requests, hash, loop }: RankScript) {
  const trainer = fakeTrainer();
  const seen = {
    computed: [] as unknown[],
    ahead: [] as unknown[],
    saved: [] as string[],
    phases: [] as string[],
    recycled: [] as unknown[],
  };
  const gradients = trainer.gradients.bind(trainer);
  Object.assign(trainer, {
    replica: { numSlices: 1, hash: () => Promise.resolve(Int32Array.of(hash?.(seen.computed.length) ?? 0, 0)) },
    async gradients(batch, _signal, flags, next) {
      await flags!.prepare!();
      seen.computed.push(indexOf(batch));
      seen.ahead.push(indexOf(await next));
      const pending = await gradients(batch, signal, flags);
      await group.allReduce(flags!.marks, { name: 'bucket', signal });
      return pending;
    },
  } satisfies Pick<Trainer, 'gradients'> & { replica: unknown });
  const progress = initialProgress();
  const phases = stepPhases((step, phase) => seen.phases.push(`${step} ${phase}`));
  const end = await train({
    trainer,
    data: {
      totalSteps: 3,
      batches: (index: number) => (index === fails?.[0] ? Promise.reject(fails[1]) : Promise.resolve(batchOf(index))),
      peek: (index: number) => Promise.resolve(batchOf(index)),
      recycle: (batch: TrainingBatch[]) => seen.recycled.push([indexOf(batch), seen.computed.length]),
    } as unknown as TrainingData,
    progress,
    phases,
    nextCommitFlags(mustStop) {
      const own = { stop: mustStop, save: false, regroup: false, ...requests?.(trainer.step) };
      return Promise.resolve(deferredCommitFlags(group.size, trainer, () => own));
    },
    shareInterruption: (own) => shareInterruption({ group, signal, isStopped: () => isStopped }, own),
    blankBatches: () => batchOf(-1),
    watchWait: () => ({ [Symbol.dispose]: () => undefined }),
    barrier: () => group.barrier({ name: 'drained', signal }),
    saving: savingWithoutFiles({ trainer, progress, group, phases }, { totalSteps: 3 }, () =>
      seen.saved.push(`step ${trainer.step}, batch ${progress.position}`),
    ),
    replicas: { settle: () => Promise.resolve() },
    precompileForResize: () => undefined,
    signal,
    onCheckpointAgreed: () => undefined,
    onLoaded: () => undefined,
    onStep: () => undefined,
    onSkipped: () => expect.unreachable(),
    maxSkipped: 5,
    precision: 'fp32',
    flushSkippedBatches: expect.unreachable,
    ...loop,
  }).catch((error: unknown) => error);
  return { end, log: trainer.log, ...seen };
}

function trainRanks(...scripts: RankScript[]) {
  return Promise.all(
    memoryGroups(scripts.length, { generation: 1 }).map((group) => trainRank(group, scripts[group.rank]!)),
  );
}

describe('a step', () => {
  it('gives a batch back only after its step, and keeps one that must stand in for the next', async () => {
    const [[whole], [failing]] = [await trainRanks({}), await trainRanks({ fails: [2, OUTAGE] })];
    expect(whole!.recycled).toEqual([
      [0, 1],
      [1, 2],
    ]);
    expect(failing!.recycled).toEqual([[0, 1]]);
  });

  it('announces its phases, and offers the trainer the next batch to upload meanwhile', async () => {
    const [rank] = await trainRanks({});
    expect(rank).toMatchObject({ end: 'complete', computed: [0, 1, 2], ahead: [1, 2, 3] });
    expect(rank?.phases.slice(3, 6)).toEqual(['1 waiting for data', '1 gradients', '1 apply']);
  });

  it('compares the weights in full only for a checkpoint, unless their hashes differ', async () => {
    const [rank] = await trainRanks({ fails: [1, OUTAGE], isStopped: true });
    expect([...new Set(rank?.phases.slice(3))]).toEqual([
      '1 waiting for data',
      '1 gradients',
      '0 checkpoint',
      '0 replica audit',
    ]);
  });

  it('is applied by all ranks before they stop at the request of one', async () => {
    const ranks = await trainRanks({}, { requests: (step) => ({ stop: step === 1 }) });
    const expected = { end: 'stopped', log: ['apply 0', 'apply 1'], saved: ['step 2, batch 2'] };
    expect(ranks).toMatchObject([expected, expected]);
  });

  it('is followed by a resize without a checkpoint', async () => {
    const ranks = await trainRanks({}, { requests: () => ({ regroup: true }) });
    expect(ranks).toMatchObject(Array(2).fill({ end: 'drained', saved: [] }));
  });

  it.each([
    ['is asked to stop', { requests: () => ({ regroup: true, stop: true }) }, 'stopped'],
    ['is complete', { requests: (step: number) => ({ regroup: step === 2 }) }, 'complete'],
  ])('is followed by no resize if the run %s', async (_when, script, end) => {
    expect(await trainRanks(script)).toMatchObject([{ end }]);
  });

  it('is tried five times while the hashes differ, and the count begins anew with each batch', async () => {
    const [recovered] = await trainRanks({}, { hash: (pass) => Number(pass % 5 < 4) });
    expect(recovered).toMatchObject({ end: 'complete', computed: [0, 1, 2].flatMap((n) => [n, n, n, n, n]) });
    expect(recovered?.phases.slice(0, 3)).toEqual(['0 waiting for data', '0 gradients', '0 replica audit']);
    const [failed] = await trainRanks({}, { hash: () => 1 });
    expect(failed).toMatchObject({ end: failure('CIRCLET_WORKER_REPLICAS_UNSTEADY', 5), computed: [0, 0, 0, 0, 0] });
  });
});

describe('a batch that one rank cannot load', () => {
  it('is applied by no rank, and all save the step before it and then fail', async () => {
    const ranks = await trainRanks({}, { fails: [2, OUTAGE] });
    const all = { end: expect.any(ReadsFailed) as unknown, log: ['apply 0', 'apply 1', 'discard 2'] };
    expect(ranks).toMatchObject(Array(2).fill({ ...all, saved: ['step 2, batch 2'] }));
    expect(ranks).toMatchObject([
      { end: { fault: null, message: naming('another rank') }, computed: [0, 1, 2] },
      { end: { fault: OUTAGE, message: OUTAGE.message }, computed: [0, 1, 1] },
    ]);
  });

  it('is left to the resumed run if a request to stop has ended the wait for the disk', async () => {
    const ranks = await trainRanks({}, { fails: [1, OUTAGE], isStopped: true });
    const all = { end: 'stopped', log: ['apply 0', 'discard 1'], saved: ['step 1, batch 1'] };
    expect(ranks).toMatchObject([all, all]);
  });

  it('has a blank stand-in if it is the first, so that the other ranks are not left waiting', async () => {
    expect(await trainRanks({}, { fails: [0, OUTAGE] })).toMatchObject([
      { end: { fault: null }, computed: [0], log: ['discard 0'], saved: [] },
      { end: { fault: OUTAGE }, computed: [-1], log: ['discard 0'], saved: [] },
    ]);
  });

  it.each<[string, RankScript, Error]>([
    ['nothing can stand in for it', { fails: [0, OUTAGE], loop: { blankBatches: () => undefined } }, OUTAGE],
    ['the disk is not at fault', { fails: [1, BUG] }, BUG],
  ])('ends the rank with its own error and without a checkpoint if %s', async (_why, script, error) => {
    const [rank] = await trainRanks(script);
    expect(rank?.end).toBe(error);
    expect(rank?.saved).toEqual([]);
  });
});

describe('work that differs between the ranks', () => {
  const STOP = new ValidationStopped();

  it.each([
    ['done', ['a', 'b', 'c'], ['a', 'b', 'c']],
    ['stopped on one', ['a', STOP, 'c'], ['stopped', 'stopped', 'stopped']],
    ['without a disk on one', ['a', 'b', OUTAGE], [{ fault: null }, { fault: null }, { fault: OUTAGE }]],
    ['stopped on one and without a disk on another', [OUTAGE, STOP, 'c'], ['stopped', 'stopped', 'stopped']],
  ])('ends alike on all of them if it is %s', async (_how, outcomes, expected) => {
    const ends = memoryGroups(3, { generation: 1 }).map((group) => {
      const outcome = outcomes[group.rank];
      const work = () => (outcome instanceof Error ? Promise.reject(outcome) : Promise.resolve(outcome));
      return interruptibly({ group, signal }, work).catch((error: unknown) =>
        error instanceof ValidationStopped ? 'stopped' : error,
      );
    });
    expect(await Promise.all(ends)).toMatchObject(expected);
  });

  it('fails at once on a rank that is still waiting for the disk which another has given up on', async () => {
    let [isWaiting, isOver] = [false, false];
    using _watch = watchDisk({ onWait: () => (isWaiting = true), warn() {}, isStopped: () => isOver });
    const prefetch = retryRead('/data/2.png', () => {
      throw Object.assign(new Error('stale file handle'), { code: 'ESTALE' });
    }).catch(() => undefined);
    await expect.poll(() => isWaiting).toBe(true);
    const ends = memoryGroups(2, { generation: 1 }).map((group) =>
      shareInterruption({ group, signal }, group.rank === 0 ? null : OUTAGE).catch((error: unknown) => error),
    );
    const [first] = await Promise.all(ends);
    isOver = true;
    await prefetch;
    expect(first).toMatchObject({ fault: failure({ isOutage: true }, '/data/2.png') });
  });
});

it('shows a wait for the disk in the heartbeats and in the log, until a request to stop ends it', async () => {
  const [waits, sent]: [unknown[], unknown[]] = [[], []];
  const link = {
    stopRequested: false,
    setWait: (wait: unknown) => waits.push(wait),
    send: (...message: unknown[]) => sent.push(message),
  };
  using _reports = reportDiskWaits(link as unknown as ControlLink);
  let numReads = 0;
  const reading = retryRead('/data/1.png', () => {
    link.stopRequested = ++numReads === 2;
    if (numReads < 4) throw Object.assign(new Error('stale file handle'), { code: 'ESTALE' });
  });
  await expect(reading).rejects.toThrow(failure({ isOutage: true }, '/data/1.png'));
  expect([numReads, waits]).toEqual([2, ['waiting for the disk', null]]);
  expect(sent).toEqual([['note', { level: 'warn', text: naming(hostname(), process.pid, '/data/1.png') }]]);
});

it.each([
  [true, 'Array buffer allocation failed', true],
  [false, 'Array buffer allocation failed', false],
  [true, 'another fault', false],
])(
  'asks for smaller micro-batches only if there are any (%s), and only for lack of memory (%s)',
  async (canShrink, message, asks) => {
    const trainer = { step: 0, gradients: () => Promise.reject(new RangeError(message)) };
    const nothing = () => undefined;
    const loop = {
      trainer,
      canShrink,
      data: {},
      phases: stepPhases(nothing),
      nextCommitFlags: nothing,
      precompileForResize: nothing,
    };
    const computing = new Steps(loop as never).computeAndAllReduce({
      step: 0,
      index: 0,
      microBatches: [],
      diskFault: null,
    });
    await expect(computing).rejects.toBeInstanceOf(asks ? ShareTooLarge : RangeError);
  },
);

it.each([
  [true, 3, true],
  [false, 3, false],
  [true, 13, false],
])(
  'asks for the planned micro-batches only on others (%s), and only for a wrong argument (status %i)',
  async (dividesAnew, status, asks) => {
    const error = new OperationError('GatherV2', status, 'indices[21] = 21 is not in [0, 21)');
    const trainer = { gradients: () => Promise.reject(error) };
    const nothing = () => undefined;
    const loop = {
      trainer,
      dividesAnew,
      data: {},
      phases: stepPhases(nothing),
      nextCommitFlags: nothing,
      precompileForResize: nothing,
    };
    const computing = new Steps(loop as never).computeAndAllReduce({
      step: 0,
      index: 0,
      microBatches: [],
      diskFault: null,
    });
    await expect(computing).rejects.toBeInstanceOf(asks ? ShareUnsupported : OperationError);
  },
);
