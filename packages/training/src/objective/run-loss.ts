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

// A "run" is one execution of the gradient graph, on `runSize` samples in one or more micro-batches.
// Shapes: B = samples, D = embedding dimension, E = the teacher's, R = this rank's rows of the class weights (head).
// `sample_2RK` is an excerpt of the similarities for plots, and `remembered_BD` goes into the cross-batch memory.

type Tensors = Readonly<Record<string, tf.Tensor>>;
type Outputs = Readonly<Record<LossInput, tf.Tensor2D>>;

interface Term {
  readonly result: Objective;
  readonly changes: BufferChanges;
}

/**
 * Under gradient caching, another graph has evaluated the pair-level losses. This input holds its gradients for their
 * parameters and its changes to their buffers, in the order of `specsOf`. It is zero except in the step's first micro-batch.
 */
export const PAIR_LOSS_UPDATES = 'pairLossUpdates';

interface RunLoss extends Objective {
  /** The changes to each of the model's `lossBuffers`. Over all runs and ranks, they add up to the step's change. */
  readonly bufferChanges: readonly tf.Tensor[];
}

/**
 * Computes the loss of one run. The values and gradients of all runs on all ranks add up to those of the global batch.
 *
 * @param inputs The graph's inputs: `labels`, and `allLabels` or `embeddingGradients` if a loss needs the global batch.
 */
export function lossOfRun(
  plan: TrainingPlan,
  { outputs, penalties }: TrainingForward,
  parameters: Tensors,
  inputs: Tensors,
): RunLoss {
  const { losses, recipe, head, model, teacher } = plan;
  const terms: Objective[] = [];
  const changes: BufferChanges[] = [];
  const addTerm = (term: Term): void => {
    terms.push(term.result);
    changes.push(term.changes);
  };
  // `gathering` says how a loss sees the global batch: by an all-gather in this graph, or by gradient caching.
  if (plan.gathering === 'direct') addTerm(directBatchLossWithState(plan, outputs, parameters, inputs));
  if (plan.gathering === 'cached') addTerm(cachedBatchLoss(plan, outputs, parameters, inputs));
  if (losses.classLevel.length > 0 && head?.sharded === false) {
    addTerm(classLosses(plan, outputs, parameters, inputs['labels'] as tf.Tensor1D));
  }
  if (teacher?.loss === 'cosine') {
    const teacher_BD = inputs[TEACHER] as tf.Tensor2D;
    terms.push(cosineDistillation(outputs.embeddings, teacher_BD, teacher.weight, recipe.batch.global));
  }
  // A penalty is the network's auxiliary loss for one micro-batch, so it is weighted by that share of the global batch.
  const batchFraction = plan.runSize / plan.batchesInRun / recipe.batch.global;
  for (const penalty of penalties) terms.push(fp32(() => withoutStatistics(tf.mul(penalty, batchFraction))));
  const bufferChanges = model.lossBuffers.map(
    ({ name, shape }) => changes.find((some) => name in some)?.[name] ?? tf.zeros([...shape]),
  );
  // The statistics are the first term's, so they come from the losses over the global batch if there are any.
  return { ...sumOfObjectives(terms), bufferChanges };
}

/**
 * Computes the class-level losses. If they have buffers, each micro-batch of the run is evaluated separately from the
 * step's old values, so that the result does not depend on the world size. A buffer changes by the micro-batches' mean.
 */
function classLosses(plan: TrainingPlan, outputs: Outputs, parameters: Tensors, labels_B: tf.Tensor1D): Term {
  const { losses, recipe, runSize, microBatchSize, numMicroBatches } = plan;
  const evaluate = (some: Outputs, labels: tf.Tensor1D): Term =>
    withLossTensors(parameters, () =>
      classObjective(losses.classLevel, some, parameters[HEAD] as tf.Tensor2D, labels, recipe.batch.global),
    );
  const hasBuffers = specsOf(losses.classLevel).some(({ trainable }) => !trainable);
  if (!hasBuffers) return evaluate(outputs, labels_B);
  return fp32(() => {
    const terms = Array.from({ length: runSize / microBatchSize }, (_, index) => {
      const rows = <X extends tf.Tensor>(x: X): X => tf.slice(x, index * microBatchSize, microBatchSize) as X;
      return evaluate({ embeddings: rows(outputs.embeddings), features: rows(outputs.features) }, rows(labels_B));
    });
    const results = terms.map(({ result }) => result);
    const meanChange = (name: string): tf.Tensor =>
      tf.div(tf.addN(terms.map(({ changes }) => changes[name] as tf.Tensor)), numMicroBatches);
    return {
      result: { ...sumOfObjectives(results), statistics: tf.addN(results.map(({ statistics }) => statistics)) },
      changes: Object.fromEntries(Object.keys(terms[0]?.changes ?? {}).map((name) => [name, meanChange(name)])),
    };
  });
}

/**
 * Every rank computes the whole gradient of the pair-level losses' parameters, and the whole change of their buffers.
 * Only those of rank 0 enter the all-reduce. The other ranks multiply by 0, so that all graphs have the same ops.
 */
function directBatchLossWithState(plan: TrainingPlan, outputs: Outputs, parameters: Tensors, inputs: Tensors): Term {
  const ofRankZero = (x: tf.Tensor): tf.Tensor => fp32(() => tf.mul(x, plan.rank === 0 ? 1 : 0));
  const countedOnce = tf.customGrad((x) => ({ value: tf.clone(x as tf.Tensor), gradFunc: ofRankZero }));
  const ofLosses = specsOf(plan.losses.pairLevel).map(
    ({ name }) => [name, countedOnce(parameters[name] as tf.Tensor)] as const,
  );
  const { result, changes } = withLossTensors(Object.fromEntries(ofLosses), () =>
    directBatchLoss(plan, outputs, parameters, inputs),
  );
  return { result, changes: Object.fromEntries(Object.entries(changes).map(([name, x]) => [name, ofRankZero(x)])) };
}

/**
 * All-gathers the embeddings for the losses over the global batch. The value is divided among the ranks, but the
 * gradient is not, because each rank backpropagates only its own rows.
 */
function directBatchLoss(plan: TrainingPlan, outputs: Outputs, parameters: Tensors, inputs: Tensors): Objective {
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
    const { value, ...rest } = batchObjective(plan, gathered, lossInputs, ranks.length);
    const rows =
      plan.memory === null ? {} : { remembered_BD: gathered[plan.losses.pairLevel[0]?.input ?? 'embeddings'] };
    const counted = straightThrough(value, (x) => tf.div(x, ranks.length));
    return { value: counted, ...rest, ...rows } as Objective;
  });
}

/** Returns a term whose value is 0 and whose gradients are those that an earlier pass cached. */
function cachedBatchLoss(plan: TrainingPlan, outputs: Outputs, parameters: Tensors, inputs: Tensors): Term {
  const local_BD = outputs[batchLossInputs(plan)[0] as LossInput];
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

/** Wraps a term of the loss that has no statistics. */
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
