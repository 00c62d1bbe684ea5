import { allReduce, allReduceBucket, fp32, fusible, secondsUntil, sumOfSquares } from '@circlet/ops';
import type { Engine, Program, ProgramScope, TensorSpec, Variable } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { compressionInputs, powerSGD } from '../compression/power-sgd.ts';
import { BATCH_EMBEDDINGS } from '../objective/cross-batch-memory.ts';
import { teacherInput } from '../objective/distillation.ts';
import { NUM_STATISTICS, type Objective } from '../objective/objective.ts';
import { LOSS_PREFIX } from '../objective/loss-state.ts';
import { specsOf } from '../objective/losses.ts';
import { lossOfRun, PAIR_LOSS_UPDATES } from '../objective/run-loss.ts';
import { isAligned, isUsedIn16Bits } from '../optimizer/parameter-groups.ts';
import { gradientBuckets } from '../plan/buckets.ts';
import { usesXla } from '../plan/fusion.ts';
import { HEAD, type Model, numValues } from '../plan/model.ts';
import type { TrainingPlan } from '../plan/training-plan.ts';
import { flatVariablesOf } from '../state/flat-variables.ts';
import { forwardRun, imagesSpec } from './forward.ts';
import { unscaled, withScaledGradient } from './loss-scaling.ts';
import { isSmall, pack } from './packing.ts';

/**
 * A graph's position among the micro-batches of a step. The first starts the sums, and the last all-reduces them. The sums pass from
 * one graph's outputs to the next one's inputs, so gradient accumulation has no side effect.
 */
export interface MicroBatchPosition {
  readonly first: boolean;
  readonly last: boolean;
}

/** The name of a float32 vector that is summed like the gradients: the loss, its statistics, batch norm's, and the changes to the losses' buffers. */
export const TOTALS = 'totals';

/** The last graph outputs the squared L2 norms of the backbone's and the head's gradient under this name. */
export const SQUARED_NORMS = 'squaredNorms';

export function gradientName(parameter: string): string {
  return `gradient/${parameter}`;
}

export function totalsLength(model: Model): number {
  return 1 + NUM_STATISTICS + numValues(model.buffers) + numValues(model.lossBuffers);
}

/** The last graph outputs a sample of the loss's similarities under this name, except under gradient caching. */
export const SIMILARITIES = 'similarities';

/** This scalar output is the time in seconds from the graph's start until its loss was computed. */
export const FORWARD_SECONDS = 'forwardSeconds';

type Tensors = Readonly<Record<string, tf.Tensor>>;

interface GradientSpec {
  readonly name: string;
  readonly shape: readonly number[];
}

/** Returns a gradient's shape on this rank. With Partial FC, the class weights (head) have only the sampled rows. */
export function gradientShape({ head, rank }: TrainingPlan, { name, shape }: GradientSpec): readonly number[] {
  return name === HEAD && head?.sampled === true ? [head.rowsInStep[rank] as number, ...shape.slice(1)] : shape;
}

/** Lists the gradients of these graphs. Under gradient caching, another graph computes that of a sharded head. */
function computedGradients(plan: TrainingPlan): GradientSpec[] {
  const isHeadCached = plan.gathering === 'cached' && plan.head?.sharded === true;
  return plan.model.parameters
    .filter(({ name, trainable }) => trainable && !(isHeadCached && name === HEAD))
    .map((parameter) => ({ name: parameter.name, shape: gradientShape(plan, parameter) }));
}

/** This input holds the loss scale in fp16. */
export const LOSS_SCALE = 'lossScale';

/** This input holds the rows of a sampled head that a step uses, as indices into this rank's rows. */
export const HEAD_ROWS = 'headRows';

/** Returns the spec of the input {@link HEAD_ROWS}, or no input if the head is not sampled. */
export function headRowsInput({ head, rank }: TrainingPlan): Record<string, TensorSpec> {
  return head?.sampled === true ? { [HEAD_ROWS]: { shape: [head.rowsInStep[rank] as number], dtype: 'int32' } } : {};
}

/** Returns a parameter's tensor. For a sampled head, it has only the rows that the step uses. */
export function parameterInStep(plan: TrainingPlan, name: string, scope: ProgramScope): tf.Tensor {
  return name === HEAD && plan.head?.sampled === true
    ? scope.rowsOf(HEAD, scope.inputs[HEAD_ROWS] as tf.Tensor1D)
    : (scope.variables[name] as tf.Tensor);
}

/**
 * Compiles the forward pass, the loss and the backward pass of one run: `runSize` samples in `batchesInRun` (usually
 * one) micro-batches. A step's last graph also all-reduces the gradients, and outputs one for each parameter group. (A
 * `Program` is a compiled graph, and a port is a collective op inside one.)
 */
export function compileGradients(
  engine: Engine,
  plan: TrainingPlan,
  parameters: Readonly<Record<string, Variable>>,
  position: MicroBatchPosition,
): Program {
  const { model, runSize, batchesInRun } = plan;
  const inputs: Record<string, TensorSpec> = {
    images: imagesSpec(plan),
    labels: { shape: [runSize], dtype: 'int32' },
    dropoutSeeds: { shape: [batchesInRun, 2], dtype: 'int32' },
    ...teacherInput(plan, 'cosine'),
  };
  // `gathering` says how a loss sees the global batch: by an all-gather in this graph, or by gradient caching.
  if (plan.gathering === 'direct') {
    inputs['allLabels'] = { shape: [plan.recipe.batch.global], dtype: 'int32' };
    Object.assign(inputs, headRowsInput(plan), teacherInput(plan, 'similarity'));
  }
  if (plan.gathering === 'cached') {
    inputs['embeddingGradients'] = { shape: [runSize, model.network.embeddingDimension], dtype: 'float32' };
    const numUpdates = numValues(specsOf(plan.losses.pairLevel));
    if (numUpdates > 0) inputs[PAIR_LOSS_UPDATES] = { shape: [numUpdates], dtype: 'float32' };
  }
  if (plan.recipe.precision === 'fp16') inputs[LOSS_SCALE] = { shape: [], dtype: 'float32' };
  if (position.last && plan.compression !== null) Object.assign(inputs, compressionInputs(plan.compression));
  if (!position.first) {
    inputs[TOTALS] = { shape: [totalsLength(model)], dtype: 'float32' };
    for (const { name, shape } of computedGradients(plan)) inputs[gradientName(name)] = { shape, dtype: 'float32' };
  }
  return engine.compile({
    name: `gradients${position.first ? '-first' : ''}${position.last ? '-last' : ''}`,
    precision: plan.recipe.precision,
    ports: plan.ports && position.last,
    inputs,
    variables: parameters,
    xla: usesXla(plan.recipe, engine),
    castTogether: castTogether(engine, plan),
    body: (scope) => {
      const passes = (): LocalResults => forwardAndBackward(plan, scope);
      // XLA never compiles the all-reduce or the norm, so that they keep TensorFlow's order of additions.
      const { local, loss, lastOnly } = plan.recipe.xla === true ? fusible(passes) : passes();
      const sums = position.first ? local : accumulate(local, plan, scope);
      if (!position.last) return { ...sums, [FORWARD_SECONDS]: secondsUntil(loss) };
      const outputs = withNormsAndFlatGradients(engine, plan, parameters, allReduceGradients(sums, plan, scope.inputs));
      return { ...outputs, ...lastOnly, [FORWARD_SECONDS]: secondsUntil(loss) };
    },
  });
}

/** Returns the weights that a GPU casts to 16 bits as one vector. With `xla: true`, each cast is fused with what follows it instead. */
function castTogether(engine: Engine, { model, recipe }: TrainingPlan): string[] {
  if (engine.usesGpu !== true || recipe.xla === true) return [];
  return model.parameters
    .filter((parameter) => isUsedIn16Bits(parameter) && isSmall(parameter, engine) && isAligned(parameter))
    .map(({ name }) => name);
}

interface LocalResults {
  /** The totals and the gradients, which are summed over micro-batches and ranks. */
  readonly local: Record<string, tf.Tensor>;
  readonly loss: tf.Scalar;
  /** These outputs are taken from the step's last micro-batch only. */
  readonly lastOnly: Record<string, tf.Tensor>;
}

function forwardAndBackward(plan: TrainingPlan, scope: ProgramScope): LocalResults {
  const trainable = computedGradients(plan);
  const { inputs } = scope;
  const scale = inputs[LOSS_SCALE]; // Only fp16 has one.
  // If one graph holds several micro-batches, each further one gets its own copy of the parameters, because tfjs would
  // add the gradients of a shared tensor in 16 bits.
  const networkSpecs = trainable.filter(({ name }) => name !== HEAD && !name.startsWith(LOSS_PREFIX));
  const copies = Array.from({ length: plan.batchesInRun - 1 }, () =>
    networkSpecs.map(({ name }) => tf.clone(scope.variables[name] as tf.Tensor)),
  );
  // `sample_2RK` is an excerpt of the similarities for plots, and `remembered_BD` goes into the cross-batch memory.
  let auxiliary:
    (Pick<Objective, 'statistics' | 'sample_2RK' | 'remembered_BD'> & { batchStatistics: tf.Tensor1D }) | undefined;
  let bufferChanges: tf.Tensor1D[] = [];
  const objective = (...values: tf.Tensor[]): tf.Scalar => {
    // `values` holds the trainable parameters, followed by the copies of each further micro-batch.
    const rest = [...values];
    const parameters = [trainable, ...copies.map(() => networkSpecs)].map((specs) => ({
      ...scope.variables,
      ...Object.fromEntries(specs.map(({ name }) => [name, rest.shift() as tf.Tensor])),
    }));
    const forward = forwardRun(plan, parameters, inputs);
    const runLoss = lossOfRun(plan, forward, parameters[0] as Tensors, inputs);
    const { value, statistics, sample_2RK, remembered_BD } = runLoss;
    bufferChanges = runLoss.bufferChanges.map((change) => tf.keep(fp32(() => pack([change]))));
    // tfjs disposes every tensor that a differentiated function does not return, unless it is kept.
    auxiliary = {
      statistics: tf.keep(statistics),
      sample_2RK: sample_2RK === null ? null : tf.keep(sample_2RK),
      batchStatistics: tf.keep(forward.batchStatistics),
      // These rows are cloned, because without an all-gather they are the network's output, which tfjs must dispose.
      ...(remembered_BD === undefined ? {} : { remembered_BD: tf.keep(fp32(() => tf.clone(remembered_BD))) }),
    };
    return scale === undefined ? value : withScaledGradient(value, scale);
  };
  // tfjs differentiates only the ops between these weights and the loss, so the backward pass ends at the first trained layer.
  const weights = [...trainable.map(({ name }) => parameterInStep(plan, name, scope)), ...copies.flat()];
  const { value, grads } =
    weights.length === 0 ? { value: objective(), grads: [] } : tf.valueAndGrads(objective)(weights);
  const { statistics, sample_2RK, batchStatistics, remembered_BD } = auxiliary as NonNullable<typeof auxiliary>;
  // All micro-batches weigh the same in the running statistics. SyncBatchNorm's are equal on all ranks already.
  const statisticsShare =
    plan.recipe.model.batchNorm === 'synchronised' ? 1 / plan.ranks.length : 1 / plan.numMicroBatches;
  const local: Record<string, tf.Tensor> = {
    [TOTALS]: fp32(() =>
      tf.concat([tf.reshape(value, [1]), statistics, tf.mul(batchStatistics, statisticsShare), ...bufferChanges]),
    ),
  };
  tf.dispose([statistics, batchStatistics, ...bufferChanges]);
  const gradients = [...trainable, ...copies.flatMap(() => networkSpecs)].map(({ name }, index) => ({
    output: gradientName(name),
    // The loss scale is removed at once, so accumulation, the norm and clipping are the same in every precision.
    gradient: scale === undefined ? (grads[index] as tf.Tensor) : unscaled(grads[index] as tf.Tensor, scale),
  }));
  // The backward pass reaches the last micro-batch first. Adding in that order frees each gradient at once.
  for (const { output, gradient } of gradients.toReversed()) {
    const sum = local[output];
    local[output] = sum === undefined ? gradient : fp32(() => tf.add(sum, gradient));
  }
  const lastOnly = {
    ...(sample_2RK === null ? {} : { [SIMILARITIES]: sample_2RK }),
    ...(remembered_BD === undefined ? {} : { [BATCH_EMBEDDINGS]: remembered_BD }),
  };
  return { local, loss: value as tf.Scalar, lastOnly };
}

/** Adds this micro-batch's results to the sums of the earlier ones. */
function accumulate(local: Tensors, plan: TrainingPlan, { inputs }: ProgramScope): Tensors {
  const names = [TOTALS, ...computedGradients(plan).map(({ name }) => gradientName(name))];
  return Object.fromEntries(
    names.map((name) => [name, fp32(() => tf.add(local[name] as tf.Tensor, inputs[name] as tf.Tensor))]),
  );
}

/** All-reduces the gradients in buckets, in backward order, so that the first buckets travel while the backward pass continues. */
function allReduceGradients(sums: Tensors, plan: TrainingPlan, inputs: Tensors): Tensors {
  const all = computedGradients(plan);
  const outputs: Record<string, tf.Tensor> = { ...sums };
  // Each rank already has the complete gradient of its own rows of a sharded head.
  let toAllReduce = plan.head?.sharded === true ? all.filter(({ name }) => name !== HEAD) : all;
  if (plan.compression !== null) {
    const compressed = powerSGD(plan.compression, (name) => sums[gradientName(name)] as tf.Tensor, inputs);
    for (const [name, sum] of Object.entries(compressed.sums)) outputs[gradientName(name)] = sum;
    Object.assign(outputs, compressed.state);
    toAllReduce = toAllReduce.filter(({ name }) => !(name in compressed.sums));
  }
  gradientBuckets(toAllReduce, plan.recipe.collective).forEach(({ names: parameters, bf16 }, bucket) => {
    const names = parameters.map(gradientName);
    const gradients = names.map((name) => sums[name] as tf.Tensor);
    const results = allReduceBucket(gradients, { name: `bucket${bucket}`, bf16 });
    names.forEach((name, position) => (outputs[name] = results[position] as tf.Tensor));
  });
  outputs[TOTALS] = allReduce(sums[TOTALS] as tf.Tensor, { name: TOTALS, lane: 'bulk' });
  return outputs;
}

/** Adds {@link SQUARED_NORMS}, and concatenates the gradients of parameters that share a flat vector, as in FSDP. */
function withNormsAndFlatGradients(
  engine: Engine,
  plan: TrainingPlan,
  variables: Readonly<Record<string, Variable>>,
  sums: Tensors,
): Tensors {
  const outputs: Record<string, tf.Tensor> = { ...sums };
  const gradientOf = ({ name }: { readonly name: string }): tf.Tensor => sums[gradientName(name)] as tf.Tensor;
  for (const { storage, views } of flatVariablesOf(Object.values(variables))) {
    // A flat vector that this step does not train has no gradients.
    if (!views.every(({ name }) => gradientName(name) in sums)) continue;
    outputs[gradientName(storage.name)] = fp32(() => pack(views.map(gradientOf)));
    for (const { name } of views) delete outputs[gradientName(name)];
  }
  const backboneOf = (tensors: Tensors): tf.Tensor[] =>
    Object.keys(tensors)
      .filter((name) => name.startsWith(gradientName('')) && name !== gradientName(HEAD))
      .map((name) => tensors[name] as tf.Tensor);
  const squaredNorm = (gradients: readonly tf.Tensor[]): tf.Tensor =>
    tf.addN([tf.scalar(0), ...gradients.map(sumOfSquares)]);
  const head = outputs[gradientName(HEAD)];
  outputs[SQUARED_NORMS] = fp32(() => {
    // A GPU reuses the flat gradients. A CPU sums in the parameters' order, so that its bits do not depend on their groups.
    const inOrder = computedGradients(plan).filter(({ name }) => name !== HEAD);
    const backbone = engine.usesGpu === true ? backboneOf(outputs) : packSmall(inOrder.map(gradientOf));
    return tf.stack([squaredNorm(backbone), sumOverHeadShards(plan, squaredNorm(head === undefined ? [] : [head]))]);
  });
  return outputs;
}

/** Returns the same values in fewer tensors: one vector of all small tensors, followed by the large ones. */
function packSmall(tensors: readonly tf.Tensor[]): tf.Tensor[] {
  const small = tensors.filter((tensor) => isSmall(tensor));
  return [...(small.length === 0 ? [] : [pack(small)]), ...tensors.filter((tensor) => !isSmall(tensor))];
}

/** Turns the squared norm of this rank's head gradient into that of the whole head, which needs an all-reduce if the head is sharded. */
export function sumOverHeadShards({ head }: TrainingPlan, squaredNorm: tf.Tensor): tf.Tensor {
  return head?.sharded === true ? allReduce(squaredNorm, { name: 'head/squaredNorm', lane: 'bulk' }) : squaredNorm;
}
