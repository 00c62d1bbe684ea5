import { allGather, fp32 } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { HEAD } from '../plan/model.ts';
import { batchLossInputs, type TrainingPlan } from '../plan/training-plan.ts';
import type { TrainingForward } from '../step/forward.ts';
import { unpack } from '../step/packing.ts';
import { batchObjective } from './batch-loss.ts';
import { memoryIn } from './cross-batch-memory.ts';
import { cosineDistillation, TEACHER } from './distillation.ts';
import { type BufferChanges, withLossTensors } from './loss-state.ts';
import { type LossInput, specsOf } from './losses.ts';
import { classObjective, NUM_STATISTICS, type Objective, sumOfObjectives } from './objective.ts';

// The loss of a gradient graph, which takes one or more micro-batches, has two kinds of terms:
//
// - Local losses need only the graph's samples, as classification with an unsharded head (the class weights) does.
// - Global losses need the embeddings of all ranks: pair-level losses, and classification with a sharded head. The graph
//   either all-gathers them (`direct`), or gets their gradient from an earlier pass (`cached`, gradient caching).
//
// Like an `nn.Module`, a loss may have parameters and buffers, which `specsOf` lists. A graph must change no state, so
// `withLossTensors` evaluates losses on given values of those, and returns each buffer's change instead of applying it.
//
// Shapes: B = samples, D = embedding dimension, E = the teacher's, R = this rank's rows of the head.

type Tensors = Readonly<Record<string, tf.Tensor>>;
type NetworkOutputs = Readonly<Record<LossInput, tf.Tensor2D>>;

/** A loss's value and statistics, with the changes to its buffers. */
interface Term {
  readonly result: Objective;
  readonly changes: BufferChanges;
}

/**
 * Under gradient caching, another graph has evaluated the pair-level losses. This input holds its gradients for their
 * parameters and its changes to their buffers, in the order of `specsOf`. It is zero except in the step's first micro-batch.
 */
export const PAIR_LOSS_UPDATES = 'pairLossUpdates';

interface GraphLoss extends Objective {
  /** The changes to each of the model's `lossBuffers`. Over all graphs and ranks, they add up to the step's change. */
  readonly bufferChanges: readonly tf.Tensor[];
}

/**
 * Computes the loss of one graph. The values and gradients of all graphs on all ranks add up to those of the global batch.
 *
 * @param inputs The graph's inputs: `labels`, and `allLabels` or `embeddingGradients` if a loss needs the global batch.
 */
export function lossOfGraph(
  plan: TrainingPlan,
  { outputs, penalties }: TrainingForward,
  parameters: Tensors,
  inputs: Tensors,
): GraphLoss {
  const { losses, recipe, head, model, teacher } = plan;
  const objectives: Objective[] = [];
  const changes: BufferChanges[] = [];
  const addTerm = (term: Term): void => {
    objectives.push(term.result);
    changes.push(term.changes);
  };
  if (plan.gathering === 'direct') addTerm(directGlobalLoss(plan, outputs, parameters, inputs));
  if (plan.gathering === 'cached') addTerm(cachedGlobalLoss(plan, outputs, parameters, inputs));
  if (losses.classLevel.length > 0 && head?.sharded === false) {
    addTerm(localClassLosses(plan, outputs, parameters, inputs['labels'] as tf.Tensor1D));
  }
  if (teacher?.loss === 'cosine') {
    const teacher_BD = inputs[TEACHER] as tf.Tensor2D;
    objectives.push(cosineDistillation(outputs.embeddings, teacher_BD, teacher.weight, recipe.batch.global));
  }
  // A penalty is the network's auxiliary loss for one forward pass, so it is weighted by that share of the batch.
  const samplesPerForward = plan.samplesInGraph / plan.passesInGraph;
  const batchFraction = samplesPerForward / recipe.batch.global;
  for (const penalty of penalties) objectives.push(fp32(() => withoutStatistics(tf.mul(penalty, batchFraction))));
  const bufferChanges = model.lossBuffers.map(
    ({ name, shape }) => changes.find((byName) => name in byName)?.[name] ?? tf.zeros([...shape]),
  );
  // The statistics are the first term's, so they come from the losses over the global batch if there are any.
  return { ...sumOfObjectives(objectives), bufferChanges };
}

/**
 * Computes the class-level losses. If they have buffers, each micro-batch of the graph is evaluated separately from the
 * step's old values, so that the result does not depend on the world size. A buffer changes by the micro-batches' mean,
 * weighted by their sizes.
 */
function localClassLosses(
  plan: TrainingPlan,
  outputs: NetworkOutputs,
  parameters: Tensors,
  labels_B: tf.Tensor1D,
): Term {
  const { losses, recipe, samplesInGraph, microBatchSize } = plan;
  const evaluate = (batch: NetworkOutputs, labels: tf.Tensor1D): Term =>
    withLossTensors(parameters, () =>
      classObjective(losses.classLevel, batch, parameters[HEAD] as tf.Tensor2D, labels, recipe.batch.global),
    );
  const hasBuffers = specsOf(losses.classLevel).some(({ trainable }) => !trainable);
  if (!hasBuffers) return evaluate(outputs, labels_B);
  return fp32(() => {
    const terms = Array.from({ length: samplesInGraph / microBatchSize }, (_, index) => {
      const rows = <X extends tf.Tensor>(x: X): X => tf.slice(x, index * microBatchSize, microBatchSize) as X;
      return evaluate({ embeddings: rows(outputs.embeddings), features: rows(outputs.features) }, rows(labels_B));
    });
    const results = terms.map(({ result }) => result);
    const meanChange = (name: string): tf.Tensor =>
      tf.div(tf.addN(terms.map(({ changes }) => changes[name] as tf.Tensor)), recipe.batch.global / microBatchSize);
    return {
      result: { ...sumOfObjectives(results), statistics: tf.addN(results.map(({ statistics }) => statistics)) },
      changes: Object.fromEntries(Object.keys(terms[0]?.changes ?? {}).map((name) => [name, meanChange(name)])),
    };
  });
}

/**
 * Computes the global losses in this graph. All ranks get the same gradients for a pair-level loss's own parameters,
 * and the same buffer changes, so the all-reduce would count them once per rank. All ranks but 0 therefore multiply
 * them by 0, which keeps the ops of all graphs equal.
 */
function directGlobalLoss(plan: TrainingPlan, outputs: NetworkOutputs, parameters: Tensors, inputs: Tensors): Term {
  const onlyOnRank0 = (x: tf.Tensor): tf.Tensor => fp32(() => tf.mul(x, plan.rank === 0 ? 1 : 0));
  const gradOnlyOnRank0 = tf.customGrad((x) => ({ value: tf.clone(x as tf.Tensor), gradFunc: onlyOnRank0 }));
  const lossTensors = specsOf(plan.losses.pairLevel).map(
    ({ name }) => [name, gradOnlyOnRank0(parameters[name] as tf.Tensor)] as const,
  );
  const { result, changes } = withLossTensors(Object.fromEntries(lossTensors), () =>
    allGatheredObjective(plan, outputs, parameters, inputs),
  );
  return { result, changes: Object.fromEntries(Object.entries(changes).map(([name, x]) => [name, onlyOnRank0(x)])) };
}

/** All-gathers the embeddings, and evaluates the global losses on them. */
function allGatheredObjective(
  plan: TrainingPlan,
  outputs: NetworkOutputs,
  parameters: Tensors,
  inputs: Tensors,
): Objective {
  const { head, rank, rowCounts, ranks } = plan;
  return fp32(() => {
    const gathered = Object.fromEntries(
      batchLossInputs(plan).map((input) => [
        input,
        ranks.length === 1 ? outputs[input] : allGather(outputs[input], { name: input, counts: rowCounts, rank }),
      ]),
    );
    const lossInputs = {
      labels_B: inputs['allLabels'] as tf.Tensor1D,
      head_RD: head?.sharded === true ? (parameters[HEAD] as tf.Tensor2D) : null,
      memory: memoryIn(plan, parameters),
      teacher_BE: inputs[TEACHER],
    };
    const objective = batchObjective(plan, gathered, lossInputs, ranks.length);
    // Each of N ranks reports 1/N of the value. The gradient stays whole, as a rank backpropagates only its own rows.
    const value = straightThrough(objective.value, (x) => tf.div(x, ranks.length));
    if (plan.memory === null) return { ...objective, value };
    // These rows enter the cross-batch memory when the step is applied.
    const remembered_BD = gathered[plan.losses.pairLevel[0]?.input ?? 'embeddings'];
    return { ...objective, value, remembered_BD } as Objective;
  });
}

/** Returns the outputs whose gradient is cached. If the losses take both embeddings and features, they lie side by side. */
export function cachedOutputs(plan: TrainingPlan, outputs: NetworkOutputs): tf.Tensor2D {
  const taken = batchLossInputs(plan).map((input) => outputs[input]);
  return taken.length === 1 ? (taken[0] as tf.Tensor2D) : fp32(() => tf.concat(taken, 1));
}

/** Returns the number of columns of {@link cachedOutputs}. */
export function cachedWidth(plan: TrainingPlan): number {
  return batchLossInputs(plan).length * plan.model.network.embeddingDimension;
}

/** Backpropagates the gradients that an earlier pass cached, like `embeddings.backward(gradient)`. The value is 0. */
function cachedGlobalLoss(plan: TrainingPlan, outputs: NetworkOutputs, parameters: Tensors, inputs: Tensors): Term {
  const local_BD = cachedOutputs(plan, outputs);
  return fp32(() => {
    // The gradient of Σ x · g with respect to x is g.
    let surrogate: tf.Scalar = tf.sum(tf.mul(local_BD, inputs['embeddingGradients'] as tf.Tensor));
    const specs = specsOf(plan.losses.pairLevel);
    const updates = specs.length === 0 ? [] : unpack(inputs[PAIR_LOSS_UPDATES] as tf.Tensor1D, specs);
    const changes: Record<string, tf.Tensor> = {};
    specs.forEach(({ name, trainable }, index) => {
      const update = updates[index] as tf.Tensor;
      if (trainable) surrogate = tf.add(surrogate, tf.sum(tf.mul(parameters[name] as tf.Tensor, update)));
      else changes[name] = update;
    });
    return { result: withoutStatistics(straightThrough(surrogate, (x) => tf.zerosLike(x))), changes };
  });
}

/** Wraps a term of the loss that has no statistics, and no sample of similarities to plot (`sample_2RK`). */
function withoutStatistics(value: tf.Scalar): Objective {
  return { value, statistics: tf.zeros([NUM_STATISTICS]), sample_2RK: null };
}

/** Returns `forward(value)`, but passes the gradient through as if it were the identity. */
function straightThrough(value: tf.Scalar, forward: (x: tf.Scalar) => tf.Scalar): tf.Scalar {
  const op = tf.customGrad((...args) => ({
    value: forward(args[0] as tf.Scalar),
    gradFunc: (dy: tf.Tensor) => tf.clone(dy),
  }));
  return op(value) as tf.Scalar;
}
