import { allGather, fp32 } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { HEAD } from '../plan/model.ts';
import { batchLossInputs, type TrainingPlan } from '../plan/training-plan.ts';
import type { TrainingForward } from '../step/forward.ts';
import { batchObjective } from './batch-loss.ts';
import { memoryIn } from './cross-batch-memory.ts';
import type { LossInput } from './losses.ts';
import { classObjective, NUM_STATISTICS, type Objective, sumOfObjectives } from './objective.ts';

// Shapes: B = samples, D = embedding dimension, C = classes, R = this rank's rows of the class weights (the head).
// `sample_2RK` is an excerpt of the similarities for plots, and `remembered_BD` goes into the cross-batch memory.

type Tensors = Readonly<Record<string, tf.Tensor>>;
type Outputs = Readonly<Record<LossInput, tf.Tensor2D>>;

/**
 * Computes the loss of one execution of the gradient graph, which covers one or more micro-batches. It is scaled so
 * that the values and gradients of all executions on all ranks add up to those of the global batch.
 *
 * @param inputs The graph's inputs: `labels`, and `allLabels` or `embeddingGradients` if a loss needs the global batch.
 */
export function lossOfRun(
  plan: TrainingPlan,
  { outputs, penalties }: TrainingForward,
  parameters: Tensors,
  inputs: Tensors,
): Objective {
  const { losses, recipe, head } = plan;
  const terms: Objective[] = [];
  // `gathering` says how a loss sees the global batch: by an all-gather in this graph, or by gradient caching.
  if (plan.gathering === 'direct') terms.push(directBatchLoss(plan, outputs, parameters, inputs));
  if (plan.gathering === 'cached') terms.push(cachedBatchLoss(plan, outputs, inputs));
  if (losses.classLevel.length > 0 && head?.sharded === false) {
    const labels_B = inputs['labels'] as tf.Tensor1D;
    const head_CD = parameters[HEAD] as tf.Tensor2D;
    terms.push(classObjective(losses.classLevel, outputs, head_CD, labels_B, recipe.batch.global));
  }
  // A penalty is the network's auxiliary loss for one micro-batch, so it is weighted by that share of the global batch.
  const batchFraction = plan.runSize / plan.batchesInRun / recipe.batch.global;
  for (const penalty of penalties) terms.push(fp32(() => withoutStatistics(tf.mul(penalty, batchFraction))));
  // The statistics come from the losses over the global batch, if there are any.
  return sumOfObjectives(terms);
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
    const compared = {
      labels_B: inputs['allLabels'] as tf.Tensor1D,
      head_RD: head?.sharded === true ? (parameters[HEAD] as tf.Tensor2D) : null,
      memory: memoryIn(plan, parameters),
    };
    const { value, ...rest } = batchObjective(plan, gathered, compared, ranks.length);
    const rows =
      plan.memory === null ? {} : { remembered_BD: gathered[plan.losses.pairLevel[0]?.input ?? 'embeddings'] };
    const counted = straightThrough(value, (x) => tf.div(x, ranks.length));
    return { value: counted, ...rest, ...rows } as Objective;
  });
}

/** Returns a term whose value is 0 and whose gradient is the embeddings' gradient that an earlier pass cached. */
function cachedBatchLoss(plan: TrainingPlan, outputs: Outputs, inputs: Tensors): Objective {
  const local_BD = outputs[batchLossInputs(plan)[0] as LossInput];
  return fp32(() => {
    const surrogate: tf.Scalar = tf.sum(tf.mul(local_BD, inputs['embeddingGradients'] as tf.Tensor));
    return withoutStatistics(straightThrough(surrogate, (x) => tf.zerosLike(x)));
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
