// Follows the coordinator's `prepare` through a single worker's generation. Its trainer is real, and traces no graph.
import { join } from 'node:path';
import { bindLanes } from '@circlet/collective';
import type { ControlBodies } from '@circlet/protocol';
import { applyOverrides, formatRecipe, parseRecipe } from '@circlet/recipe';
import { tensorflowEngine } from '@circlet/tensorflow';
import { temporaryFolder } from '@circlet/testing/folders';
import { testRuntime } from '@circlet/testing/runtime';
import { createTrainer, saveCheckpoint, type Trainer } from '@circlet/training';
import { expect, it, onTestFinished, vi } from 'vitest';
import * as bestScore from '../src/checkpoint/best-score.ts';
import { generationWork } from '../src/elastic/generation-work.ts';
import type { Participant } from '../src/elastic/participant.ts';
import { initialRankState, trainingPosition } from '../src/elastic/rank-state.ts';
import * as resharding from '../src/elastic/reshard.ts';
import { encodeProgress, initialProgress } from '../src/loop/progress.ts';
import * as training from '../src/loop/train-generation.ts';
import { flightRecord } from '../src/telemetry/flight-record.ts';
import { workerMetrics } from '../src/telemetry/metrics.ts';
import { idleSaves } from './support/idle-saves.ts';
import { LINEAR, WEIGHT } from './support/linear-network.ts';
import { sharedRunFolder } from './support/run-folder.ts';

const RECIPE = parseRecipe(`
name: linear
model: { backbone: iresnet, inputShape: [16, 16, 1], embeddingDimension: 8 }
losses: [{ kind: class-circle, gamma: 16, margin: 0.25 }]
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.05 }
precision: fp32
epochs: 1
`);

async function newWorker(isSharded = true) {
  const folder = await temporaryFolder();
  onTestFinished(() => folder[Symbol.asyncDispose]());
  const [recipe, engine] = [applyOverrides(RECIPE, { 'head.sharded': isSharded }), tensorflowEngine(testRuntime())];
  const blank = createTrainer({
    ...{ engine, recipe, network: LINEAR, group: null, skipInit: true },
    ...{ numMicroBatches: 1, numClasses: 4, totalSteps: 9, stepsPerEpoch: 9 },
  });
  onTestFinished(() => blank[Symbol.asyncDispose]());
  const trainer = Object.create(blank, { planHash: { value: '' } }) as Trainer;
  const data = {
    ...{ fingerprint: 'classes', warnings: [], sampler: { notes: [], stepsPerEpoch: 9 }, mustBeThatOf: vi.fn() },
    split: { train: { classes: [], items: [], notes: [], caveats: [] } },
    hashContent: vi.fn(({ onShare }: { onShare(share: number): void }) => {
      onShare(0);
      return Promise.resolve({ isSame: true });
    }),
  };
  const worker = {
    ...{ recipe, data, engine, metrics: workerMetrics(), compute: {}, metricsServer: {}, notes: [], arithmetic: [] },
    ...{ setShares: vi.fn(), setClock: vi.fn(), checkShare: vi.fn(), trainerAt: vi.fn(() => Promise.resolve(trainer)) },
  };
  const link = { setPhase: vi.fn(), setProgress: vi.fn(), sendHeartbeat: vi.fn(), peerTimeoutMs: 60_000 };
  const self = {
    ...{ worker, link, trainer, log: vi.fn(), timeline: null, flight: flightRecord(() => 0) },
    welcome: { job: 'job', rank: 0, recipe: formatRecipe(recipe) },
    rankState: initialRankState(),
    runFolder: sharedRunFolder(folder.path),
    saves: idleSaves(),
    allReduceTest: { run: vi.fn() },
  };
  const ending = new AbortController();
  async function form(orders: Partial<ControlBodies['prepare']> = {}) {
    const lanes = await bindLanes({ sharedMemory: false });
    const members = [{ rank: 0, host: 'here', pid: 1, endpoints: lanes.endpoints }];
    const start = { step: 0, batches: 0, source: -1, receivers: [], resumePath: '' };
    const prepare = { generation: 1, purpose: 'start' as const, rank: 0, members, ...start, ...orders };
    const work = generationWork(self as unknown as Participant, lanes, prepare, ending.signal);
    onTestFinished(() => work.close());
    await work.form();
    return work;
  }
  const phases = () => link.setPhase.mock.calls.map(([, phase]) => phase as string);
  return { ...self, form, ending, phases, checkpoints: join(folder.path, 'checkpoints') };
}

it.each([
  ['has a sharded head', true, ''],
  ['has expected a checkpoint', false, 'gone'],
])(
  'draws the initial weights of a worker that %s, and tells the coordinator first',
  async (_what, isSharded, resumePath) => {
    const { form, trainer, link, worker, rankState } = await newWorker(isSharded);
    await form({ resumePath });
    expect((await trainer.snapshot()).tensors.get(WEIGHT)!.values.some(Boolean)).toBe(true);
    expect(link.sendHeartbeat).toHaveBeenCalled();
    expect(worker.trainerAt).toHaveBeenCalledWith({ rank: 0, size: 1 }, /* skipInit */ resumePath !== '');
    expect(trainingPosition(rankState, trainer).shard).toEqual(isSharded ? { rank: 0, size: 1 } : undefined);
  },
);

it.each([undefined, { hash: 'h' }])(
  'restores a checkpoint and its clock, in a job whose checked data is %o',
  async (data) => {
    const { form, trainer, worker, phases, checkpoints } = await newWorker();
    await trainer.restore({ ...(await trainer.snapshot()), step: 2 });
    const metadata = { progress: encodeProgress({ ...initialProgress(), position: 2 }) };
    // Two steps with twice the batch count as four of this job's.
    const recipe = formatRecipe(applyOverrides(worker.recipe, { 'batch.global': 16 }));
    await saveCheckpoint(trainer, null, checkpoints, { epoch: 4 / 9, recipe, sampler: {}, random: null, metadata });
    using resumedBest = vi.spyOn(bestScore, 'resumedBest');
    await form({ data: data as never });
    expect(phases()).toContain('restoring');
    expect(worker.setClock).toHaveBeenCalledWith(expect.objectContaining({ stepOffset: 2 }));
    expect(resumedBest.mock.lastCall![0].isRunning).toBe(data !== undefined);
  },
);

it('announces the check of its images, and takes no state if they differ', async () => {
  const { form, worker, rankState, phases } = await newWorker();
  await form();
  expect(phases()).toContain('checking the images');
  worker.data.hashContent.mockResolvedValue({ isSame: false });
  await form();
  expect(rankState.hasState).toBe(false);
});

it("checks no images only to save, and gives the training loop the coordinator's orders", async () => {
  const { form, worker } = await newWorker();
  using trainGeneration = vi.spyOn(training, 'trainGeneration').mockResolvedValue(null);
  const orders = { purpose: 'save', source: 0, hasLargerShards: true } as const;
  const [shares, readRequests, giveUp] = [{ globalBatch: 8, plannedWorkers: 1, tooLarge: 0 }, vi.fn(), vi.fn()];
  await (await form({ ...orders, shares })).train(readRequests, giveUp);
  expect(worker.data.hashContent).not.toHaveBeenCalled();
  expect(worker.checkShare).not.toHaveBeenCalled();
  expect(trainGeneration.mock.lastCall![0]).toMatchObject({ orders: { ...orders, shares }, readRequests, giveUp });
});

it('lets the ranks take their new rows before an abort, and lets none begin to after it', async () => {
  const { form, ending } = await newWorker();
  using reshard = vi.spyOn(resharding, 'reshard').mockResolvedValue();
  const work = await form({ purpose: 'save', source: 0, holders: [0] });
  const [, group, , { commit }] = reshard.mock.lastCall!;
  const abort = vi.spyOn(group, 'abort');
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  let finishBarriers = (): void => undefined;
  void commit!(() => new Promise((resolve) => (finishBarriers = resolve)));
  work.abort('a worker leaves');
  expect(abort).not.toHaveBeenCalled();
  finishBarriers();
  await vi.advanceTimersByTimeAsync(0);
  expect(abort).toHaveBeenCalledWith('a worker leaves');
  ending.abort(new Error('abandoned'));
  expect(() => commit!(() => Promise.resolve())).toThrow('abandoned');
});

it('drops a shard that the coordinator does not name, even if the generation then fails', async () => {
  const { form, worker, rankState } = await newWorker();
  await form();
  worker.data.hashContent.mockRejectedValue(new Error('the disk has failed'));
  await expect(form()).rejects.toThrow('disk');
  expect(rankState).toMatchObject({ hasState: false, shard: undefined });
});

it('restores nothing if the generation ends while it waits for a checkpoint', async () => {
  const { form, ending, saves, worker } = await newWorker();
  vi.spyOn(saves, 'stage', 'get').mockReturnValue('writing');
  vi.spyOn(saves, 'nextChange').mockImplementation(() => {
    ending.abort(new Error('abandoned'));
    return new Promise(() => undefined);
  });
  await expect(form()).rejects.toThrow('abandoned');
  expect(worker.trainerAt).not.toHaveBeenCalled();
});
