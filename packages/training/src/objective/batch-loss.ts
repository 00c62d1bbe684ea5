import { type ClassShard, type EmbeddingMemory, shardedClassHead } from '@circlet/loss';
import { allGather, allReduce, allReduceMax, fp32, withScatteredGradient } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import type { HeadPlan } from '../plan/head-plan.ts';
import type { TrainingPlan } from '../plan/training-plan.ts';
import { similarityDistillation } from './distillation.ts';
import type { LossInput } from './losses.ts';
import { headOfParts, type Objective, pairObjective, shareOfRanks, sumOfObjectives } from './objective.ts';

// Shapes: B = global batch size, D = embedding dimension, R = this rank's class weights that the step uses.

/** The inputs of the losses over the global batch, besides the embeddings. */
export interface BatchLossInputs {
  readonly labels_B: tf.Tensor1D;
  /** This rank's class weights, or null unless they are sharded over the ranks. */
  readonly head_RD: tf.Tensor2D | null;
  /** The cross-batch memory, if the recipe has one. */
  readonly memory: EmbeddingMemory | undefined;
  /** The teacher's embeddings. Only a plan with the loss `similarity` reads them. */
  readonly teacher_BE: tf.Tensor | undefined;
}

/**
 * Computes the losses that need the global batch: pair-level ones, the teacher's similarities, and class-level ones if
 * the head is sharded over the ranks. Every rank gets the same value, and the full gradient of its own embeddings.
 *
 * @param gathered The all-gathered outputs [B, D] that the losses take: embeddings, or the features before the neck.
 * @param numRanks The number of ranks that compute this. Logged statistics are divided by it, as they are summed later.
 */
export function batchObjective(
  plan: TrainingPlan,
  gathered: Readonly<Partial<Record<LossInput, tf.Tensor2D>>>,
  inputs: BatchLossInputs,
  numRanks: number,
): Objective {
  const { losses, teacher } = plan;
  const terms: Objective[] = [];
  const [pairLevel] = losses.pairLevel;
  if (pairLevel !== undefined) {
    const gathered_BD = gathered[pairLevel.input] as tf.Tensor2D;
    terms.push(pairObjective(losses.pairLevel, plan.anchors, gathered_BD, inputs.labels_B, numRanks, inputs.memory));
  }
  if (inputs.head_RD !== null)
    terms.push(shardedClassObjective(plan, gathered, inputs.labels_B, inputs.head_RD, numRanks));
  if (teacher?.loss === 'similarity') {
    const [student_BD, teacher_BE] = [gathered.embeddings, inputs.teacher_BE] as [tf.Tensor2D, tf.Tensor2D];
    terms.push(similarityDistillation(student_BD, teacher_BE, teacher.weight, numRanks));
  }
  return sumOfObjectives(terms);
}

/** Each rank compares all samples with its own classes, and all-reduces only a few numbers per sample. */
function shardedClassObjective(
  { losses, head, rank, ranks, rowCounts: samplesByRank, recipe }: TrainingPlan,
  gathered: Readonly<Partial<Record<LossInput, tf.Tensor2D>>>,
  labels_B: tf.Tensor1D,
  head_RD: tf.Tensor2D,
  numRanks: number,
): Objective {
  const { rowsInStep: headRowsByRank, weightsPerClass } = head as HeadPlan;
  const total = (rows: readonly number[]): number => rows.reduce((sum, count) => sum + count, 0);
  const shard: ClassShard = {
    firstClass: total(headRowsByRank.slice(0, rank)) / weightsPerClass,
    numClasses: total(headRowsByRank) / weightsPerClass,
    // 'head/parts' labels the exchange of the ranks' partial results. It is unrelated to a loss's `parts`.
    gather: (row: tf.Tensor2D): tf.Tensor2D => allGather(row, { name: 'head/parts', counts: ranks.map(() => 1), rank }),
    allReduce: (values, operation) => (operation === 'max' ? allReduceMax : allReduce)(values, { name: 'head/parts' }),
  };
  return fp32(() => {
    // A loss with `parts` is applied separately to equally long pieces of the embedding.
    const results = losses.classLevel.map(({ loss, weight, input, parts }) => {
      // Each rank's classes contribute to the gradient of every embedding, so that gradient is summed over ranks.
      const embeddings_BD = withScatteredGradient(gathered[input] as tf.Tensor2D, {
        name: 'head/embeddings',
        counts: samplesByRank,
        rank,
      });
      const result = headOfParts(shardedClassHead(loss, shard), parts)(embeddings_BD, head_RD, labels_B);
      return { value: tf.mul<tf.Scalar>(tf.sum(result.losses_B), weight / recipe.batch.global), result };
    });
    // This sums the losses, and divides only their statistics by the number of ranks.
    return shareOfRanks(results, numRanks);
  });
}
