import * as tf from '@tensorflow/tfjs-core';
import { sampleOfClasses } from './class-sample.ts';
import type { ClassShard, LossResult, ShardableLoss } from './contract.ts';
import { maskedMax } from './distances.ts';
import { noGrad, detached } from './custom-gradient.ts';
import { LossInputError } from './errors.ts';
import type { Exponents } from './exponents.ts';
import { logSumExp, maskOffset, softplus } from './log-sum-exp.ts';
import { throwIfAny } from './option-checks.ts';
import { lossResult } from './result.ts';
import { maxOverRanks, shardableLoss, sumOverRanks } from './shardable-loss.ts';

// This is the cross-entropy behind softmax, CosFace, ArcFace and class-level Circle loss. It needs two numbers for each
// sample: the logit of its target class, and the logsumexp of all other classes (the negatives).
//
// A sharded head splits the classes over ranks, as in Partial FC. Each rank computes both numbers over its own classes.
// Two all-reduces then combine them like a stable softmax: first the maxima, and then the sums.
//
// Shapes: B = batch size, C = classes in these logits, M = C · sub-centers per class.

export interface MarginSoftmaxDefinition {
  readonly name: string;
  readonly logits: 'cosine' | 'inner';
  /** `positive` applies scale and margin to the target's logit and negates it. `negative` applies them to the rest. */
  readonly exponents: Exponents;
  /** Label smoothing, as in CrossEntropyLoss, of the logits with their scale and margin. */
  readonly labelSmoothing?: number;
  /** Whether the softmax's denominator includes the target class. Proxy-NCA leaves it out. Default: true. */
  readonly includesTarget?: boolean;
  /** The number of sub-centers per class, of which the most similar one counts. Default: 1. */
  readonly weightsPerClass?: number;
}

/** Each sample's target logit, and the logsumexp of its negatives. */
interface Terms {
  readonly target_B: tf.Tensor1D;
  readonly logSumExp_B: tf.Tensor1D;
}

/** Each sample's logsumexp of the negatives, sum of all logits, and number of negatives that lie beyond the margin. */
interface Sums {
  readonly logSumExp_B: tf.Tensor1D;
  readonly logitSum_B: tf.Tensor1D;
  readonly numSeparated_B: tf.Tensor1D;
  /** The sum of the negatives with their scale and margin, which only label smoothing needs. */
  readonly negativeSum_B?: tf.Tensor1D | undefined;
}

/** Creates a class-level loss of the softmax family: the cross-entropy of logits that `exponents` has transformed. */
export function marginSoftmax(definition: MarginSoftmaxDefinition): ShardableLoss {
  const { name, logits, weightsPerClass = 1, labelSmoothing = 0 } = definition;
  const fits = labelSmoothing >= 0 && labelSmoothing < 1;
  throwIfAny(name, fits ? [] : [`labelSmoothing must be from 0 to below 1, got ${String(labelSmoothing)}`]);
  return shardableLoss({ name, logits, weightsPerClass }, (logits_BM, labels_B, nonzero_B, shard) =>
    evaluate(definition, maxOverSubCenters(name, logits_BM, weightsPerClass), labels_B, nonzero_B, shard),
  );
}

/**
 * Computes log(1 + Σ_j exp(negative(s_j)) · exp(positive(s_y))) for target class y. This equals the cross-entropy, but
 * keeps the target out of the sum, so that a loss of 1e-14 still has all its digits.
 */
function evaluate(
  definition: MarginSoftmaxDefinition,
  logits_BC: tf.Tensor2D,
  labels_B: tf.Tensor1D,
  nonzero_B: tf.Tensor1D,
  shard?: ClassShard,
): LossResult {
  const { exponents, labelSmoothing = 0, includesTarget = true } = definition;
  const numClasses = shard?.numClasses ?? logits_BC.shape[1];
  const oneHot_BC = oneHotTargets(labels_B, shard?.firstClass ?? 0, logits_BC.shape[1]);

  const isInRange_B = tf.logicalAnd<tf.Tensor1D>(tf.greaterEqual(labels_B, 0), tf.less(labels_B, numClasses));
  const inRange_B = tf.cast(isInRange_B, 'float32');

  const localTarget_B = tf.sum<tf.Tensor1D>(tf.mul(logits_BC, oneHot_BC), 1);
  const negative_BC = exponents.negative(logits_BC);
  // `logSumExp` leaves out the entries that its mask marks, which here are the targets.
  const local: Terms = { target_B: localTarget_B, logSumExp_B: logSumExp(negative_BC, oneHot_BC) };
  const maxima = shard === undefined ? local : allReduceMaxima(local, oneHot_BC, inRange_B, shard);
  const { target_B } = maxima; // Only one rank holds a sample's class, so the maximum is that rank's logit.
  const negatedTargetLogit_B = exponents.positive(target_B);

  // The statistic `pastBoundary` counts the negatives that the target beats by the margin. It shares an all-reduce
  // with the terms of the loss, so it must have no gradient.
  const separated_BC = noGrad([negative_BC, negatedTargetLogit_B], () =>
    tf.cast(tf.less(negative_BC, tf.expandDims(tf.neg(negatedTargetLogit_B), 1)), 'float32'),
  );
  const isNegative_BC = tf.sub(1, oneHot_BC);
  const localSums: Sums = {
    logSumExp_B: local.logSumExp_B,
    logitSum_B: tf.sum<tf.Tensor1D>(logits_BC, 1),
    numSeparated_B: tf.sum<tf.Tensor1D>(tf.mul(separated_BC, isNegative_BC), 1),
    negativeSum_B: labelSmoothing === 0 ? undefined : tf.sum<tf.Tensor1D>(tf.mul(negative_BC, isNegative_BC), 1),
  };
  const { logSumExp_B, logitSum_B, numSeparated_B, negativeSum_B } =
    shard === undefined ? localSums : allReduceSums(localSums, maxima.logSumExp_B, shard);

  // A sample is used if its embedding is nonzero and its label in range. It has a loss only if another class exists.
  const used_B = tf.mul<tf.Tensor1D>(nonzero_B, inRange_B);
  const valid_B = tf.mul<tf.Tensor1D>(used_B, numClasses > 1 ? 1 : 0);

  let losses_B = tf.add<tf.Tensor1D>(logSumExp_B, negatedTargetLogit_B);
  if (includesTarget) losses_B = softplus(losses_B);
  if (negativeSum_B !== undefined) {
    // Smoothing by ε adds ε · (target logit − mean logit) to the cross-entropy.
    const meanLogit_B = tf.div(tf.sub(negativeSum_B, negatedTargetLogit_B), numClasses);
    const aboveMean_B = tf.sub(tf.neg(negatedTargetLogit_B), meanLogit_B);
    losses_B = tf.add<tf.Tensor1D>(losses_B, tf.mul(aboveMean_B, labelSmoothing));
  }

  // The rest are statistics for the dashboard.
  const nonTargetSum_B = tf.mul(tf.sub(detached(logitSum_B), detached(target_B)), used_B);
  const numPairs = tf.mul<tf.Scalar>(tf.sum(valid_B), numClasses - 1);
  return lossResult(tf.mul(losses_B, valid_B), valid_B, {
    positive: { sum: tf.sum(tf.mul(detached(target_B), used_B)), count: tf.sum(used_B) },
    negative: { sum: tf.sum(nonTargetSum_B), count: numPairs },
    pastBoundary: { sum: tf.sum(tf.mul(numSeparated_B, valid_B)), count: numPairs },
    zeroVectors: tf.sub(labels_B.shape[0], tf.sum(nonzero_B)),
    sample: sampleOfClasses(detached(logits_BC), detached(target_B), oneHot_BC, used_B),
  });
}

/** Reduces [B, C · K] to [B, C] by the maximum over each class's K sub-centers. Ties share the gradient. */
function maxOverSubCenters(loss: string, logits_BM: tf.Tensor2D, weightsPerClass: number): tf.Tensor2D {
  if (weightsPerClass === 1) return logits_BM;
  const [numSamples, numColumns] = logits_BM.shape;
  if (numColumns % weightsPerClass !== 0) {
    throw new LossInputError(
      loss,
      'logits',
      `must have ${weightsPerClass} columns for each class, got ${numColumns} in all`,
    );
  }
  const logits_BCK = tf.reshape<tf.Rank.R3>(logits_BM, [numSamples, numColumns / weightsPerClass, weightsPerClass]);
  return maskedMax(logits_BCK, tf.onesLike(logits_BCK)) as tf.Tensor2D;
}

/** Returns one-hot targets. A row is all zeros if another rank holds the sample's class. */
export function oneHotTargets(labels_B: tf.Tensor1D, firstClass: number, numColumns: number): tf.Tensor2D {
  // `tf.oneHot` does not work here: it needs at least two classes, and on wasm it writes integers whatever its dtype.
  const class_C = tf.range(firstClass, firstClass + numColumns, 1, 'int32');
  return tf.cast(tf.equal(tf.expandDims(labels_B, 1), tf.expandDims(class_C, 0)) as tf.Tensor2D, 'float32');
}

/** Returns the maxima over all ranks: the target logit of the rank that holds the class, and the largest logsumexp. */
function allReduceMaxima(local: Terms, oneHot_BC: tf.Tensor2D, inRange_B: tf.Tensor1D, shard: ClassShard): Terms {
  // A rank without the sample's class sends a huge negative number, which stands for −∞.
  const holdsClass_B = tf.sum(oneHot_BC, 1);
  const maskedTarget_B = tf.sub<tf.Tensor1D>(local.target_B, tf.mul(tf.sub(1, holdsClass_B), maskOffset()));
  const maxima = maxOverRanks(tf.concat1d([maskedTarget_B, local.logSumExp_B]), shard);
  const [maxTarget_B, logSumExp_B] = tf.split(maxima, 2) as [tf.Tensor1D, tf.Tensor1D];
  // No rank holds a label that is out of range, so its logit is reset to 0.
  const target_B = tf.mul(maxTarget_B, inRange_B);
  // The all-reduce has no gradient. Adding x − x.detach() restores it on the rank that holds the class.
  return { target_B: tf.add<tf.Tensor1D>(target_B, tf.sub(local.target_B, detached(local.target_B))), logSumExp_B };
}

/** Returns the sums over the classes of all ranks. Subtracting the largest logsumexp keeps `exp` from overflowing. */
function allReduceSums(local: Sums, largest_B: tf.Tensor1D, shard: ClassShard): Sums {
  const localExpSum_B = tf.exp(tf.sub<tf.Tensor1D>(local.logSumExp_B, largest_B));
  const terms = [localExpSum_B, local.logitSum_B, local.numSeparated_B];
  if (local.negativeSum_B !== undefined) terms.push(local.negativeSum_B);
  const sums = tf.split(sumOverRanks(tf.concat1d(terms), shard), terms.length);
  const [expSum_B, logitSum_B, numSeparated_B, negativeSum_B] = sums as [
    tf.Tensor1D,
    tf.Tensor1D,
    tf.Tensor1D,
    tf.Tensor1D?,
  ];
  return { logSumExp_B: tf.add<tf.Tensor1D>(largest_B, tf.log(expSum_B)), logitSum_B, numSeparated_B, negativeSum_B };
}
