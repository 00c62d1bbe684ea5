// Computes a step's gradients on one rank. A "run" is one execution of a compiled forward and backward graph (a
// program). With gradient accumulation a step has several runs, and the last one all-reduces the sum. A "port" is a
// collective op inside a graph.
//
// A loss over the global batch needs all embeddings at once. With several runs, gradient caching provides them: a first
// pass embeds all micro-batches and computes the loss's gradient for the embeddings, which the runs then backpropagate.
import { defaultReducer, type Group, type Reducer } from '@circlet/collective';
import type { Collectives, DeviceTensor, HostArray, PortTimes, Program } from '@circlet/tensorflow';
import { BATCH_EMBEDDINGS, BATCH_LABELS } from '../objective/cross-batch-memory.ts';
import { NUM_STATISTICS } from '../objective/objective.ts';
import { HEAD } from '../plan/model.ts';
import { passesOf, type RunTimes } from '../plan/passes.ts';
import { planHash, type TrainingPlan } from '../plan/training-plan.ts';
import type { CommitFlags, ExchangeTimes, PendingStep, TrainingBatch } from '../trainer.ts';
import { withCommitFlags } from './commit-flags.ts';
import { type CachedGradients, gradientCache, type GradientCache, type Waited } from './gradient-cache.ts';
import { FORWARD_SECONDS, gradientName, SIMILARITIES, SQUARED_NORMS, TOTALS } from './gradient-programs.ts';
import { groupCollectives } from './group-collectives.ts';
import { disposeAll, readAndDispose } from './host-arrays.ts';
import { microBatchTree } from './micro-batch-tree.ts';
import type { ProgramStore } from './program-store.ts';
import { type SimilaritySampling, similaritySampling } from './similarity-sample.ts';
import { assertFitsPlan, gatherStepInputs, inputsOfRun, type StepInputs } from './step-inputs.ts';
import type { NeededProgram, StepPrograms } from './step-programs.ts';

/** The all-reduced gradients of a global batch, which stay on the device, and the step's measurements. */
export interface StepGradients extends Pick<
  PendingStep,
  'loss' | 'seconds' | 'beginMs' | 'passes' | 'exchanges' | 'similarities'
> {
  /** The gradients, and the `TOTALS` vector of the loss and its statistics, by name. The caller must dispose them. */
  readonly tensors: Readonly<Record<string, DeviceTensor>>;
  /** With Partial FC (a sampled head), the rows of the class weights that the head's gradient belongs to. */
  readonly headRows: Readonly<Record<string, Int32Array>>;
  /** For a cross-batch memory, the global batch's labels, and its embeddings unless they are among `tensors`. */
  readonly batch: Readonly<Record<string, HostArray>>;
  /** The mean positive and negative similarity, the fraction of negatives beyond the margin, and the anchor count. */
  readonly statistics: readonly number[];
  readonly squaredNorms: { readonly backbone: number; readonly head: number };
}

/** The part of a training step before the optimizer: forward, backward and all-reduce over this rank's micro-batches. */
export interface GradientStep {
  /** A hash of the recipe, the parameters' shapes and the order of the collective ops, which ranks must agree on. */
  readonly planHash: string;
  /** This rank's floating-point operations in one step. It is null if the engine runs eagerly, without graphs. */
  readonly flops: number | null;
  run(microBatches: readonly TrainingBatch[], options: GradientOptions): Promise<StepGradients>;
}

interface GradientOptions {
  readonly step: number;
  /** The factor on the loss in fp16. The returned gradients are already divided by it. */
  readonly lossScale: number;
  /** PowerSGD's state, if the plan compresses gradients. */
  readonly compressionInputs: Readonly<Record<string, HostArray | DeviceTensor>>;
  readonly signal?: AbortSignal | undefined;
  /** This rank's requests, such as to stop or save, which are all-reduced with the last gradient bucket. */
  readonly commitFlags?: CommitFlags | undefined;
}

/** What all steps of a plan share. */
interface StepContext {
  readonly plan: TrainingPlan;
  readonly group: Group | null;
  /** There is one program for each run. */
  readonly programs: readonly Program[];
  readonly cache: GradientCache | null;
  readonly sampling: SimilaritySampling;
  /** It adds gradients in deterministic mode. Steps share it, because creating it compiles a WebAssembly module. */
  readonly reducer: Reducer | null;
  readonly collectives: Collectives | undefined;
  /** `waited` awaits an all-gather between two graphs, and adds the time to `gatherWait`. */
  readonly waited: Waited;
  readonly gatherWait: { ms: number };
}

/** Prepares a rank's gradient step, and compiles the programs that `store` does not hold yet. */
export function gradientStep(
  store: ProgramStore,
  plan: TrainingPlan,
  needed: StepPrograms,
  group: Group | null,
): GradientStep {
  const take = ({ key, compile }: NeededProgram): Program => store.take(key, compile);
  const programs = needed.runs.map(take);
  const cachePrograms =
    needed.cache === null ? null : { embedding: take(needed.cache.embedding), batchLoss: take(needed.cache.batchLoss) };
  const gatherWait = { ms: 0 };
  const waited: Waited = async (gathered) => {
    const beginMs = performance.now();
    const values = await gathered;
    gatherWait.ms += performance.now() - beginMs;
    return values;
  };
  const cache = cachePrograms === null ? null : gradientCache(plan, cachePrograms, group, waited);
  const sampling = similaritySampling(() => performance.now());
  const reducer = plan.recipe.deterministic ? defaultReducer() : null;
  const collectives = plan.ports && group !== null ? groupCollectives(group, plan.recipe.collective.wire) : undefined;
  const context = { plan, group, programs, cache, sampling, reducer, collectives, waited, gatherWait };
  return {
    planHash: planHash(plan, programs.at(-1) as Program),
    flops: flopsOf([
      ...programs,
      // The caching pass executes its embedding graph once for each run.
      ...(cachePrograms === null ? [] : [...programs.map(() => cachePrograms.embedding), cachePrograms.batchLoss]),
    ]),
    run: (microBatches, options) => computeGradients(context, microBatches, options),
  };
}

async function computeGradients(
  context: StepContext,
  microBatches: readonly TrainingBatch[],
  options: GradientOptions,
): Promise<StepGradients> {
  const { plan, group, cache, sampling, gatherWait } = context;
  const { step, signal } = options;
  assertFitsPlan(microBatches, plan);
  const beginMs = performance.now();
  gatherWait.ms = 0;
  const inputs = await gatherStepInputs(context, microBatches, step, signal);
  const cached = (await cache?.compute(inputs.batches, inputs, signal)) ?? null;
  const embeddedMs = cached === null ? null : performance.now();

  const runs: Runs = { outputs: {}, times: [], ports: [] };
  let cachedSimilarities = cached?.similarities;
  try {
    await executeRuns(context, inputs, cached, options, runs);
    const { outputs } = runs;
    const { normSyncMs, ...lossAndNorms } = await readLossAndNorms(outputs, cached, group, signal);
    const similaritiesOnDevice = cachedSimilarities ?? removeOutput(outputs, SIMILARITIES);
    cachedSimilarities = undefined; // `sampling.take` disposes of the tensor, so the `catch` below must not.
    const similarities = await sampling.take(similaritiesOnDevice);
    if (cached?.head != null) outputs[gradientName(HEAD)] = cached.head.gradient;
    return {
      tensors: outputs,
      headRows: inputs.headRows,
      batch: plan.memory === null ? {} : batchForMemory(inputs.labels, cached),
      ...lossAndNorms,
      similarities,
      ...timingsOf(runs, cached, { beginMs, embeddedMs, gatherWaitMs: gatherWait.ms, normSyncMs }),
    };
  } catch (error) {
    disposeAll(runs.outputs);
    cached?.head?.gradient[Symbol.dispose]();
    cachedSimilarities?.[Symbol.dispose]();
    throw error;
  }
}

/** The results of a step's runs so far. */
interface Runs {
  /** The latest run's outputs. After the last run, they hold the all-reduced gradients. */
  outputs: Record<string, DeviceTensor>;
  readonly times: RunTimes[];
  readonly ports: PortTimes[];
}

/** Executes the runs in turn. It writes their results into `runs`, so that the caller can free them after an error. */
async function executeRuns(
  { plan, group, programs, reducer, collectives }: StepContext,
  inputs: StepInputs,
  cached: CachedGradients | null,
  { lossScale, compressionInputs, signal, commitFlags }: GradientOptions,
  runs: Runs,
): Promise<void> {
  // A single worker reports no collectives, even in deterministic mode, where its graphs contain some.
  const onPort = (times: PortTimes): void => {
    if (plan.ranks.length > 1) runs.ports.push(times);
  };
  // Deterministic mode sums the gradients along a fixed binary tree. Otherwise each run adds to the previous outputs.
  const tree = reducer === null ? null : microBatchTree(plan, group, reducer);
  for (const index of inputs.batches.keys()) {
    const isLast = index === plan.numRuns - 1;
    const values = inputsOfRun(plan, inputs, cached, index, lossScale);
    if (tree === null) Object.assign(values, runs.outputs);
    if (isLast) Object.assign(values, compressionInputs);

    const beginMs = performance.now();
    const runCollectives = tree?.collectives(index) ?? (isLast ? collectives : undefined);
    const program = programs[index] as Program;
    const outputs = await program.run(values, {
      ...(signal && { signal }),
      ...(runCollectives && { collectives: withCommitFlags(runCollectives, program, commitFlags) }),
      ...(isLast && { onPort }),
    });
    disposeAll(runs.outputs);
    runs.outputs = outputs;
    const endMs = performance.now();
    const [forwardSeconds = NaN] = await readAndDispose(removeOutput(outputs, FORWARD_SECONDS));
    runs.times.push({ beginMs, endMs, forwardSeconds });
  }
  // Without collective ops there are no other ranks, so this rank's own requests to stop or save decide.
  if (!plan.ports) commitFlags?.mark();
}

/**
 * Reads the loss and the gradients' squared norms, which decide whether a step is clipped or skipped. Their last bits
 * depend on the thread count and the GPU model, so all ranks adopt rank 0's norms and cached loss, in `normSyncMs`.
 */
async function readLossAndNorms(
  outputs: Record<string, DeviceTensor>,
  cached: CachedGradients | null,
  group: Group | null,
  signal: AbortSignal | undefined,
): Promise<Pick<StepGradients, 'loss' | 'statistics' | 'squaredNorms'> & { normSyncMs: number }> {
  // `totals` begins with the runs' loss and its statistics, which exclude the losses of the caching pass.
  const totals = (await outputs[TOTALS]?.read()) as Float32Array;
  const [localBackbone = NaN, localHead = NaN] = await readAndDispose(removeOutput(outputs, SQUARED_NORMS));
  const values = Float32Array.of(localBackbone, cached?.head?.squaredNorm ?? localHead, cached?.loss ?? 0);
  const beginMs = performance.now();
  if (group !== null && group.size !== 1) {
    // The other ranks add zeros. Unlike an all-reduce, a broadcast would let rank 0 apply a step that no peer finished.
    if (group.rank !== 0) values.fill(0);
    await group.allReduce([values], { name: 'gradient norm', lane: 'urgent', wire: 'fp32', ...(signal && { signal }) });
  }
  const [backbone = NaN, head = NaN, cachedLoss = NaN] = values;
  return {
    normSyncMs: performance.now() - beginMs,
    loss: (totals[0] as number) + cachedLoss,
    statistics: [...(cached?.statistics ?? totals.subarray(1, 1 + NUM_STATISTICS))],
    squaredNorms: { backbone, head },
  };
}

function batchForMemory(labels: Int32Array, cached: CachedGradients | null): StepGradients['batch'] {
  if (cached === null) return { [BATCH_LABELS]: labels };
  return { [BATCH_LABELS]: labels, [BATCH_EMBEDDINGS]: cached.embeddings };
}

function removeOutput(outputs: Record<string, DeviceTensor>, name: string): DeviceTensor | undefined {
  const { [name]: output } = outputs;
  delete outputs[name];
  return output;
}

function flopsOf(programs: readonly Program[]): number | null {
  return programs.reduce<number | null>((sum, { flops }) => (sum === null || flops === null ? null : sum + flops), 0);
}

function timingsOf(
  runs: Runs,
  cached: CachedGradients | null,
  measured: { beginMs: number; embeddedMs: number | null; gatherWaitMs: number; normSyncMs: number },
): Pick<StepGradients, 'seconds' | 'beginMs' | 'passes' | 'exchanges'> {
  const { beginMs, embeddedMs, gatherWaitMs, normSyncMs } = measured;
  const endMs = runs.times.at(-1)?.endMs ?? beginMs;
  const overlap = overlapOf(runs.ports);
  const backwardEndMs = overlap?.backwardEndMs ?? endMs;
  const portsInStartOrder = [...(cached?.ports ?? []), ...runs.ports.sort((a, b) => a.port.index - b.port.index)];
  return {
    seconds: {
      forwardBackward: (backwardEndMs - beginMs) / 1000,
      gatherWait: gatherWaitMs / 1000,
      allReduceWait: (endMs - backwardEndMs + normSyncMs) / 1000,
      allReduce: overlap?.allReduceSeconds ?? 0,
      allReduceHidden: overlap?.hiddenSeconds ?? 0,
    },
    beginMs,
    passes: passesOf({ beginMs, embeddedMs, runs: runs.times, backwardEndMs }),
    exchanges: portsInStartOrder.map((times) => exchangeTimes(times, beginMs)),
  };
}

/** How much of a step's gradient all-reduce overlapped with its backward pass. */
export interface Overlap {
  /** The time at which the last gradient was ready. */
  readonly backwardEndMs: number;
  /** The time in which an all-reduce was in progress, including the wait for slower ranks. */
  readonly allReduceSeconds: number;
  /** The part of `allReduceSeconds` before the last gradient was ready. */
  readonly hiddenSeconds: number;
}

/**
 * Measures the overlap from the timings of a graph's collective ops ("ports"). Only the `bulk` stream counts, which
 * carries the gradient buckets in turn. The `urgent` ops block the computation, so they never overlap with it.
 */
export function overlapOf(times: readonly PortTimes[]): Overlap | null {
  const bulk = times.filter(({ port }) => port.lane === 'bulk');
  if (bulk.length === 0) return null;
  // `leftMs` is the time at which the graph had computed the op's input.
  const backwardEndMs = Math.max(...bulk.map(({ leftMs }) => leftMs));
  const seconds = (until: number): number =>
    bulk.reduce((sum, { beginMs, endMs }) => sum + Math.max(0, Math.min(endMs, until) - beginMs), 0) / 1000;
  return { backwardEndMs, allReduceSeconds: seconds(Infinity), hiddenSeconds: seconds(backwardEndMs) };
}

/** Converts a collective op's timing to seconds since the start of the step. */
export function exchangeTimes({ port, leftMs, endMs }: PortTimes, beginMs: number): ExchangeTimes {
  const { name, kind, lane, numElements } = port;
  const bytes = numElements * Float32Array.BYTES_PER_ELEMENT;
  return { name, kind, lane, bytes, readySeconds: (leftMs - beginMs) / 1000, endSeconds: (endMs - beginMs) / 1000 };
}
