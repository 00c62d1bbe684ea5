import { fp32, stopGradient } from '@circlet/ops';
import type { TensorSpec } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import type { Distillation, TrainingPlan } from '../plan/training-plan.ts';
import type { Objective } from './objective.ts';

// These two losses teach a student to imitate a teacher's embeddings. Like every loss, they also report a mean positive
// and a mean negative similarity. Those are only logged, and get no gradient.
// Shapes: B = samples, D = the student's dimension, E = the teacher's.

/** This input of a graph holds the teacher's embeddings. */
export const TEACHER = 'teacher';

/** The softmax over a row of similarities has this temperature. */
const TEMPERATURE = 0.2;

/** Returns the spec of the input {@link TEACHER} if the plan has this loss, and otherwise no input. */
export function teacherInput(
  { teacher, samplesInGraph, recipe }: TrainingPlan,
  loss: Distillation['loss'],
): Record<string, TensorSpec> {
  if (teacher?.loss !== loss) return {};
  // The cosine loss needs only the samples of one forward pass.
  const numSamples = loss === 'cosine' ? samplesInGraph : recipe.batch.global;
  return { [TEACHER]: { shape: [numSamples, teacher.dimension], dtype: 'float32' } };
}

/** Sums 1 − cos(student, teacher) over some samples, and divides by the global batch size. */
export function cosineDistillation(
  student_BD: tf.Tensor2D,
  teacher_BD: tf.Tensor2D,
  weight: number,
  globalBatch: number,
): Objective {
  return fp32(() => {
    const [student, teacher] = [normalize(student_BD), normalize(teacher_BD)];
    const [size] = student.shape;
    const positiveSum = tf.sum(tf.mul(student, teacher));
    // The logged negatives are the pairs i ≠ j. The sum of sᵢ · tⱼ over all pairs equals (Σ sᵢ) · (Σ tⱼ).
    const allPairsSum = tf.sum(tf.mul(tf.sum(student, 0), tf.sum(teacher, 0)));
    const negativeSum = tf.sub(allPairsSum, positiveSum);
    const meanPositive = tf.div(positiveSum, globalBatch);
    const meanNegative = tf.div(negativeSum, Math.max(1, size - 1) * globalBatch);
    const loss = tf.mul<tf.Scalar>(tf.sub(size, positiveSum), weight / globalBatch);
    return withStatistics(loss, meanPositive, meanNegative, size);
  });
}

/**
 * Each image of the global batch ranks the others by a softmax over their cosines. The loss is the mean KL divergence
 * from the teacher's distribution to the student's, times the squared temperature (Hinton et al., 2015).
 *
 * @param numRanks - The statistics are divided by this, so that their all-reduce gives those of the batch.
 */
export function similarityDistillation(
  student_BD: tf.Tensor2D,
  teacher_BE: tf.Tensor2D,
  weight: number,
  numRanks: number,
): Objective {
  return fp32(() => {
    const [size] = student_BD.shape;
    const indices = tf.range(0, size, 1, 'int32');
    const isOther_BB = tf.cast(tf.notEqual(tf.expandDims(indices, 0), tf.expandDims(indices, 1)), 'float32');
    const [student_BB, teacher_BB] = [cosines(student_BD), cosines(teacher_BE)];
    // The logits are at most 1 / TEMPERATURE, so their exponentials cannot overflow.
    const logSoftmax = (cosines_BB: tf.Tensor): tf.Tensor => {
      const logits_BB = tf.div(cosines_BB, TEMPERATURE);
      return tf.sub(logits_BB, tf.log(tf.sum(tf.mul(tf.exp(logits_BB), isOther_BB), 1, true)));
    };
    const logTargets_BB = logSoftmax(teacher_BB);
    const targets_BB = tf.mul(tf.exp(logTargets_BB), isOther_BB);
    const divergence = tf.sum(tf.mul(targets_BB, tf.sub(logTargets_BB, logSoftmax(student_BB))));
    // The logged means weigh the student's cosines by the teacher's distribution (positive) or uniformly (negative).
    const uniform_BB = tf.div(isOther_BB, size - 1);
    const meanPositive = tf.div(tf.sum(tf.mul(targets_BB, student_BB)), size * numRanks);
    const meanNegative = tf.div(tf.sum(tf.mul(uniform_BB, student_BB)), size * numRanks);
    const loss = tf.mul<tf.Scalar>(divergence, (weight * TEMPERATURE ** 2) / size);
    return withStatistics(loss, meanPositive, meanNegative, size / numRanks);
  });
}

/** Adds the four logged statistics. Distillation has no margin, and no similarities to plot (`sample_2RK`). */
function withStatistics(loss: tf.Scalar, meanPositive: tf.Tensor, meanNegative: tf.Tensor, count: number): Objective {
  const fractionPastMargin = tf.scalar(0);
  const statistics = tf.stack([meanPositive, meanNegative, fractionPastMargin, tf.scalar(count)]);
  return { value: loss, statistics: stopGradient(statistics) as tf.Tensor1D, sample_2RK: null };
}

function cosines(x_BD: tf.Tensor2D): tf.Tensor2D {
  const unit_BD = normalize(x_BD);
  return tf.matMul(unit_BD, unit_BD, false, true);
}

/** Scales each row to length 1. A row of zeros stays as it is. */
function normalize(x_BD: tf.Tensor2D): tf.Tensor2D {
  return tf.mul(x_BD, tf.rsqrt(tf.add(tf.sum(tf.square(x_BD), 1, true), 1e-12)));
}
