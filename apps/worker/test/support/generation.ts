// Runs a generation on two ranks in one process. The data, trainers, collectives and run folder are real, and only the
// coordinator is played by the test.
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { memoryGroups } from '@circlet/collective';
import { writeSynthetic } from '@circlet/data';
import { applyOverrides, parseRecipe } from '@circlet/recipe';
import { tensorflowEngine } from '@circlet/tensorflow';
import { testRuntime } from '@circlet/testing/runtime';
import { createTrainer, type StepRequests, type Trainer } from '@circlet/training';
import { readSafetensors } from '@circlet/checkpoint';
import { openTrainingData, type TrainingData } from '@circlet/training/loader';
import { afterAll, beforeAll, type Mock, vi } from 'vitest';
import { checkpointSaves } from '../../src/checkpoint/checkpoints.ts';
import type { ControlLink } from '../../src/control/control-link.ts';
import { initialRankState } from '../../src/elastic/rank-state.ts';
import { replicaCheck, replicaEvidence } from '../../src/elastic/replica-check.ts';
import { NotFiniteError } from '../../src/errors.ts';
import { ReadsFailed } from '../../src/loop/failed-reads.ts';
import { type GenerationOptions, trainGeneration } from '../../src/loop/train-generation.ts';
import { checkpointEvents } from '../../src/telemetry/checkpoint-events.ts';
import { flightRecord } from '../../src/telemetry/flight-record.ts';
import { workerMetrics } from '../../src/telemetry/metrics.ts';
import { LINEAR, WEIGHT } from './linear-network.ts';
import { oneAtATime } from './one-at-a-time.ts';
import { sharedRunFolder } from './run-folder.ts';

const RECIPE = parseRecipe(`
name: linear
model: { backbone: iresnet, inputShape: [16, 16, 1], embeddingDimension: 8 }
losses: [{ kind: class-circle, gamma: 16, margin: 0.25 }]
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.05 }
checkpoints: { everySteps: 100, keep: 100 }
validation: { everyEpochs: 0 }
precision: fp32
epochs: 1
`);

export interface Rank {
  readonly rank: number;
  readonly trainer: Trainer;
  readonly data: TrainingData;
  readonly metrics: ReturnType<typeof workerMetrics>;
  readonly link: {
    expect?: () => Promise<unknown>;
    urgentlyDrained?: number;
    stopRequested?: boolean;
    folderState: object;
  };
  readonly flight: ReturnType<typeof flightRecord>;
  readonly stepTiming: Record<'step' | 'flush', Mock>;
  readonly verificationSets: unknown[];
  readonly clock: { nowMs: number };
  readonly rankState: GenerationOptions['rankState'];
  readonly memory: GenerationOptions['memory'];
  saves?: GenerationOptions['saves'];
  /** The messages to the coordinator. */
  readonly sent: { kind: string; body: Record<string, unknown> }[];
  /** The weights after each step. */
  readonly weights: Map<number, Float32Array>;
  requests(): Partial<StepRequests>;
}

let root = '';
let shared: { data: TrainingData; trainer: Trainer }[] = [];

/**
 * Builds each rank's data and trainer once for the calling test file, because starting the decoders and tracing the graphs takes
 * seconds. A rank has two micro-batches, an epoch has six steps, and the 15 test images do not divide evenly.
 */
export function useWorkers(overrides: Record<string, unknown> = {}): void {
  const recipe = applyOverrides(RECIPE, overrides);
  beforeAll(async () => {
    root = mkdtempSync(join(tmpdir(), 'circlet-generation-'));
    await writeSynthetic(join(root, 'images'), 'sop', { train: 16, unseen: 5, imagesPerClass: 3 });
    const build = async (rank: number) => {
      const data = await openTrainingData(RECIPE, join(root, 'images'), 4);
      const trainer = createTrainer({
        ...{ engine: tensorflowEngine(testRuntime()), recipe, network: LINEAR },
        ...{
          group: null,
          place: { rank, size: 2 },
          numMicroBatches: 4,
          numClasses: 16,
          totalSteps: 6,
          stepsPerEpoch: 6,
        },
      });
      return { data, trainer };
    };
    shared = await Promise.all([0, 1].map(build));
  });
  afterAll(async () => {
    for (const part of shared.flatMap(({ data, trainer }) => [data, trainer])) await part[Symbol.asyncDispose]();
    rmSync(root, { recursive: true });
  });
}

/** Returns the folder of the workers' images. */
export const imageFolder = () => join(root, 'images');

/** Prepares two workers for a new run. */
export function twoWorkers(overrides: Record<string, unknown> = {}, patienceMs = 600_000) {
  const recipe = applyOverrides(RECIPE, overrides);
  const runDirectory = mkdtempSync(join(root, 'run-'));
  const workers = [0, 1].map((rank) => worker(rank, recipe, runDirectory, patienceMs));
  let generation = 0;
  const messagesAtExit: string[][] = [];
  return {
    ranks: workers.map(({ self }) => self) as [Rank, Rank],
    recipe,
    runDirectory,
    /** The kinds of messages that rank 0 had sent when each rank last left a generation. */
    messagesAtExit,
    /** Returns each rank's result or error. */
    train: (
      shares?: GenerationOptions['orders']['shares'],
      orders: GenerationOptions['orders'] = { purpose: 'start' },
    ) =>
      Promise.all(
        memoryGroups(2, { generation: ++generation }).map((group) =>
          workers[group.rank]!.train(group, shares, orders)
            .catch((error: unknown) => error)
            .finally(() => (messagesAtExit[group.rank] = workers[0]!.self.sent.map(({ kind }) => kind))),
        ),
      ),
    /** Returns the step and the number of batches drawn of each checkpoint. */
    checkpoints: () =>
      readdirSync(runDirectory, { recursive: true, encoding: 'utf8' })
        .filter((file) => file.endsWith('state.json'))
        .sort()
        .map((file) => JSON.parse(readFileSync(join(runDirectory, file), 'utf8')) as Saved)
        .map(({ step, metadata }) => [step, metadata.progress.position]),
    model: async () => (await readSafetensors(join(runDirectory, 'model.safetensors'))).tensors.get(WEIGHT)?.values,
  };
}

interface Saved {
  readonly step: number;
  readonly metadata: { readonly progress: { readonly position: number } };
}

function worker(rank: number, recipe: typeof RECIPE, runDirectory: string, patienceMs: number) {
  // A test may replace the methods of these views.
  const data = Object.create(shared[rank]!.data) as TrainingData;
  const trainer = Object.create(shared[rank]!.trainer) as Trainer;
  const { stepsPerEpoch } = data.sampler;
  trainer.startOver();
  const clock = { nowMs: 0 };
  const self: Rank = {
    rank,
    trainer,
    data,
    metrics: workerMetrics(),
    link: { folderState: { isBusy: false, savedStep: 0 } },
    flight: flightRecord(() => clock.nowMs),
    stepTiming: { step: vi.fn(), flush: vi.fn() },
    verificationSets: [],
    clock,
    rankState: { ...initialRankState(), hasState: true },
    memory: { features: new Map() },
    sent: [],
    weights: new Map(),
    requests: () => ({}),
  };
  const apply = trainer.apply.bind(trainer);
  trainer.apply = async (pending) => {
    await apply(pending);
    self.weights.set(trainer.step, (await trainer.snapshot()).tensors.get(WEIGHT)!.values);
  };
  const link = Object.assign(self.link, {
    send: (kind: string, body: Record<string, unknown>) => self.sent.push({ kind, body }),
    expect: () => Promise.resolve(self.sent.findLast(({ kind }) => kind === 'settled')?.body),
    stopRequested: false,
    checkpointGranted: () => undefined,
    setPhase: () => undefined,
    setProgress: () => undefined,
    onPhaseWanted: () => undefined,
    sendHeartbeat: () => undefined,
  }) as unknown as ControlLink;
  const { rankState, memory, verificationSets, metrics, stepTiming } = self;
  const [runFolder, nowMs] = [sharedRunFolder(runDirectory), () => clock.nowMs];
  const events = checkpointEvents(link, metrics);
  const saves = checkpointSaves({
    ...{ recipe, stepsPerEpoch, progress: rankState.progress, runFolder, nowMs, events },
    patienceMs,
    onProgress: () => self.flight.markProgress(),
    folder: () => ({ isBusy: false, savedStep: 0 }),
  });
  self.saves = saves;
  const runCache = { adopt: () => Promise.resolve() };
  const lasting = {
    worker: {
      recipe,
      data,
      engine: { description: '' },
      compute: { device: 'cpu' },
      runCache,
      verificationSets,
      arithmetic: [],
      metrics,
    },
    welcome: { numMicroBatches: 4, runDirectory },
    observers: { metrics, timeline: null, flight: self.flight, stepTiming },
    log: (level: 'note' | 'warn', text: string) => link.send('note', { level, text }),
    ...{ trainer, link, rankState, memory, saves, runFolder },
  } as unknown as GenerationOptions;
  const train = async (
    group: GenerationOptions['group'],
    shares: GenerationOptions['orders']['shares'],
    orders: GenerationOptions['orders'],
  ) => {
    const { signal } = new AbortController();
    trainer.regroup(group);
    const replicas = replicaCheck({
      ...{ trainer, group, rankState, gpuName: '', ended: signal, keepEvidence: replicaEvidence(runFolder) },
      onDifference: (difference) => link.send('replicasDiffered', difference),
    });
    const readRequests = () => ({ stop: false, save: false, regroup: false, ...self.requests() });
    try {
      return await oneAtATime((slow) =>
        trainGeneration({
          ...{ ...lasting, group, orders: { ...orders, shares }, replicas, readRequests, signal },
          giveUp: () => group.abort('given up'),
          worker: { ...lasting.worker, runCache: slow(lasting.worker.runCache, 'adopt') },
          trainer: slow(trainer, 'gradients', 'features', 'embed'),
          runFolder: slow(runFolder, 'saveFile'),
        }),
      );
    } catch (error) {
      // The other rank would otherwise wait for this one until the test times out.
      if (!(error instanceof ReadsFailed || error instanceof NotFiniteError)) group.abort(String(error));
      throw error;
    }
  };
  return { self, train };
}
