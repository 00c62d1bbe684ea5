import type { Group } from '@circlet/collective';
import { allReduce, sumOfSquares } from '@circlet/ops';
import type { DeviceTensor, Engine, PortTimes, Program, Variable } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { batchObjective } from '../objective/batch-loss.ts';
import { memoryIn } from '../objective/cross-batch-memory.ts';
import { TEACHER, teacherInput } from '../objective/distillation.ts';
import { withLossTensors } from '../objective/loss-state.ts';
import { specsOf } from '../objective/losses.ts';
import { NUM_STATISTICS } from '../objective/objective.ts';
import { cachedOutputs, cachedWidth, PAIR_LOSS_UPDATES } from '../objective/graph-loss.ts';
import { usesXla } from '../plan/fusion.ts';
import { HEAD } from '../plan/model.ts';
import { batchLossInputs, syncsBatchNorm, type TrainingPlan } from '../plan/training-plan.ts';
import type { BatchFeed } from './batch-feed.ts';
import { forwardPasses, imagesSpec } from './forward.ts';
import { gradientName, headRowsInput, parameterInStep, SIMILARITIES } from './gradient-programs.ts';
import { groupCollectives } from './group-collectives.ts';
import { concatenatedFloats, readAndDispose } from './host-arrays.ts';
import { pack } from './packing.ts';

/** The results of the losses over the global batch. They are equal on all ranks, except for each rank's gradients. */
export interface CachedGradients {
  readonly loss: number;
  readonly statistics: Float32Array;
  /** A sample of similarities for logging. The caller must dispose it. */
  readonly similarities: DeviceTensor;
  /** The loss's gradient for this rank's embeddings, in micro-batch order. */
  readonly localGradients: Float32Array;
  /** The gradients of the losses' own parameters and the changes to their buffers, or null if they have none. */
  readonly lossUpdates: Float32Array | null;
  /** If the class weights are sharded: this rank's gradient, which the caller disposes, and the total norm². */
  readonly head: { readonly gradient: DeviceTensor; readonly squaredNorm: number } | null;
  /** The [B, D] embeddings or features of the global batch that the pair-level losses take. */
  readonly embeddings: Float32Array;
  /** The timings of the collective ops in the loss's graph. It has some if the ranks divide the loss's work. */
  readonly collectiveTimes: readonly PortTimes[];
}

/** The inputs besides the images that change from step to step. */
export interface CacheInputs {
  /** The labels of the global batch. */
  readonly labels: Int32Array;
  /** With Partial FC, this holds the indices of the class weights that were sampled for this step. */
  readonly headRows: Readonly<Record<string, Int32Array>>;
  /** If the loss compares similarities with a teacher's, this holds its embeddings of the global batch. */
  readonly teacher: Readonly<Record<string, Float32Array>>;
  /** Returns the dropout seeds of one of this rank's micro-batches. */
  readonly dropoutSeeds: (microBatch: number) => Int32Array;
}

/**
 * Gradient caching (Gao et al., "Scaling Deep Contrastive Learning Batch Size under Memory Limited Setup", 2021)
 * computes losses over the global batch under gradient accumulation. It embeds all micro-batches without gradients,
 * all-gathers the embeddings, and differentiates the loss with respect to them. Each micro-batch then gets a second
 * forward pass, and a backward pass from its rows of that gradient.
 *
 * Both passes have equal dropout masks and batch statistics, because those depend only on the micro-batch.
 */
export interface GradientCache {
  compute(feed: BatchFeed, inputs: CacheInputs, signal: AbortSignal | undefined): Promise<CachedGradients>;
}

/** Awaits a collective op, and adds the wait to the step's timings. */
export type Waited = <T>(gathered: Promise<T>) => Promise<T>;

export function gradientCache(
  plan: TrainingPlan,
  { embedding, batchLoss }: { readonly embedding: readonly Program[]; readonly batchLoss: Program },
  group: Group | null,
  waited: Waited,
): GradientCache {
  const collectives = group === null ? undefined : groupCollectives(group, 'fp32');
  const width = cachedWidth(plan);
  const counts = plan.rowCounts.map((rows) => rows * width);
  const localOffset = counts.slice(0, plan.rank).reduce((sum, count) => sum + count, 0);
  return {
    async compute(feed, { labels, headRows, teacher, dropoutSeeds }, signal) {
      const options = signal === undefined ? {} : { signal };
      const collectiveTimes: PortTimes[] = [];
      const onPort = (times: PortTimes): void => {
        if (times.port.lane === 'urgent') collectiveTimes.push(times);
      };
      const runOptions = { ...options, ...(collectives && { collectives, onPort }) };
      const parts: Float32Array[] = [];
      for (const [index, program] of embedding.entries()) {
        using images = await feed.takeImages(index);
        const outputs = await program.run({ images, dropoutSeeds: dropoutSeeds(index) }, runOptions);
        parts.push(await readAndDispose(outputs['embeddings']));
      }
      const local = concatenatedFloats(parts);
      const embeddings =
        group === null
          ? local
          : await waited(group.allGather(local, counts, { name: 'embeddings', lane: 'urgent', ...options }));
      const outputs = await batchLoss.run({ embeddings, labels, ...headRows, ...teacher }, runOptions);
      const gradients = await readAndDispose(outputs['gradients']);
      return {
        loss: (await readAndDispose(outputs['loss']))[0] as number,
        statistics: await readAndDispose(outputs['statistics']),
        similarities: outputs[SIMILARITIES] as DeviceTensor,
        localGradients: gradients.slice(localOffset, localOffset + (counts[plan.rank] as number)),
        lossUpdates: PAIR_LOSS_UPDATES in outputs ? await readAndDispose(outputs[PAIR_LOSS_UPDATES]) : null,
        head: await readHeadGradient(outputs),
        embeddings: firstColumns(embeddings, width, plan.model.network.embeddingDimension),
        collectiveTimes,
      };
    },
  };
}

function firstColumns(matrix: Float32Array, width: number, count: number): Float32Array {
  if (count === width) return matrix;
  return concatenatedFloats(
    Array.from({ length: matrix.length / width }, (_, row) => matrix.subarray(row * width, row * width + count)),
  );
}

/** Compiles the first pass, which embeds a micro-batch in training mode without gradients. */
export function compileTrainingEmbedding(
  engine: Engine,
  plan: TrainingPlan,
  parameters: Readonly<Record<string, Variable>>,
): Program {
  const { recipe, passesInGraph } = plan;
  return engine.compile({
    name: 'training-embedding',
    precision: recipe.precision,
    ports: syncsBatchNorm(plan),
    worldSize: plan.ranks.length,
    portsInTraceOrder: plan.depthsDiffer,
    portsOnDevice: plan.portsOnDevice,
    inputs: { images: imagesSpec(plan), dropoutSeeds: { shape: [passesInGraph, 2], dtype: 'int32' } },
    variables: parameters,
    // The gradient graph repeats this pass, and should round alike.
    xla: usesXla(recipe, engine),
    body: ({ inputs, variables }) => {
      const { outputs } = forwardPasses(plan, [variables], inputs);
      return { embeddings: cachedOutputs(plan, outputs) };
    },
  });
}

const HEAD_SQUARED_NORM = 'headSquaredNorm';

/**
 * Compiles the graph that computes the loss of the gathered embeddings, and its gradients for them, for the losses' own
 * parameters and for this rank's part of a sharded head.
 *
 * @param memoryVariables - The variables of the cross-batch memory by name, if the recipe has one.
 */
export function compileBatchLoss(
  engine: Engine,
  plan: TrainingPlan,
  parameters: Readonly<Record<string, Variable>>,
  memoryVariables: Readonly<Record<string, Variable>>,
): Program {
  const { recipe, head } = plan;
  const { global } = recipe.batch;
  const sharded = head?.sharded === true;
  const specs = specsOf(plan.losses.pairLevel);
  const trained = specs.filter(({ trainable }) => trainable).map(({ name }) => name);
  const ranksShareWork = sharded || plan.anchors !== null; // Each then takes some of the classes or of the anchors.
  const variableNames = [...(sharded ? [HEAD] : []), ...specs.map(({ name }) => name)];
  const lossVariables = Object.fromEntries(variableNames.map((name) => [name, parameters[name] as Variable]));
  return engine.compile({
    name: 'batch-loss',
    precision: 'fp32',
    ports: plan.hasCollectives && ranksShareWork,
    portsInTraceOrder: plan.depthsDiffer,
    portsOnDevice: plan.portsOnDevice,
    xla: usesXla(recipe, engine),
    inputs: {
      embeddings: { shape: [global, cachedWidth(plan)], dtype: 'float32' },
      labels: { shape: [global], dtype: 'int32' },
      ...headRowsInput(plan),
      ...teacherInput(plan, 'similarity'),
    },
    variables: { ...lossVariables, ...memoryVariables },
    body: (scope) => {
      let statistics: tf.Tensor1D = tf.zeros([NUM_STATISTICS]);
      // For plots, this holds the similarities of R anchors to K partners, and each pair's mark as positive or not.
      let sample_2RK: tf.Tensor3D = tf.zeros([2, 0, 0]);
      const names = batchLossInputs(plan);
      const memory = memoryIn(plan, scope.variables);
      const lossTensors = Object.fromEntries(specs.map(({ name }) => [name, scope.variables[name] as tf.Tensor]));
      const embeddings = scope.inputs['embeddings'] as tf.Tensor2D;
      // These are this rank's rows of the class weights.
      const headShard = sharded ? (parameterInStep(plan, HEAD, scope) as tf.Tensor2D) : null;
      // This holds the gradient of each of the losses' parameters, and the change to each of their buffers.
      const updates: Record<string, tf.Tensor> = {};
      const computeLoss = (): tf.Tensor => {
        const lossInputs = {
          labels_B: scope.inputs['labels'] as tf.Tensor1D,
          head_RD: headShard,
          memory,
          teacher_BE: scope.inputs[TEACHER],
        };
        const parts = names.length === 1 ? [embeddings] : tf.split<tf.Tensor2D>(embeddings, names.length, 1);
        const gathered = Object.fromEntries(names.map((name, index) => [name, parts[index]]));
        // These statistics are not all-reduced later, so they are not divided by the number of ranks.
        const { result: objective, changes } = withLossTensors(lossTensors, () =>
          batchObjective(plan, gathered, lossInputs, /* numRanks */ 1),
        );
        // tfjs disposes every tensor that a differentiated function does not return, unless it is kept.
        for (const [name, change] of Object.entries(changes)) updates[name] = tf.keep(change);
        statistics = tf.keep(objective.statistics);
        sample_2RK = tf.keep(objective.sample_2RK ?? sample_2RK);
        return objective.value;
      };

      // This is `torch.autograd.grad(computeLoss(), leaves)`. tfjs tracks the leaves that the closure captures.
      const leaves = [...trained.map((name) => lossTensors[name] as tf.Tensor), embeddings];
      if (headShard !== null) leaves.push(headShard);
      const { value, grads } = tf.valueAndGrads(computeLoss)(leaves);
      trained.forEach((name, index) => (updates[name] = grads[index] as tf.Tensor));
      const [gradients, headGradient] = grads.slice(trained.length) as [tf.Tensor, tf.Tensor | undefined];

      const outputs: Record<string, tf.Tensor> = { loss: value, gradients, statistics, [SIMILARITIES]: sample_2RK };
      if (specs.length > 0) {
        outputs[PAIR_LOSS_UPDATES] = pack(specs.map(({ name, shape }) => updates[name] ?? tf.zeros([...shape])));
        tf.dispose(updates);
      }
      if (headGradient === undefined) return outputs;
      const squaredNorm = allReduce(sumOfSquares(headGradient), { name: 'head/squaredNorm', lane: 'bulk' });
      return { ...outputs, [gradientName(HEAD)]: headGradient, [HEAD_SQUARED_NORM]: squaredNorm };
    },
  });
}

async function readHeadGradient(outputs: Readonly<Record<string, DeviceTensor>>): Promise<CachedGradients['head']> {
  const gradient = outputs[gradientName(HEAD)];
  if (gradient === undefined) return null;
  const [squaredNorm = NaN] = await readAndDispose(outputs[HEAD_SQUARED_NORM]);
  return { gradient, squaredNorm };
}
