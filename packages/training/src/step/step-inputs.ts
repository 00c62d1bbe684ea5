// Builds the inputs of a step's gradient graphs, besides the images.
import type { Group } from '@circlet/collective';
import type { DeviceTensor, HostArray } from '@circlet/tensorflow';
import { BatchShapeError } from '../errors.ts';
import { TEACHER } from '../objective/distillation.ts';
import { sampleHead } from '../objective/head-sample.ts';
import { cachedWidth, PAIR_LOSS_UPDATES } from '../objective/graph-loss.ts';
import type { TrainingPlan } from '../plan/training-plan.ts';
import type { TrainingBatch } from '../trainer.ts';
import type { BatchFeed } from './batch-feed.ts';
import type { CachedGradients, CacheInputs, Waited } from './gradient-cache.ts';
import { HEAD_ROWS, LOSS_SCALE } from './gradient-programs.ts';
import { batchesByGraph, concatenatedLabels, teacherEmbeddings } from './host-arrays.ts';

export interface StepInputs extends CacheInputs {
  /** The micro-batches of each graph. */
  readonly batches: readonly (readonly TrainingBatch[])[];
}

/** All-gathers the labels and the teacher's embeddings, if a loss over the global batch needs them. */
export async function gatherStepInputs(
  { plan, group, waited: awaitAndTime }: { plan: TrainingPlan; group: Group | null; waited: Waited },
  microBatches: readonly TrainingBatch[],
  feed: BatchFeed,
  step: number,
  signal: AbortSignal | undefined,
): Promise<StepInputs> {
  assertHasTeacher(microBatches, plan);
  // The step blocks on these all-gathers, so they take the urgent stream. `rowCounts` has each rank's sample count.
  const options = { lane: 'urgent' as const, ...(signal && { signal }) };
  let labels = await awaitAndTime(feed.labels(group, signal));

  // Partial FC draws the rows of the class weights that this step uses, and maps the labels to them.
  const headRows: Record<string, Int32Array> = {};
  if (plan.head?.sampled === true) {
    const sample = sampleHead(plan.head, plan.rank, labels, plan.recipe.seed, step);
    labels = sample.labels;
    headRows[HEAD_ROWS] = sample.rows;
  }

  const teacher: Record<string, Float32Array> = {};
  if (plan.teacher?.loss === 'similarity') {
    const { dimension } = plan.teacher;
    const local = teacherEmbeddings(microBatches);
    const counts = plan.rowCounts.map((rows) => rows * dimension);
    teacher[TEACHER] =
      group === null ? local : await awaitAndTime(group.allGather(local, counts, { name: TEACHER, ...options }));
  }
  const batches = batchesByGraph(plan, microBatches);
  return { batches, labels, headRows, teacher, dropoutSeeds: (graphIndex) => dropoutSeedsOf(plan, step, graphIndex) };
}

/**
 * Returns a pair for each forward pass of a graph: the recipe's seed, and the micro-batch's index since the start of
 * training. A micro-batch thus has the same mask on any rank. A pass over several uses the first one's index.
 */
function dropoutSeedsOf(plan: TrainingPlan, step: number, graphIndex: number): Int32Array {
  const firstMicroBatch = step * plan.numMicroBatches + plan.localMicroBatches.first + graphIndex * plan.passesInGraph;
  return Int32Array.from({ length: 2 * plan.passesInGraph /* forward passes */ }, (_, index) =>
    index % 2 === 0 ? plan.recipe.seed : firstMicroBatch + Math.floor(index / 2),
  );
}

export function inputsOfGraph(
  plan: TrainingPlan,
  { batches, labels: allLabels, headRows, teacher, dropoutSeeds }: StepInputs,
  cached: CachedGradients | null,
  graphIndex: number,
  lossScale: number,
): Record<string, HostArray | DeviceTensor> {
  const own = batches[graphIndex] ?? [];
  const values: Record<string, HostArray> = { labels: concatenatedLabels(own), dropoutSeeds: dropoutSeeds(graphIndex) };
  if (plan.recipe.precision === 'fp16') values[LOSS_SCALE] = Float32Array.of(lossScale);
  // With `direct`, this graph all-gathers the embeddings and computes the losses over the global batch itself.
  if (plan.gathering === 'direct') Object.assign(values, { allLabels }, headRows, teacher);
  if (plan.teacher?.loss === 'cosine') values[TEACHER] = teacherEmbeddings(own);
  if (cached !== null) Object.assign(values, cachedInputs(cached, graphIndex, plan));
  return values;
}

/** Returns a graph's share of what gradient caching has computed. */
function cachedInputs(cached: CachedGradients, graphIndex: number, plan: TrainingPlan): Record<string, HostArray> {
  // `lossUpdates` has the gradients and buffer changes of the losses' own tensors, or is null if they have none.
  const { localGradients, lossUpdates } = cached;
  const offsetOf = (index: number): number =>
    cachedWidth(plan) * plan.microBatchSizes.slice(0, index).reduce((sum, size) => sum + size, 0);
  const embeddingGradients = localGradients.slice(offsetOf(graphIndex), offsetOf(graphIndex + 1));
  if (lossUpdates === null) return { embeddingGradients };
  // The updates already cover the global batch, so only one graph adds them to the sum.
  const isFirst = plan.rank === 0 && graphIndex === 0;
  return { embeddingGradients, [PAIR_LOSS_UPDATES]: isFirst ? lossUpdates : new Float32Array(lossUpdates.length) };
}

function assertHasTeacher(microBatches: readonly TrainingBatch[], { teacher }: TrainingPlan): void {
  if (teacher && microBatches.some((batch) => batch.teacher?.length !== batch.labels.length * teacher.dimension)) {
    throw new BatchShapeError(
      `the recipe has a teacher, so each micro-batch needs its embeddings of ${teacher.dimension} dimensions in \`teacher\``,
    );
  }
}
