// Computes a step's gradients on one rank. With gradient accumulation, a step has several graphs.
//
// 1. A loss over the global batch needs all embeddings at once. With several graphs, a caching pass therefore embeds all
//    micro-batches first. Its result, `cached`, has that loss and its gradient for the embeddings.
// 2. Each graph backpropagates its images and accumulates the gradients. The last graph all-reduces the sum.
// 3. The host reads the loss, the gradient norms, and a sample of pair similarities for the dashboard.
import { defaultReducer, type Group, type Reducer } from '@circlet/collective';
import type { Collectives, DeviceGroup, DeviceTensor, HostArray, PortTimes, Program } from '@circlet/tensorflow';
import { BATCH_EMBEDDINGS, BATCH_LABELS } from '../objective/cross-batch-memory.ts';
import { HEAD } from '../plan/model.ts';
import type { GraphTimes } from '../plan/passes.ts';
import { planHash, type TrainingPlan } from '../plan/training-plan.ts';
import type { CommitFlags, PendingStep, TrainingBatch } from '../trainer.ts';
import { meanBatchCosine } from './batch-cosine.ts';
import type { BatchFeed, Prefetcher } from './batch-feed.ts';
import { withCommitFlags } from './commit-flags.ts';
import { type CachedGradients, gradientCache, type GradientCache, type Waited } from './gradient-cache.ts';
import { FORWARD_SECONDS, gradientName, SIMILARITIES, SUMMARY } from './gradient-programs.ts';
import { abortIfNcclFailed, groupCollectives } from './group-collectives.ts';
import { disposeAll, readAndDispose } from './host-arrays.ts';
import { microBatchTree } from './micro-batch-tree.ts';
import type { ProgramStore } from './program-store.ts';
import { type SimilaritySampling, similaritySampling } from './similarity-sample.ts';
import { gatherStepInputs, inputsOfGraph, type StepInputs } from './step-inputs.ts';
import type { NeededProgram, StepPrograms } from './step-programs.ts';
import { type StepTimings, timingsOf } from './step-timings.ts';

/** The all-reduced gradients of a global batch, which stay on the device, and the step's measurements. */
export interface StepGradients extends StepTimings, Pick<PendingStep, 'loss' | 'similarities' | 'meanBatchCosine'> {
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
  /** The most memory that the tensors of one gradient graph take at once. */
  readonly peakBytes: number;
  readonly run: (microBatches: readonly TrainingBatch[], options: GradientOptions) => Promise<StepGradients>;
}

export interface GradientOptions {
  readonly step: number;
  /** The factor on the loss in fp16. The returned gradients are already divided by it. */
  readonly lossScale: number;
  /** PowerSGD's state, if the plan compresses gradients. */
  readonly compressionInputs: Readonly<Record<string, HostArray | DeviceTensor>>;
  readonly signal?: AbortSignal | undefined;
  /** This rank's requests, such as to stop or save, which are all-reduced with the last gradient bucket. */
  readonly commitFlags?: CommitFlags | undefined;
  /** Holds what the step before has prepared for this one, and prepares the `upcoming` micro-batches for the next. */
  readonly prefetcher: Prefetcher;
  readonly upcoming?: Promise<readonly TrainingBatch[]> | undefined;
}

/** What connects a rank to the others: the process group, and on some nodes NCCL's. */
export interface Groups {
  readonly group: Group | null;
  readonly devices: DeviceGroup | null;
}

/** What all steps of a plan share. */
interface StepContext extends Groups {
  readonly plan: TrainingPlan;
  /** There is one program for each accumulation step. */
  readonly programs: readonly Program[];
  readonly cache: GradientCache | null;
  readonly sampling: SimilaritySampling;
  /** Only deterministic mode has this adder of gradients. Steps share it, because creating it compiles WebAssembly. */
  readonly reducer: Reducer | null;
  /** These carry out a graph's collective ops over the process group. A rank that trains alone has none. */
  readonly collectives: Collectives | undefined;
  /** This awaits an all-gather between two graphs, and adds the time to `gatherWait`. */
  readonly waited: Waited;
  readonly gatherWait: { ms: number };
}

/** Prepares a rank's gradient step, and compiles the programs that `store` does not hold yet. */
export function gradientStep(
  store: ProgramStore,
  plan: TrainingPlan,
  needed: StepPrograms,
  { group, devices }: Groups,
): GradientStep {
  const take = ({ key, compile }: NeededProgram): Program => store.take(key, compile);
  const programs = needed.gradients.map(take);
  const cachePrograms =
    needed.cache === null
      ? null
      : { embedding: needed.cache.embedding.map(take), batchLoss: take(needed.cache.batchLoss) };
  const gatherWait = { ms: 0 };
  const awaitAndTime: Waited = async (gathered) => {
    const beginMs = performance.now();
    const values = await gathered;
    gatherWait.ms += performance.now() - beginMs;
    return values;
  };
  const cache = cachePrograms === null ? null : gradientCache(plan, cachePrograms, group, awaitAndTime);
  const sampling = similaritySampling(() => performance.now());
  const reducer = plan.recipe.deterministic ? defaultReducer() : null;
  const collectives =
    plan.hasCollectives && group !== null ? groupCollectives(group, plan.recipe.collective.wire, devices) : undefined;
  const context = {
    plan,
    group,
    devices,
    programs,
    cache,
    sampling,
    reducer,
    collectives,
    waited: awaitAndTime,
    gatherWait,
  };
  return {
    planHash: planHash(plan, programs.at(-1) as Program),
    flops: flopsOf([
      ...programs,
      ...(cachePrograms === null ? [] : [...cachePrograms.embedding, cachePrograms.batchLoss]),
    ]),
    peakBytes: Math.max(...programs.map(({ peakBytes = 0 }) => peakBytes)),
    run: (microBatches, options) => computeGradients(context, microBatches, options),
  };
}

async function computeGradients(
  context: StepContext,
  microBatches: readonly TrainingBatch[],
  options: GradientOptions,
): Promise<StepGradients> {
  const { plan, cache, sampling, gatherWait } = context;
  const { step, signal, prefetcher, upcoming } = options;
  const beginMs = performance.now();
  using feed = prefetcher.beginStep(plan, microBatches, upcoming);
  gatherWait.ms = 0;
  const inputs = await gatherStepInputs(context, microBatches, feed, step, signal);
  const cached = (await cache?.compute(feed, inputs, signal)) ?? null;
  const embeddedMs = cached === null ? null : performance.now();

  const results: GraphResults = { outputs: {}, times: [], collectiveTimes: [] };
  let cachedSimilarities = cached?.similarities;
  try {
    await executeGraphs(context, feed, inputs, cached, options, results);
    const { outputs } = results;
    const { normSyncMs, squaredNormOfSum, ...lossAndNorms } = await readLossAndNorms(outputs, cached, context, options);
    const similaritiesOnDevice = cachedSimilarities ?? removeOutput(outputs, SIMILARITIES);
    cachedSimilarities = undefined; // `sampling.take` disposes of the tensor, so the `catch` below must not.
    const similarities = await sampling.take(similaritiesOnDevice);
    // Sharded class weights are part of the global loss, so the caching pass has computed their gradient.
    if (cached?.head != null) outputs[gradientName(HEAD)] = cached.head.gradient;
    return {
      tensors: outputs,
      headRows: inputs.headRows,
      batch: plan.memory === null ? {} : batchForMemory(inputs.labels, cached),
      ...lossAndNorms,
      meanBatchCosine: meanBatchCosine(squaredNormOfSum, plan.recipe.batch.global),
      similarities,
      ...timingsOf(results, cached, { beginMs, embeddedMs, gatherWaitMs: gatherWait.ms, normSyncMs }),
    };
  } catch (error) {
    disposeAll(results.outputs);
    cached?.head?.gradient[Symbol.dispose]();
    cachedSimilarities?.[Symbol.dispose]();
    throw error;
  }
}

/** The results of a step's graphs so far. */
interface GraphResults {
  /** The latest graph's outputs. After the last graph, they hold the all-reduced gradients. */
  outputs: Record<string, DeviceTensor>;
  readonly times: GraphTimes[];
  readonly collectiveTimes: PortTimes[];
}

/** Executes the graphs in turn. It writes their results into `results`, so that the caller can free them after an error. */
async function executeGraphs(
  { plan, group, programs, reducer, collectives }: StepContext,
  feed: BatchFeed,
  inputs: StepInputs,
  cached: CachedGradients | null,
  { lossScale, compressionInputs, signal, commitFlags }: GradientOptions,
  results: GraphResults,
): Promise<void> {
  // A single worker reports no collectives, even in deterministic mode, where its graphs contain some.
  const onPort = (times: PortTimes): void => {
    if (plan.ranks.length > 1) results.collectiveTimes.push(times);
  };
  // Deterministic mode sums the gradients along a fixed binary tree. Otherwise each graph adds to the previous outputs.
  const tree = reducer === null ? null : microBatchTree(plan, group, reducer);
  for (const index of inputs.batches.keys()) {
    const isLast = index === plan.accumulationSteps - 1;
    using images = await feed.takeImages(index);
    const values = { images, ...inputsOfGraph(plan, inputs, cached, index, lossScale) };
    if (tree === null) Object.assign(values, results.outputs);
    if (isLast) Object.assign(values, compressionInputs);

    const beginMs = performance.now();
    // In deterministic mode, every graph hands its gradients to the tree. Otherwise only the last graph sends them, as
    // with DDP's `no_sync`. Either way, `withCommitFlags` only appends the flags to the last gradient bucket.
    const graphCollectives = tree?.collectives(index) ?? collectives;
    const program = programs[index] as Program;
    const outputs = await program.run(values, {
      ...(signal && { signal }),
      ...(graphCollectives && { collectives: withCommitFlags(graphCollectives, program, commitFlags) }),
      ...(isLast && { onPort }),
    });
    disposeAll(results.outputs);
    results.outputs = outputs;
    const endMs = performance.now();
    const timing = removeOutput(outputs, FORWARD_SECONDS);
    const [forwardSeconds = NaN] = timing === undefined ? [] : await readAndDispose(timing);
    results.times.push({ beginMs, endMs, forwardSeconds });
  }
  // `mark()` writes this rank's stop and save requests into the flags. Without an all-reduce, nothing has called it.
  if (!plan.hasCollectives) {
    await commitFlags?.prepare?.();
    commitFlags?.mark();
  }
}

/**
 * Reads the loss and the gradients' squared norms, which decide whether a step is clipped or skipped. Their last bits
 * depend on the thread count and the GPU model, so all ranks adopt rank 0's norms and cached loss. That takes
 * `normSyncMs` milliseconds. The same op counts the ranks that have their next batch, whose labels then set out.
 *
 * With NCCL, that op also carries the commit flags. A rank joins it only after it has seen its own ops succeed, so no rank
 * applies what an aborted one has left behind.
 */
async function readLossAndNorms(
  outputs: Record<string, DeviceTensor>,
  cached: CachedGradients | null,
  { plan, group, devices }: StepContext,
  { signal, prefetcher, commitFlags }: GradientOptions,
): Promise<
  Pick<StepGradients, 'loss' | 'statistics' | 'squaredNorms'> & Record<'normSyncMs' | 'squaredNormOfSum', number>
> {
  const graphEndMs = performance.now();
  const flags = plan.portsOnDevice === null ? undefined : commitFlags;
  await flags?.prepare?.();
  // The graphs' loss and its statistics exclude the losses of the caching pass.
  const [localBackbone = NaN, localHead = NaN, squaredNormOfSum = NaN, loss = NaN, ...statistics] =
    await readAndDispose(removeOutput(outputs, SUMMARY));
  const { next } = prefetcher;
  const values = Float32Array.of(
    localBackbone,
    cached?.head?.squaredNorm ?? localHead,
    cached?.loss ?? 0,
    next === undefined ? 0 : 1,
  );
  // A rank without a share of the buckets has waited for the other nodes in NCCL's all-gathers, which end before that read.
  const beginMs = plan.portsOnDevice?.numShares == null ? performance.now() : graphEndMs;
  if (group !== null && group.size !== 1) {
    // The other ranks add zeros. Unlike an all-reduce, a broadcast would let rank 0 apply a step that no peer finished.
    if (group.rank !== 0) values.fill(0, 0, -1);
    abortIfNcclFailed(group, devices);
    flags?.mark();
    await group.allReduce(flags === undefined ? [values] : [values, flags.marks], {
      name: 'gradient norm',
      lane: 'urgent',
      wire: 'fp32',
      ...(signal && { signal }),
    });
    if (values.at(-1) === group.size) void next?.labels(group, signal);
  }
  const [backbone = NaN, head = NaN, cachedLoss = NaN] = values;
  return {
    normSyncMs: performance.now() - beginMs,
    loss: loss + cachedLoss,
    squaredNormOfSum,
    // Losses add up, but the statistics describe only one loss: the one over the global batch, if there is one.
    statistics: [...(cached?.statistics ?? statistics)],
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
