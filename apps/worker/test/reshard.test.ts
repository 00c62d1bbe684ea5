// Forms generations of a sharded head as a worker does, over real sockets. The test plays the coordinator.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bindLanes, type Group, memoryGroups } from '@circlet/collective';
import { applyOverrides, parseRecipe } from '@circlet/recipe';
import { tensorflowEngine } from '@circlet/tensorflow';
import { batchOf } from '@circlet/testing/images';
import { testRuntime } from '@circlet/testing/runtime';
import { createTrainer, readCheckpoint, type Trainer } from '@circlet/training';
import { startCheckpoint } from '@circlet/training/internal';
import * as fc from 'fast-check';
import { expect, it, onTestFinished, vi } from 'vitest';
import { generationWork } from '../src/elastic/generation-work.ts';
import type { Participant } from '../src/elastic/participant.ts';
import { initialRankState, trainingPosition } from '../src/elastic/rank-state.ts';
import { flightRecord } from '../src/telemetry/flight-record.ts';
import { workerMetrics } from '../src/telemetry/metrics.ts';
import { idleSaves } from './support/idle-saves.ts';
import { LINEAR } from './support/linear-network.ts';

const NUM_CLASSES = 23;
const BASE = parseRecipe(`
name: linear
model: { backbone: iresnet, inputShape: [16, 16, 1], embeddingDimension: 8 }
losses: [{ kind: class-circle, gamma: 16, margin: 0.25 }]
head: { sharded: true }
batch: { global: 60 }
optimizer: { kind: adamw, learningRate: 0.05 }
movingAverage: { decay: 0.9 }
collective: { algorithm: ring }
precision: fp32
epochs: 1
`);
let recipe = BASE;

type Worker = Participant & { readonly onProgress: { current: () => void } };
const nothing = () => undefined;

function newWorker(fingerprint = 'classes'): Worker {
  const engine = tensorflowEngine(testRuntime());
  const options = { engine, recipe, network: LINEAR, numClasses: NUM_CLASSES, group: null, skipInit: true };
  const build = (place: { rank: number; size: number }, rows?: never): Trainer => {
    const trainer = createTrainer({
      ...options,
      place,
      rows,
      numMicroBatches: place.size,
      totalSteps: 9,
      stepsPerEpoch: 9,
    });
    // Tracing the graphs would take most of the test's time.
    return Object.create(trainer, { planHash: { value: '' } }) as Trainer;
  };
  const onProgress = { current: nothing };
  const train = { classes: [], items: [], notes: [], caveats: [] };
  const self = {
    worker: {
      recipe,
      metrics: workerMetrics(),
      data: {
        ...{ fingerprint, warnings: [], split: { train }, sampler: { notes: [] } },
        hashContent: () => Promise.resolve({ isSame: true }),
      },
      ...{ engine, compute: {}, metricsServer: {}, notes: [] },
      ...{ setShares: nothing, setClock: nothing, checkShare: nothing },
      async trainerAt(place: { rank: number; size: number }, _skipInit: boolean, rows?: never) {
        if (rows === undefined) return self.trainer;
        await self.trainer[Symbol.asyncDispose]();
        return build(place, rows);
      },
    },
    link: { setPhase: nothing, setProgress: () => onProgress.current(), send: nothing, peerTimeoutMs: 60_000 },
    welcome: { job: 'job' },
    trainer: build({ rank: 0, size: 1 }),
    rankState: initialRankState(),
    saves: idleSaves(),
    allReduceTest: { run: nothing },
    flight: flightRecord(() => 0),
    timeline: null,
    onProgress,
  };
  return self as unknown as Worker;
}

/** Returns a worker that has all classes, each of whose values in every tensor is unique. */
async function firstWorker(): Promise<Worker> {
  const worker = newWorker();
  const { trainer, rankState } = worker;
  trainer.startOver();
  // After a step of Partial FC, TensorFlow treats the variables as sparse ones.
  const batch = batchOf({ size: 60, numClasses: NUM_CLASSES, pixels: 256 });
  await trainer.apply(await trainer.gradients([{ ...batch, images: batch.images.slice(0, 60 * 256) }]));
  const state = await trainer.snapshot();
  let count = 0;
  for (const { values } of state.tensors.values()) values.forEach((_, at) => (values[at] = Math.sin(++count)));
  await trainer.restore(state);
  Object.assign(rankState, { hasState: true, shard: { rank: 0, size: 1 } });
  return worker;
}

/** Puts the state together from the holders' shards, and asserts that they agree on the rest. */
async function wholeState(holders: readonly Worker[]) {
  const states = await Promise.all(holders.map(({ trainer }) => trainer.snapshot()));
  const whole = [...states[0]!.tensors].map(([name, { part }]) => {
    const copies = states.map(({ tensors }) => [...tensors.get(name)!.values]);
    if (part === undefined) expect(copies).toEqual(copies.map(() => copies[0]));
    return [name, part === undefined ? copies[0] : copies.flat()];
  });
  return { steps: new Set(states.map(({ step }) => step)), whole };
}

let generation = 0;

/** Forms a generation of `members`, and closes it after `lasting`. With `fault`, that rank fails its group when it has made so much progress. */
async function form(
  members: Worker[],
  holders: Worker[],
  fault?: { rank: number; after: number },
  shares?: object,
  lasting?: Promise<void>,
) {
  const all = [...new Set([...members, ...holders])];
  const lanes = await Promise.all(all.map(() => bindLanes({ sharedMemory: false })));
  const peers = lanes.map(({ endpoints }, rank) => ({ rank, host: 'here', pid: rank, endpoints }));
  const prepare = {
    ...{ generation: ++generation, step: 1, batches: 1, resumePath: '', source: all.indexOf(holders[0]!) },
    ...{ members: peers.slice(0, members.length), donors: peers.slice(members.length) },
    shares: shares as never,
    purpose:
      all.length > members.length
        ? ('handOver' as const)
        : holders.length > 0
          ? ('continue' as const)
          : ('start' as const),
    holders: holders.map((holder) => all.indexOf(holder)),
    receivers: all.flatMap((worker, rank) => (holders.includes(worker) ? [] : [rank])),
  };
  const { signal } = new AbortController();
  const works = all.map((worker, rank) => generationWork(worker, lanes[rank]!, { ...prepare, rank }, signal));
  let count = 0;
  for (const [rank, { onProgress }] of all.entries())
    onProgress.current = () =>
      rank === fault?.rank && count++ === fault.after ? works[rank]!.abort('killed') : undefined;
  const outcomes = await Promise.allSettled(works.map((work) => work.form()));
  await lasting;
  await Promise.all(works.map((work) => work.close()));
  return outcomes;
}

const shardsOf = (workers: Worker[]) => workers.map((one) => trainingPosition(one.rankState, one.trainer).shard);
const inOrder = (workers: Worker[]) => workers.map((_, rank) => ({ rank, size: workers.length }));

it.each([
  ['Partial FC', { 'head.sampleRate': 0.5 }],
  ['sub-centers', { losses: [{ kind: 'subcenter-arcface', centers: 3 }] }],
])(
  'keeps every bit of the weights, moments and EMA through changes that succeed or fail: %s',
  async (_what, overrides) => {
    recipe = applyOverrides(BASE, overrides);
    const change = fc.record({
      size: fc.integer({ min: 1, max: 5 }),
      leavers: fc.subarray([0, 1, 2, 3, 4]),
      fault: fc.option(fc.record({ rank: fc.nat(4), after: fc.nat(8) }), { nil: undefined, freq: 2 }),
    });
    const seen = new Set<string>();
    const walk = fc.property(fc.array(fc.noBias(change), { minLength: 4, maxLength: 4 }), async (changes) => {
      let holders = [await firstWorker()];
      const expected = await wholeState(holders);
      for (const { size, leavers, fault } of [
        { size: 3, leavers: [0], fault: { rank: 1, after: 5 } },
        { size: 4, leavers: [] },
        ...changes,
      ]) {
        const staying = holders.filter((_, rank) => !leavers.includes(rank));
        const members = Array.from({ length: size }, (_, rank) => staying[rank] ?? newWorker());
        const donors = holders.filter((holder) => !members.includes(holder));
        const outcomes = await form(members, holders, fault);
        const hasMoved = outcomes.every(({ status }) => status === 'fulfilled');
        seen.add(hasMoved ? 'moved' : 'failed');
        if (hasMoved) {
          // Donors make the generation end without training.
          expect(outcomes).toMatchObject(outcomes.map(() => ({ value: donors.length > 0 ? null : { firstStep: 1 } })));
          expect(shardsOf(donors)).toEqual(donors.map(() => undefined));
          holders = members;
        }
        expect(shardsOf(holders)).toEqual(inOrder(holders));
        expect(await wholeState(holders)).toEqual(expected);
      }
    });
    await fc.assert(walk, { numRuns: process.env['CIRCLET_TEST_ROWS'] === 'all' ? 5 : 1, endOnFailure: true });
    expect(seen).toEqual(new Set(['moved', 'failed']));
  },
);

/** Returns two holders whose group has failed after so many chunks of a checkpoint, and who have other weights since. */
async function withInterruptedCheckpoint(numChunks: number) {
  const holders = [await firstWorker(), newWorker()];
  await form(holders, holders.slice(0, 1));
  const { whole } = await wholeState(holders);
  const folder = mkdtempSync(join(tmpdir(), 'circlet-interrupted-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [groups, writing, failed] = [memoryGroups(2, { generation: 9 }), new AbortController(), new AbortController()];
  let count = 0;
  const onProgress = () => {
    if (++count !== numChunks) return;
    groups[1]!.abort('reset');
    failed.abort();
  };
  const options = { outlivesGroup: true, onProgress, signal: writing.signal };
  const info = { epoch: 0, recipe: '', sampler: {}, random: {}, metadata: {} };
  const start = (rank: number) => startCheckpoint(holders[rank]!.trainer, groups[rank]!, folder, info, options);
  const [{ written, rows }, other] = await Promise.all([start(0), start(1)]);
  const write = { step: 1, isLast: false, uploaded: written as never, onDisk: new Promise<void>(nothing) };
  holders[0]!.saves.begin(rows, { ...write, cancel: () => writing.abort() });
  holders[1]!.saves.begin(other.rows, null);
  await expect.poll(() => failed.signal.aborted, { timeout: 60_000 }).toBe(true);
  for (const { trainer } of holders) trainer.startOver();
  return { holders, whole, written, writing, freed: other.rows!.ended };
}

it.each([1, 2, 3])('finishes a checkpoint with the bits of its step after a reset at chunk %i', async (numChunks) => {
  const { holders, whole, written, freed } = await withInterruptedCheckpoint(numChunks);
  await form(holders, holders, undefined, undefined, freed);
  const { model, optimizer } = await readCheckpoint((await written)!.path);
  const saved = [...model, ...optimizer].map(([name, { values }]) => [name, [...values]]);
  expect(Object.fromEntries(saved)).toEqual(Object.fromEntries(whole));
});

it.each([
  ['finishes', 'all its copies are there', (holders: Worker[]) => [...holders, newWorker()]],
  ['ends', 'a copy is gone', (holders: Worker[]) => [holders[0]!, newWorker()]],
  ['ends', 'another worker is the writer', (holders: Worker[]) => holders.toReversed()],
])('%s an interrupted checkpoint before a restore, if %s', async (outcome, _when, next) => {
  const { holders, written } = await withInterruptedCheckpoint(1);
  const members = next(holders);
  for (const { worker } of members) worker.trainerAt = () => Promise.reject(new Error('the restore begins'));
  await form(members, []);
  expect(await written.then(Boolean, () => false)).toBe(outcome === 'finishes');
});

it('drops an interrupted checkpoint if rows must move, and frees its copies', async () => {
  const { holders, written, writing, freed } = await withInterruptedCheckpoint(1);
  await form(holders.slice(0, 1), holders, undefined, undefined, freed);
  await expect(written).rejects.toThrow();
  expect([writing.signal.aborted, holders[0]!.saves.factsOf(1).isLost]).toEqual([true, true]);
});

it('gives no rows to a newcomer with other classes, and takes none from an outdated worker', async () => {
  const [holder, outdated] = [await firstWorker(), await firstWorker()];
  await form([holder, outdated, newWorker('other classes')], [holder]);
  expect(shardsOf([holder, outdated])).toEqual([{ rank: 0, size: 1 }, undefined]);
});

it('checks neither the images nor the all-reduce while a leaver hands over', async () => {
  const [leaver, successor] = [await firstWorker(), newWorker()];
  const checks = [vi.spyOn(successor.worker.data, 'hashContent'), vi.spyOn(successor.allReduceTest, 'run')];
  await form([successor], [leaver]);
  for (const check of checks) expect(check).not.toHaveBeenCalled();
  await form([successor], [successor]);
  for (const check of checks) expect(check).toHaveBeenCalledOnce();
});

it('lends its reserved memory to one copy at a time, and frees it for a new shard', async () => {
  const { trainer } = await firstWorker();
  const [head, name] = [trainer.head!, 'head.weight'];
  const valuesOf = ({ buffers }: Awaited<ReturnType<typeof head.copy>>) => {
    const values = new Float32Array(buffers.get(name)!.spec.shape.reduce((a, b) => a * b));
    buffers.get(name)!.read(0, values);
    return values;
  };
  const before = (await trainer.snapshot()).tensors.get(name)!.values;
  head.reserveCopy();
  const first = await head.copy();
  trainer.startOver();
  using second = await head.copy();
  expect(valuesOf(first)).toEqual(before);
  expect(valuesOf(second)).not.toEqual(before);
  first[Symbol.dispose]();
  const third = await head.copy();
  expect(third.buffers).toBe(first.buffers);
  using _next = head.allocate({ rank: 0, size: 2 });
  expect(valuesOf(third)).toEqual(valuesOf(second));
  third[Symbol.dispose]();
  expect(() => valuesOf(third)).toThrow('disposed');
});

it('tells a worker the shares, and lets one that cannot compute its own fail only after all have tried', async () => {
  const [holder, newcomer] = [await firstWorker(), newWorker()];
  const shares = { globalBatch: 60, plannedWorkers: 1, tooLarge: 0 };
  const [tooLarge, events] = [new Error('too large'), [] as string[]];
  for (const { worker } of [holder, newcomer]) {
    const trainerAt = worker.trainerAt.bind(worker);
    worker.trainerAt = async (...args) => {
      const trainer = await trainerAt(...args);
      const regroup = (group: Group) =>
        vi.spyOn(group, 'barrier').mockImplementation(({ name }) => Promise.resolve(void events.push(name)));
      return args[2] === undefined ? (Object.create(trainer, { regroup: { value: regroup } }) as Trainer) : trainer;
    };
  }
  const setShares = vi.spyOn(newcomer.worker, 'setShares');
  newcomer.worker.checkShare = () => {
    throw tooLarge;
  };
  expect(await form([holder, newcomer], [holder], undefined, shares)).toMatchObject([{}, { reason: tooLarge }]);
  expect(events).toEqual(['shares', 'shares']);
  expect(setShares).toHaveBeenCalledWith(shares);
});
