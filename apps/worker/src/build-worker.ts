import { basename } from 'node:path';
import { DETECTOR_FILE, type RunFolder, runFolderClient } from '@circlet/checkpoint';
import { CircletError, WorkerUsageError } from '@circlet/common';
import { listenOnFreePort, portsFor } from '@circlet/common/internal';
import { DetectorError, type ImageDataset } from '@circlet/data';
import { RunCache } from '@circlet/data/internal';
import { faceDetector, openVerificationSets, type VerificationSet } from '@circlet/inference';
import { activePlugins, mustMatchPlugins } from '@circlet/plugins';
import type { ControlBodies } from '@circlet/protocol';
import {
  parseStoredRecipe,
  parseWrittenRecipe,
  type Recipe,
  scheduledSteps,
  shardedIfLarge,
  withMemoryPlan,
} from '@circlet/recipe';
import { type BatchDivision, dividesAnew, largeHeadNote } from '@circlet/recipe/internal';
import { registryPage } from '@circlet/common/http';
import { isLoopback, type Page, type PageAccess, SecurityError, servePage } from '@circlet/security';
import {
  arithmeticOf,
  compilationNote,
  cudaFacts,
  type Engine,
  gpusOf,
  locateTensorflow,
  mayUseTf32,
  type Runtime,
  startTensorflow,
  tensorflowEngine,
} from '@circlet/tensorflow';
import { defaultDecoders, selectedDevice, usableMemoryBytes } from '@circlet/tensorflow/hardware';
import { replacedLibrariesNote } from '@circlet/tensorflow/internal';
import { createTrainer, type Trainer, type TrainerOptions } from '@circlet/training';
import { fewestTensorShards, type StepClock, UNSHIFTED_CLOCK } from '@circlet/training/internal';
import { openTrainingData, type TrainingData } from '@circlet/training/loader';
import { detectorFileOf, type FaceDataset, withFaces } from '@circlet/data/faces';
import type { ControlLink } from './control/control-link.ts';
import { fileRequests } from './control/file-requests.ts';
import { CpuMemory, roomInHost } from './cpu-memory.ts';
import { ShareTooLarge, ShareUnsupported } from './errors.ts';
import { assertPlanFits, assertShareFits, availableGpuBytes, avoidableGrowth } from './fit-memory.ts';
import { prepareRecord } from './run-record.ts';
import { attachTeacher } from './teacher.ts';
import { watchGpus } from './telemetry/gpu-metrics.ts';
import { measurePeakFlops } from './telemetry/peak-flops.ts';
import { type WorkerMetrics, workerMetrics } from './telemetry/metrics.ts';
import { xlaFallback, type XlaFallback } from './xla-fallback.ts';

/** The GPU workers of a host keep their decoded images together in at most this share of its memory. */
const IMAGE_CACHE_SHARE = 1 / 8;

/** The settings of this host. All others, such as the recipe, come from the coordinator process. */
export interface BuildOptions {
  readonly threads: number | undefined;
  /** The location of the data on this host. Default: the recipe's. */
  readonly data: string | undefined;
  /** The address and access rules of the HTTP server for `/metrics`. */
  readonly metrics: PageAccess;
  /** The number of processes that decode images. Default: the recipe's, else what suits the device. */
  readonly decoders?: number | undefined;
  /** The index of this worker among those that its coordinator started, or −1 if a user started it. */
  readonly slot?: number;
}

type Compute = NonNullable<ControlBodies['ready']['compute']>;

/** A worker's rank and the world size. */
interface Place {
  readonly rank: number;
  readonly size: number;
}

/** The data, model and metrics of a worker process. They are kept when workers join or leave the run. */
export interface BuiltWorker extends AsyncDisposable {
  readonly recipe: Recipe;
  readonly data: TrainingData;
  /** Keeps the results of passes over the data on this host. */
  readonly runCache: RunCache;
  readonly verificationSets: readonly VerificationSet[];
  /** The engine compiles traced graphs and runs them on TensorFlow. */
  readonly engine: Engine;
  readonly threads: number | undefined;
  /** The device and precision, for run.json and the report. */
  readonly compute: Compute;
  /** The host's properties that affect a result's bits. They must be equal on all workers of a deterministic run. */
  readonly arithmetic: readonly string[];
  /** These notes on the worker's automatic choices are logged before the first step. */
  readonly notes: readonly string[];
  readonly metrics: WorkerMetrics;
  readonly metricsServer: Page;
  readonly xla: XlaFallback;
  /** @throws PlanTooLargeError if the run should use more gradient accumulation or activation checkpointing */
  assertFitsGpu(): void;
  /** Makes the trainer divide the batch as a generation does. */
  setShares(shares: BatchDivision['shares']): void;
  /** Checks that a regrouped trainer can compute a share other than the planned one. @throws ShareTooLarge, ShareUnsupported */
  checkShare(trainer: Trainer, generation: Pick<ControlBodies['prepare'], 'rank' | 'members'>): void;
  /** Returns the fewest workers among which a sharded head could be divided, if this one is to take its new rows. */
  fewestShards(): number;
  /** Tells whether the system may kill this worker for lack of memory in a step. A GPU reports that as an error instead. */
  mayLackMemory(): boolean;
  /** Makes the trainer and the data follow the run's clock, which comes with its checkpoint or from a peer. */
  setClock(clock: StepClock | undefined): void;
  /**
   * Returns the trainer. If the class weights are sharded, another rank or world size builds a new one, without weights.
   * @param skipInit - Leaves a new trainer without weights, because it will restore a checkpoint.
   * @param rows - A new trainer starts with these rows of a sharded head.
   */
  trainerAt(place: Place, skipInit?: boolean, rows?: TrainerOptions['rows']): Promise<Trainer>;
  /** Builds the network of another recipe, only to embed with it. The caller disposes of it. */
  readonly createEmbedder: (recipe: Recipe) => Trainer;
}

/**
 * Sets up a worker from the coordinator's `welcome` message, which holds the run's settings. It starts the metrics
 * server, opens the data, starts TensorFlow and loads the teacher, if the run distills one. The trainer is built later,
 * by `trainerAt`.
 *
 * @param link - The connection to the coordinator, which shows this worker's phase and progress.
 * @throws if the data, TensorFlow or recipe is unusable
 */
export async function buildWorker(
  options: BuildOptions,
  welcome: ControlBodies['welcome'],
  link: ControlLink,
): Promise<BuiltWorker> {
  const reportPhase = (phase: string): void => link.setPhase(/* step */ 0, phase);
  let recipe = parseStoredRecipe(welcome.recipe);
  mustMatchPlugins(activePlugins(), recipe);
  // A memory plan sets gradient accumulation and activation checkpointing. The first is in use, and the others are
  // fallbacks that need less GPU memory.
  const { memoryPlans = [] } = welcome;
  if (memoryPlans[0] !== undefined) recipe = withMemoryPlan(recipe, memoryPlans[0]);
  const metrics = workerMetrics();
  metrics.setRun(basename(welcome.runDirectory));
  const { directory } = locateTensorflow();
  const { deterministic, tf32, timestampedAllocator } = recipe;
  const device = selectedDevice();
  const threads = recipe.threads ?? options.threads;
  const runtimeOptions = { directory, threads, deterministic, tf32, timestampedAllocator };
  // Opening a large data set takes minutes. On a GPU, TensorFlow starts first, so that an unusable one fails early.
  // On a CPU it starts when first needed. A process has one runtime, which later `startTensorflow` calls reuse.
  const gpuRuntime = device?.gpu == null ? null : startTensorflow(runtimeOptions);
  const xla = xlaFallback(gpuRuntime, recipe, welcome);
  await xla.assertNoKnownFailure();
  const decoders = options.decoders ?? recipe.data.decoders ?? defaultDecoders(device);
  const metricsServer = await serveMetrics(metrics, options.metrics, welcome.portRange);
  const stopServerAndThrow = async (error: unknown): Promise<never> => {
    await metricsServer[Symbol.asyncDispose]();
    throw error;
  };

  reportPhase('opening the data');
  const source = options.data ?? recipe.data.source ?? '';
  const openRunFolder = (): RunFolder =>
    runFolderClient(
      welcome.runDirectory,
      fileRequests(link, /* onWaiting */ () => undefined),
    );
  const findFaces = (photos: ImageDataset, items?: Int32Array) => {
    reportPhase('finding the faces');
    const runFolder = openRunFolder();
    const engine = tensorflowEngine(startTensorflow(runtimeOptions));
    return findTrainingFaces(photos, recipe, { runFolder, engine, items, onProgress: link.setProgress });
  };
  const faceFinder = recipe.data.faces === true ? findFaces : undefined;
  // The verification sets are small, so they are opened first to report their errors early.
  const verificationSets = await openVerificationSets(recipe, decoders, faceFinder).catch(stopServerAndThrow);
  const runCache = new RunCache(welcome);
  const data = await openTrainingData(
    recipe,
    source,
    welcome.numMicroBatches,
    link.setProgress,
    decoders,
    welcome.runDirectory,
    faceFinder,
    runCache,
    // A CPU worker needs the host's memory for its tensors.
    gpuRuntime === null ? undefined : IMAGE_CACHE_SHARE * usableMemoryBytes(),
  ).catch((error: unknown) => stopServerAndThrow(withDataFlagHint(error, options)));
  // The training record lists what the model is trained on. Rank 0 computes it here, while the other ranks build
  // their graphs.
  if (welcome.rank === 0) {
    const warnings = await prepareRecord(data, verificationSets, welcome, link).catch(stopServerAndThrow);
    for (const text of warnings) link.send('note', { level: 'warn', text });
  }
  // Unless the recipe says whether the head is sharded, the number of classes decides.
  if (welcome.isHeadOpen === true) recipe = shardedIfLarge(recipe, data.split.train.classes.length);

  reportPhase('starting TensorFlow');
  const runtime = gpuRuntime ?? startTensorflow(runtimeOptions);
  const engine = tensorflowEngine(runtime);
  if (recipe.teacher != null) reportPhase('loading the teacher');
  const teacher =
    recipe.teacher && (await attachTeacher(data, recipe, openRunFolder(), engine).catch(stopServerAndThrow));
  const isGpu = gpusOf(runtime).length > 0;
  metrics.setPeakFlops(await measurePeakFlops(engine, recipe.precision, isGpu));
  const gpuPolling = isGpu ? watchGpus(device?.gpu?.board.index, metrics.setGpus) : null;
  const availableBytes = await availableGpuBytes(runtime, device?.gpu?.uuid);
  const cpuMemory = isGpu ? null : new CpuMemory(decoders);

  let trainer: Trainer | undefined;
  let lastPlace: Place | undefined;
  let clock = UNSHIFTED_CLOCK;
  let { shares } = welcome;
  let plannedBytes = Infinity;
  const trainerOptions = {
    engine,
    // Only the trainer sees the fallback, so checkpoints and models keep the recipe as the user wrote it.
    recipe: welcome.withoutXla === true ? { ...recipe, xla: false } : recipe,
    numClasses: data.split.train.classes.length,
    // The schedule ignores `maxSteps`, so a run that ends early can be continued as if it had not.
    totalSteps: scheduledSteps(recipe, data.sampler.stepsPerEpoch),
    stepsPerEpoch: data.sampler.stepsPerEpoch,
    clock: () => clock,
  };
  const division = { numMicroBatches: welcome.numMicroBatches, shares: () => shares };
  return {
    recipe,
    data,
    runCache,
    verificationSets,
    engine,
    threads: runtime.options.intraOpThreads,
    notes: [
      largeHeadNote(recipe, parseWrittenRecipe(welcome.recipe), trainerOptions.numClasses, welcome.worldSize),
      ...verificationSets.flatMap(({ warnings }) => warnings),
      teacher?.warning ?? null,
      isGpu ? compilationNote(cudaFacts()) : null,
      isGpu ? replacedLibrariesNote(directory, process.env) : null,
    ].filter((note) => note !== null),
    compute: computeOf(runtime, recipe, decoders),
    arithmetic: deterministic ? arithmeticOf(runtime) : [],
    metrics,
    metricsServer,
    xla,
    setClock(next = UNSHIFTED_CLOCK) {
      clock = next;
      data.setStepOffset(next.stepOffset);
    },
    assertFitsGpu() {
      const canChangePlan = memoryPlans.length > 1 && trainer === undefined;
      if (availableBytes === null || !canChangePlan) return;
      reportPhase('estimating the GPU memory');
      const size = shares?.plannedWorkers ?? welcome.worldSize;
      const place = { rank: Math.min(welcome.rank, size - 1), size };
      plannedBytes = assertPlanFits({ ...trainerOptions, place }, memoryPlans, availableBytes);
    },
    setShares: (next) => void (shares = next),
    checkShare(regrouped, { rank, members }) {
      if (shares === undefined) return;
      const size = members.length;
      cpuMemory?.enter({ rank, members }, shares.plannedWorkers);
      if (!dividesAnew(shares, size)) return;
      const share = { ...trainerOptions, ...division, place: { rank, size } };
      try {
        if (availableBytes !== null) assertShareFits(share, plannedBytes, availableBytes);
        // This traces the graphs, unless they were compiled ahead.
        const tensorBytes = regrouped.estimateBytes?.() ?? 0;
        if (avoidableGrowth(share) > 1) cpuMemory?.assertFits(tensorBytes);
      } catch (error) {
        throw error instanceof ShareTooLarge ? error : new ShareUnsupported(error);
      }
    },
    fewestShards() {
      if (trainer?.head === undefined) return 1;
      const wholeBytes = headBytes(trainer.head);
      // The memory that is reserved for a checkpoint's copy is freed first.
      const hostBytes = roomInHost() + (isGpu ? 0 : wholeBytes / trainer.head.place.size);
      const { numClasses, rowsPerClass, dimension } = trainer.head;
      const byMemory = Math.ceil(wholeBytes / Math.min(hostBytes, availableBytes ?? Infinity));
      return Math.min(numClasses, Math.max(byMemory, fewestTensorShards(numClasses, rowsPerClass * dimension, isGpu)));
    },
    mayLackMemory: () => cpuMemory?.fits(trainer?.estimateBytes?.() ?? 0) === false,
    // Embedding uses neither classes nor micro-batches, so both counts are placeholders.
    createEmbedder: (other) =>
      createTrainer({ ...trainerOptions, recipe: other, numClasses: 1, group: null, numMicroBatches: 1 }),
    async trainerAt(place, skipInit = false, rows) {
      const isSamePlace = lastPlace !== undefined && place.rank === lastPlace.rank && place.size === lastPlace.size;
      if (recipe.head.sharded && !isSamePlace) {
        await trainer?.[Symbol.asyncDispose]();
        trainer = undefined;
      }
      lastPlace = place;
      // The trainer gets its process group later, through `regroup`.
      trainer ??= createTrainer({
        ...trainerOptions,
        ...division,
        group: null,
        place,
        rows,
        skipInit: skipInit || recipe.head.sharded,
      });
      return trainer;
    },
    async [Symbol.asyncDispose]() {
      gpuPolling?.[Symbol.dispose]();
      teacher?.[Symbol.dispose]();
      await trainer?.[Symbol.asyncDispose]();
      for (const images of [data, ...verificationSets]) await images[Symbol.asyncDispose]();
      await metricsServer[Symbol.asyncDispose]();
    },
  };
}

/** Returns the size of all tensors of a sharded head, over all ranks. */
function headBytes({ names, numClasses, rowsPerClass, dimension }: NonNullable<Trainer['head']>): number {
  return Float32Array.BYTES_PER_ELEMENT * names.length * numClasses * rowsPerClass * dimension;
}

async function serveMetrics(
  { registry, countRejection }: WorkerMetrics,
  access: PageAccess,
  portRange: string | undefined,
): Promise<Page> {
  const ports = access.port === 0 && !isLoopback(access.host) ? portsFor('worker', portRange) : undefined;
  try {
    return await listenOnFreePort('a worker', ports, (port) =>
      servePage(
        { '/metrics': registryPage(registry) },
        { ...access, port: access.port || port, onRefused: () => countRejection('http') },
      ),
    );
  } catch (cause) {
    if (cause instanceof SecurityError) throw cause;
    const { host, port } = access;
    const { message } = cause as Error;
    throw new WorkerUsageError(`/metrics cannot listen on ${host}:${port}: ${message}; choose another port`, { cause });
  }
}

function computeOf(runtime: Runtime, { precision }: Recipe, decoders: number): Compute {
  const { gpu, numaNode } = selectedDevice() ?? {};
  return {
    device: gpusOf(runtime).length > 0 ? 'gpu' : 'cpu',
    gpuId: gpu?.id ?? '',
    gpuUuid: gpu?.uuid ?? '',
    gpuName: gpu?.name ?? '',
    precision,
    emulatedBf16: precision === 'bf16' && runtime.emulatesBf16,
    tf32: mayUseTf32(),
    decoders,
    numaNode: numaNode ?? -1,
  };
}

interface FaceSearch {
  readonly runFolder: RunFolder;
  readonly engine: Engine;
  /** Only these images are searched. The default is all. */
  readonly items?: Int32Array | undefined;
  readonly onProgress: (fraction: number) => void;
}

/** Finds the faces of a run's data, with the detector that the coordinator has put in the run's folder. @throws DataError */
async function findTrainingFaces(
  dataset: ImageDataset,
  { data }: Recipe,
  { runFolder, engine, items, onProgress }: FaceSearch,
): Promise<FaceDataset> {
  const file = detectorFileOf(await runFolder.readDetector());
  if (file.sha256 !== data.detectorSha256) {
    throw new DetectorError(`${DETECTOR_FILE} in ${runFolder.path} has changed since the run began. Restore it.`);
  }
  return await withFaces(dataset, {
    detector: faceDetector(file, engine),
    valueRange: data.resize.valueRange,
    items,
    onShare: onProgress,
  });
}

/** Tells a user who started this worker that the data may lie elsewhere on this host. */
function withDataFlagHint(error: unknown, { data, slot = -1 }: BuildOptions): unknown {
  const isMissing = error instanceof CircletError && error.code === 'CIRCLET_DATA_MISSING';
  if (!isMissing || data !== undefined || slot >= 0) return error;
  return Object.assign(error, { message: `${error.message}, or give join this host's path with --data=PATH` });
}
