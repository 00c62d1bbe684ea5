import { defaultReducer, type Group } from '@circlet/collective';
import type { DeviceTensor, HostArray, PortTimes, Program } from '@circlet/tensorflow';
import { BatchShapeError } from '../errors.ts';
import { BATCH_EMBEDDINGS, BATCH_LABELS } from '../objective/cross-batch-memory.ts';
import { TEACHER } from '../objective/distillation.ts';
import { sampleHead } from '../objective/head-sample.ts';
import { NUM_STATISTICS } from '../objective/objective.ts';
import { PAIR_LOSS_UPDATES } from '../objective/run-loss.ts';
import { HEAD } from '../plan/model.ts';
import { passesOf, type RunTimes } from '../plan/passes.ts';
import { planHash, type TrainingPlan } from '../plan/training-plan.ts';
import type { CommitFlags, ExchangeTimes, PendingStep, TrainingBatch } from '../trainer.ts';
import { withCommitFlags } from './commit-flags.ts';
import { type CachedGradients, gradientCache, type GradientCache, type Waited } from './gradient-cache.ts';
import {
  FORWARD_SECONDS,
  gradientName,
  HEAD_ROWS,
  LOSS_SCALE,
  SIMILARITIES,
  SQUARED_NORMS,
  TOTALS,
} from './gradient-programs.ts';
import { groupCollectives } from './group-collectives.ts';
import { concatenatedLabels, disposeAll, joinedBatch, readAndDispose, teacherEmbeddings } from './host-arrays.ts';
import { microBatchTree } from './micro-batch-tree.ts';
import type { ProgramStore } from './program-store.ts';
import { similaritySampling } from './similarity-sample.ts';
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

type SignalOption = { signal?: AbortSignal };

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

/**
 * Prepares a rank's gradient step, and compiles the graphs (programs) that `store` does not hold yet. In the plan, a
 * "run" is one execution of a forward and backward graph. A run holds one micro-batch,
 * or all of this rank's if SyncBatchNorm or `batch.keepActivations` needs them at once.
 *
 * `plan.gathering` says how a loss over the global batch gets all embeddings. `direct` all-gathers them inside the
 * graph. `cached` is gradient caching: a first pass embeds all micro-batches and computes the loss's gradient, which
 * the runs then backpropagate. `plan.memory` is the cross-batch memory.
 *
 * A step gathers the labels, does the caching pass if there is one, executes the runs (the last one all-reduces), and
 * then adopts rank 0's gradient norms.
 */
export function gradientStep(
  store: ProgramStore,
  plan: TrainingPlan,
  needed: StepPrograms,
  group: Group | null,
): GradientStep {
  const { recipe, numRuns, numMicroBatches, batchesInRun, localMicroBatches } = plan;
  const take = ({ key, compile }: NeededProgram): Program => store.take(key, compile);
  const programs = needed.runs.map(take);
  const cachePrograms =
    needed.cache === null ? null : { embedding: take(needed.cache.embedding), batchLoss: take(needed.cache.batchLoss) };
  /** The time that the current step has waited for all-gathers between its graphs. */
  let waitedMs = 0;
  const waited: Waited = async (gathered) => {
    const beginMs = performance.now();
    const values = await gathered;
    waitedMs += performance.now() - beginMs;
    return values;
  };
  const cache: GradientCache | null = cachePrograms === null ? null : gradientCache(plan, cachePrograms, group, waited);
  const sampling = similaritySampling(() => performance.now());
  // All steps share one reducer, because creating it compiles a WebAssembly module.
  const reducer = recipe.deterministic ? defaultReducer() : null;
  const collectives = plan.ports && group !== null ? groupCollectives(group, recipe.collective.wire) : undefined;

  /** Returns the global batch's labels if a loss needs them, and otherwise this rank's. */
  const gatherLabels = async (runs: readonly TrainingBatch[], options: SignalOption): Promise<Int32Array> => {
    const labels = concatenatedLabels(runs);
    if (plan.gathering === 'none' || group === null) return labels;
    return waited(group.allGather(labels, plan.rowCounts, { name: 'labels', lane: 'urgent', ...options }));
  };

  /** Returns the teacher's embeddings of the global batch as a graph's input, if the loss needs them. */
  const gatherTeacher = async (
    runs: readonly TrainingBatch[],
    options: SignalOption,
  ): Promise<Record<string, Float32Array>> => {
    const { teacher, rowCounts } = plan;
    if (teacher?.loss !== 'similarity') return {};
    const local = teacherEmbeddings(runs);
    if (group === null) return { [TEACHER]: local };
    const counts = rowCounts.map((rows) => rows * teacher.dimension);
    return { [TEACHER]: await waited(group.allGather(local, counts, { name: TEACHER, lane: 'urgent', ...options })) };
  };

  /** With Partial FC, draws the rows of the class weights that this step uses, and maps the labels to them. */
  const sampleHeadRows = (allLabels: Int32Array, step: number) => {
    const { head, rank } = plan;
    if (head?.sampled !== true) return { allLabels, headRows: {} };
    const sample = sampleHead(head, rank, allLabels, recipe.seed, step);
    return { allLabels: sample.labels, headRows: { [HEAD_ROWS]: sample.rows } };
  };

  return {
    planHash: planHash(plan, programs.at(-1) as Program),
    flops: flopsOf([
      ...programs,
      // The caching pass executes its embedding graph once for each run.
      ...(cachePrograms === null ? [] : [...programs.map(() => cachePrograms.embedding), cachePrograms.batchLoss]),
    ]),
    async run(microBatches, { step, lossScale, compressionInputs, signal, commitFlags }) {
      assertFitsPlan(microBatches, plan);
      const beginMs = performance.now();
      waitedMs = 0;
      const options = signal === undefined ? {} : { signal };
      const runs = plan.runSize === plan.microBatchSize ? microBatches : [joinedBatch(microBatches)];
      // A micro-batch has the same dropout mask on any rank. Micro-batches that are joined into one batch use the first one's seed.
      const dropoutSeeds = (run: number): Int32Array => {
        const firstMicroBatch = step * numMicroBatches + localMicroBatches.first + run * batchesInRun;
        // Each micro-batch gets a pair: the recipe's seed, and its index since the start of training.
        return Int32Array.from({ length: 2 * batchesInRun }, (_, index) =>
          index % 2 === 0 ? recipe.seed : firstMicroBatch + Math.floor(index / 2),
        );
      };
      const { allLabels, headRows } = sampleHeadRows(await gatherLabels(runs, options), step);
      const teacher = await gatherTeacher(runs, options);
      const cached =
        (await cache?.compute(runs, { labels: allLabels, headRows, teacher, dropoutSeeds }, signal)) ?? null;
      const cachedHead = cached?.head ?? null;
      const embeddedMs = cached === null ? null : performance.now();
      const runTimes: RunTimes[] = [];
      let cachedSample = cached?.similarities;
      // "Ports" are the collective ops inside a compiled graph.
      const ports: PortTimes[] = [];
      // A single worker reports no collectives, even in the deterministic mode, where its graphs contain some.
      const onPort = (times: PortTimes): void => {
        if (plan.ranks.length > 1) ports.push(times);
      };
      // The deterministic mode adds the micro-batches' gradients along a fixed binary tree. Otherwise each run adds its
      // gradients to `sums`, the outputs of the run before it.
      const tree = reducer === null ? null : microBatchTree(plan, group, reducer);
      let sums: Record<string, DeviceTensor> = {};
      try {
        for (const [index, batch] of runs.entries()) {
          const values: Record<string, HostArray | DeviceTensor> = {
            images: batch.images,
            labels: batch.labels,
            dropoutSeeds: dropoutSeeds(index),
            ...(recipe.precision === 'fp16' ? { [LOSS_SCALE]: Float32Array.of(lossScale) } : {}),
            ...(plan.gathering === 'direct' ? { allLabels, ...headRows, ...teacher } : {}),
            ...(plan.teacher?.loss === 'cosine' ? { [TEACHER]: teacherEmbeddings([batch]) } : {}),
            ...(cached === null ? {} : cachedInputs(cached, index, plan)),
            ...(tree === null ? sums : {}),
            ...(index === numRuns - 1 ? compressionInputs : {}),
          };
          const last = index === numRuns - 1;
          const runBeginMs = performance.now();
          const runCollectives = tree?.collectives(index) ?? (last ? collectives : undefined);
          const program = programs[index] as Program;
          const outputs = await program.run(values, {
            ...options,
            ...(runCollectives && { collectives: withCommitFlags(runCollectives, program, commitFlags) }),
            ...(last && { onPort }),
          });
          disposeAll(sums);
          sums = outputs;
          const endMs = performance.now();
          const [forwardSeconds = NaN] = await readAndDispose(removeOutput(sums, FORWARD_SECONDS));
          runTimes.push({ beginMs: runBeginMs, endMs, forwardSeconds });
        }
        // Without collective ops there are no other ranks, so this rank's own requests to stop or save decide.
        if (!plan.ports) commitFlags?.mark();
        const endMs = runTimes.at(-1)?.endMs ?? beginMs;
        const overlap = overlapOf(ports);
        const backwardEndMs = overlap?.backwardEndMs ?? endMs;
        const totals = (await sums[TOTALS]?.read()) as Float32Array;
        const [localBackbone = NaN, localHead = NaN] = await readAndDispose(removeOutput(sums, SQUARED_NORMS));
        const local = Float32Array.of(localBackbone, cachedHead?.squaredNorm ?? localHead, cached?.loss ?? 0);
        const normSyncBeginMs = performance.now();
        const [backbone = NaN, head = NaN, cachedLoss = NaN] = await valuesOfRankZero(local, group, options);
        const normSyncMs = performance.now() - normSyncBeginMs;
        // These are the similarities of R anchors to K partners, for plots, stacked on marks of positive and negative.
        const sample_2RK = cachedSample ?? removeOutput(sums, SIMILARITIES);
        cachedSample = undefined; // `sampling.take` disposes of it, so the `catch` below must not.
        const similarities = await sampling.take(sample_2RK);
        if (cachedHead !== null) sums[gradientName(HEAD)] = cachedHead.gradient;
        return {
          tensors: sums,
          headRows,
          batch: {
            ...(plan.memory === null ? {} : { [BATCH_LABELS]: allLabels }),
            ...(plan.memory === null || cached === null ? {} : { [BATCH_EMBEDDINGS]: cached.embeddings }),
          },
          // `totals` begins with the runs' loss and its statistics, which exclude the losses of the caching pass.
          loss: (totals[0] as number) + cachedLoss,
          statistics: [...(cached?.statistics ?? totals.subarray(1, 1 + NUM_STATISTICS))],
          squaredNorms: { backbone, head },
          seconds: {
            forwardBackward: (backwardEndMs - beginMs) / 1000,
            gatherWait: waitedMs / 1000,
            allReduceWait: (endMs - backwardEndMs + normSyncMs) / 1000,
            allReduce: overlap?.allReduceSeconds ?? 0,
            allReduceHidden: overlap?.hiddenSeconds ?? 0,
          },
          beginMs,
          similarities,
          passes: passesOf({ beginMs, embeddedMs, runs: runTimes, backwardEndMs }),
          exchanges: [...(cached?.ports ?? []), ...ports.sort((a, b) => a.port.index - b.port.index)].map((times) =>
            exchangeTimes(times, beginMs),
          ),
        };
      } catch (error) {
        disposeAll(sums);
        cachedHead?.gradient[Symbol.dispose]();
        cachedSample?.[Symbol.dispose]();
        throw error;
      }
    },
  };
}

/**
 * Replaces `values` with those of rank 0, on every rank.
 *
 * The last bits of a reduction, such as a norm, depend on the thread count and the GPU model. The gradient norm scales the update
 * under clipping, and the norm and the loss decide whether a step is skipped, so no rank may use its own. The other ranks add zeros,
 * which keeps rank 0's bits. Unlike a broadcast, an all-reduce does not let rank 0 apply a step that no peer has finished.
 */
async function valuesOfRankZero(
  values: Float32Array,
  group: Group | null,
  options: SignalOption,
): Promise<Float32Array> {
  if (group === null || group.size === 1) return values;
  if (group.rank !== 0) values.fill(0);
  await group.allReduce([values], { name: 'gradient norm', lane: 'urgent', wire: 'fp32', ...options });
  return values;
}

function removeOutput(outputs: Record<string, DeviceTensor>, name: string): DeviceTensor | undefined {
  const { [name]: output } = outputs;
  delete outputs[name];
  return output;
}

function flopsOf(programs: readonly Program[]): number | null {
  return programs.reduce<number | null>((sum, { flops }) => (sum === null || flops === null ? null : sum + flops), 0);
}

/** Returns a run's share of what gradient caching has computed. */
function cachedInputs(
  { localGradients, lossUpdates }: CachedGradients,
  run: number,
  { numRuns, rank }: TrainingPlan,
): Record<string, HostArray> {
  const length = localGradients.length / numRuns;
  const embeddingGradients = localGradients.slice(run * length, (run + 1) * length);
  if (lossUpdates === null) return { embeddingGradients };
  // All ranks have the same `lossUpdates`, and the runs' results are summed, so only one run may add them.
  const isFirst = rank === 0 && run === 0;
  return { embeddingGradients, [PAIR_LOSS_UPDATES]: isFirst ? lossUpdates : new Float32Array(lossUpdates.length) };
}

function assertFitsPlan(
  microBatches: readonly TrainingBatch[],
  { localMicroBatches, microBatchSize, rank, teacher }: TrainingPlan,
): void {
  if (
    teacher !== null &&
    microBatches.some((batch) => batch.teacher?.length !== batch.labels.length * teacher.dimension)
  ) {
    throw new BatchShapeError(
      `the recipe has a teacher, so each micro-batch needs its embeddings of ${teacher.dimension} dimensions in \`teacher\``,
    );
  }
  const wrong = microBatches.find(({ labels }) => labels.length !== microBatchSize);
  if (microBatches.length !== localMicroBatches.count || wrong !== undefined) {
    const sizes = microBatches.map(({ labels }) => labels.length).join(', ');
    throw new BatchShapeError(
      `rank ${rank} expected ${localMicroBatches.count} micro-batches of ${microBatchSize} images, got ${microBatches.length} (${sizes}); ask the sampler for this rank's micro-batches`,
    );
  }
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
