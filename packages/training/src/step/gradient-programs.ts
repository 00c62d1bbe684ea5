import { allReduceBucket, fp32, secondsUntil, sumOfSquares } from '@circlet/ops';
import type { Engine, Program, ProgramScope, TensorSpec, Variable } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { compressionInputs, powerSGD } from '../compression/power-sgd.ts';
import { BATCH_EMBEDDINGS } from '../objective/cross-batch-memory.ts';
import { teacherInput } from '../objective/distillation.ts';
import { NUM_STATISTICS } from '../objective/objective.ts';
import { specsOf } from '../objective/losses.ts';
import { cachedWidth, PAIR_LOSS_UPDATES } from '../objective/graph-loss.ts';
import { isAligned, isUsedIn16Bits } from '../optimizer/parameter-groups.ts';
import { gradientBuckets } from '../plan/buckets.ts';
import { usesXla } from '../plan/fusion.ts';
import { HEAD, type Model, numValues } from '../plan/model.ts';
import { syncsBatchNorm, type TrainingPlan } from '../plan/training-plan.ts';
import { flatVariablesOf } from '../state/flat-variables.ts';
import { forwardAndBackward } from './forward-backward.ts';
import { imagesSpec } from './forward.ts';
import { isSmall, pack } from './packing.ts';

// A gradient graph runs the forward pass, the loss and the backward pass, usually of one micro-batch. With gradient
// accumulation a step runs several: each takes the sums so far as inputs and outputs the new sums, so it changes no
// state. The last one also all-reduces the sums and computes the gradient norm.

/** A graph's position among the micro-batches of a step. */
export interface MicroBatchPosition {
  readonly first: boolean;
  readonly last: boolean;
}

/**
 * This vector is summed like the gradients:
 * [loss, loss statistics, batch norm statistics, loss buffer changes, sum of the normalized embeddings].
 */
export const TOTALS = 'totals';

/**
 * The last graph outputs all that the host must read in this vector, because each read waits for the device:
 * [squared L2 norm of the backbone's gradient, that of the head's, that of the normalized embeddings' sum, loss, loss statistics].
 */
export const SUMMARY = 'summary';

/** The squared norm of a sharded head's gradient is summed over the ranks under this name. */
const SHARDED_HEAD_NORM = 'shardedHeadNorm';

/** The last graph outputs a sample of the loss's similarities under this name, except under gradient caching. */
export const SIMILARITIES = 'similarities';

/** This scalar output is the time in seconds from the graph's start until its loss was computed. A GPU has none. */
export const FORWARD_SECONDS = 'forwardSeconds';

type Tensors = Readonly<Record<string, tf.Tensor>>;

interface GradientSpec {
  readonly name: string;
  readonly shape: readonly number[];
}

/** This input holds the loss scale in fp16. */
export const LOSS_SCALE = 'lossScale';

/** This input holds the rows of a sampled head that a step uses, as indices into this rank's rows. */
export const HEAD_ROWS = 'headRows';

/** Compiles the gradient graph for one position in the step. */
export function compileGradients(
  engine: Engine,
  plan: TrainingPlan,
  parameters: Readonly<Record<string, Variable>>,
  position: MicroBatchPosition,
): Program {
  return engine.compile({
    name: `gradients${position.first ? '-first' : ''}${position.last ? '-last' : ''}`,
    precision: plan.recipe.precision,
    ports: (plan.hasCollectives && position.last) || syncsBatchNorm(plan),
    worldSize: plan.ranks.length,
    portsInTraceOrder: plan.depthsDiffer,
    portsOnDevice: plan.portsOnDevice,
    inputs: inputSpecs(plan, position),
    variables: parameters,
    xla: usesXla(plan.recipe, engine),
    castTogether: castTogether(engine, plan),
    body: (scope) => {
      const { local, loss, lastOnly } = localResults(plan, scope);
      const sums = position.first ? local : accumulate(local, plan, scope);
      const timing = (): Tensors => (engine.usesGpu === true ? {} : { [FORWARD_SECONDS]: secondsUntil(loss) });
      if (!position.last) return { ...sums, ...timing() };
      const reduced = allReduceGradients(sums, plan, scope.inputs);
      const { [SHARDED_HEAD_NORM]: _onlyForNorms, ...flattened } = flattenGradients(reduced, parameters);
      const lossAndStatistics = tf.slice(reduced[TOTALS] as tf.Tensor, 0, 1 + NUM_STATISTICS);
      const summary = fp32(() => {
        const unitVectorSum_D = tf.slice(
          reduced[TOTALS] as tf.Tensor,
          totalsLength(plan.model) - plan.model.network.embeddingDimension,
        );
        return pack([
          ...squaredNorms(engine, plan, reduced, flattened),
          sumOfSquares(unitVectorSum_D),
          lossAndStatistics,
        ]);
      });
      return { ...flattened, [SUMMARY]: summary, ...lastOnly, ...timing() };
    },
  });
}

function inputSpecs(plan: TrainingPlan, position: MicroBatchPosition): Record<string, TensorSpec> {
  const { model, samplesInGraph, passesInGraph } = plan;
  const inputs: Record<string, TensorSpec> = {
    images: imagesSpec(plan),
    labels: { shape: [samplesInGraph], dtype: 'int32' },
    dropoutSeeds: { shape: [passesInGraph, 2], dtype: 'int32' },
    ...teacherInput(plan, 'cosine'), // This is empty unless the recipe distils with that loss.
  };
  if (plan.gathering === 'direct') {
    inputs['allLabels'] = { shape: [plan.recipe.batch.global], dtype: 'int32' };
    Object.assign(inputs, headRowsInput(plan), teacherInput(plan, 'similarity'));
  }
  if (plan.gathering === 'cached') {
    // An earlier graph has computed the gradients of the embeddings, and the updates of the pair losses' own tensors.
    inputs['embeddingGradients'] = { shape: [samplesInGraph, cachedWidth(plan)], dtype: 'float32' };
    const numUpdates = numValues(specsOf(plan.losses.pairLevel));
    if (numUpdates > 0) inputs[PAIR_LOSS_UPDATES] = { shape: [numUpdates], dtype: 'float32' };
  }
  if (plan.recipe.precision === 'fp16') inputs[LOSS_SCALE] = { shape: [], dtype: 'float32' };
  if (position.last && plan.compression !== null) Object.assign(inputs, compressionInputs(plan.compression));
  if (!position.first) {
    inputs[TOTALS] = { shape: [totalsLength(model)], dtype: 'float32' };
    for (const { name, shape } of computedGradients(plan)) inputs[gradientName(name)] = { shape, dtype: 'float32' };
  }
  return inputs;
}

/** Returns the weights that a GPU casts to 16 bits as one vector. XLA fuses each cast instead. */
function castTogether(engine: Engine, { model, recipe }: TrainingPlan): string[] {
  if (engine.usesGpu !== true || usesXla(recipe, engine)) return [];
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

/** Runs both passes on this graph's samples, and gives the results their output names. */
function localResults(plan: TrainingPlan, scope: ProgramScope): LocalResults {
  const trainable = computedGradients(plan).map(({ name }) => name);
  const readParameter = (name: string): tf.Tensor => parameterInStep(plan, name, scope);
  const results = forwardAndBackward(plan, scope, trainable, readParameter, scope.inputs[LOSS_SCALE]);
  const local: Record<string, tf.Tensor> = { [TOTALS]: results.totals };
  for (const [name, gradient] of results.gradients) local[gradientName(name)] = gradient;
  const lastOnly: Record<string, tf.Tensor> = {};
  if (results.similarities !== null) lastOnly[SIMILARITIES] = results.similarities;
  if (results.memoryRows !== null) lastOnly[BATCH_EMBEDDINGS] = results.memoryRows;
  return { local, loss: results.loss, lastOnly };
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
  const allReduceTogether = (names: readonly string[], options: { name: string; bf16?: boolean }): void => {
    const values = names.map((name) => outputs[name] as tf.Tensor);
    allReduceBucket(values, options).forEach((sum, position) => (outputs[names[position] as string] = sum));
  };
  const { buckets, bf16, small } = gradientBuckets(toAllReduce, plan.recipe.collective);
  buckets.forEach((names, index) => allReduceTogether(names.map(gradientName), { name: `bucket${index}`, bf16 }));
  // Every collective op costs a round trip through the host, so all small float32 values share one.
  const withTotals = small.map(gradientName);
  const headGradient = sums[gradientName(HEAD)];
  if (plan.head?.sharded === true && headGradient !== undefined) {
    outputs[SHARDED_HEAD_NORM] = fp32(() => sumOfSquares(headGradient));
    withTotals.push(SHARDED_HEAD_NORM);
  }
  allReduceTogether([TOTALS, ...withTotals], { name: TOTALS });
  return outputs;
}

/** Concatenates the gradients of parameters that share a flat vector, as in FSDP. */
function flattenGradients(sums: Tensors, variables: Readonly<Record<string, Variable>>): Tensors {
  const outputs: Record<string, tf.Tensor> = { ...sums };
  const gradientOf = ({ name }: { readonly name: string }): tf.Tensor => sums[gradientName(name)] as tf.Tensor;
  for (const { storage, views } of flatVariablesOf(Object.values(variables))) {
    // A flat vector that this step does not train has no gradients.
    if (!views.every(({ name }) => gradientName(name) in sums)) continue;
    outputs[gradientName(storage.name)] = fp32(() => pack(views.map(gradientOf)));
    for (const { name } of views) delete outputs[gradientName(name)];
  }
  return outputs;
}

/** Computes the norms of {@link SUMMARY}. `separate` and `flattened` are the same gradients before and after flattening. */
function squaredNorms(engine: Engine, plan: TrainingPlan, separate: Tensors, flattened: Tensors): tf.Tensor[] {
  const isOfBackbone = (name: string): boolean => name.startsWith(gradientName('')) && name !== gradientName(HEAD);
  let backbone: tf.Tensor[];
  if (engine.usesGpu === true) {
    const names = Object.keys(flattened);
    backbone = names.filter(isOfBackbone).map((name) => flattened[name] as tf.Tensor);
  } else {
    // A CPU sums in the parameters' order, so that the rounding does not depend on which of them share a vector.
    const names = computedGradients(plan).map(({ name }) => gradientName(name));
    backbone = packSmall(names.filter(isOfBackbone).map((name) => separate[name] as tf.Tensor));
  }
  const head = flattened[gradientName(HEAD)];
  const squaredNorm = (gradients: tf.Tensor[]): tf.Tensor => tf.addN([tf.scalar(0), ...gradients.map(sumOfSquares)]);
  return [squaredNorm(backbone), separate[SHARDED_HEAD_NORM] ?? squaredNorm(head === undefined ? [] : [head])];
}

/** Returns the same values in fewer tensors: one vector of all small tensors, followed by the large ones. */
function packSmall(tensors: readonly tf.Tensor[]): tf.Tensor[] {
  const small = tensors.filter((tensor) => isSmall(tensor));
  return [...(small.length === 0 ? [] : [pack(small)]), ...tensors.filter((tensor) => !isSmall(tensor))];
}

export function gradientName(parameter: string): string {
  return `gradient/${parameter}`;
}

export function totalsLength(model: Model): number {
  return (
    1 + NUM_STATISTICS + numValues(model.buffers) + numValues(model.lossBuffers) + model.network.embeddingDimension
  );
}

/** Returns a gradient's shape on this rank. With Partial FC, the class weights have only the sampled rows. */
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
