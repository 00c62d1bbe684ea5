import * as tf from '@tensorflow/tfjs-core';
import { callable } from './callable.ts';
import type { ClassLevelLoss, ClassShard, Labels, LossResult, ShardableLoss } from './contract.ts';
import { cosineWarnings } from './cosine-warnings.ts';
import { noGrad, withGradient } from './custom-gradient.ts';
import { checkNonzeroMask, checkedLabels, labelsOnHost } from './inputs.ts';

/**
 * Computes a loss from validated logits [B, C] (batch × classes). `nonzero_B` is 0 for samples whose embedding is all
 * zeros. The caller disposes of the intermediate tensors.
 */
type ClassEvaluation = (
  logits_BC: tf.Tensor2D,
  labels_B: tf.Tensor1D,
  nonzero_B: tf.Tensor1D,
  shard?: ClassShard,
) => LossResult;

/**
 * Turns a formula over class logits into a loss function that checks its inputs. The result's method `shard` returns
 * the same loss for a model-parallel classifier, in which each rank holds only some classes.
 */
export function shardableLoss(
  properties: Pick<ClassLevelLoss, 'name' | 'logits' | 'weightsPerClass' | 'isPooled'>,
  evaluate: ClassEvaluation,
): ShardableLoss {
  const { name, weightsPerClass } = properties;
  const warnOfLogits = properties.logits === 'cosine' ? cosineWarnings(name) : undefined;
  let hasWarned = false;
  const warnOfLabelsOutside = (labels_B: tf.Tensor1D, numClasses: number): void => {
    if (hasWarned) return;
    const outside = Array.from(labelsOnHost(labels_B) ?? []).filter((label) => label < 0 || label >= numClasses);
    if (outside.length === 0) return;
    hasWarned = true;
    console.warn(
      `${name}: ${outside.length} of ${labels_B.size} labels, such as ${outside[0]}, are outside the classes 0 to ${numClasses - 1}, ` +
        'so their samples are left out. Number the classes from 0, and give the weights a row for each. This is reported only once.',
    );
  };
  const onShard = (shard?: ClassShard): ClassLevelLoss =>
    callable(
      (logits_BC: tf.Tensor2D, labels: Labels, nonzero_B?: tf.Tensor1D) =>
        tf.tidy(() => {
          const labels_B = checkedLabels(name, 'logits', logits_BC, labels);
          if (nonzero_B !== undefined) checkNonzeroMask(name, nonzero_B, labels_B);
          const result = evaluate(logits_BC, labels_B, nonzero_B ?? tf.ones([labels_B.size]), shard);
          warnOfLogits?.(logits_BC);
          warnOfLabelsOutside(labels_B, shard?.numClasses ?? logits_BC.shape[1] / weightsPerClass);
          return result;
        }),
      { kind: 'class' as const, ...properties },
    );
  return callable(onShard(), { shard: onShard });
}

/** Sums a vector over all ranks. The gradient passes through unchanged, because every rank computes the same loss. */
export function sumOverRanks(values: tf.Tensor1D, { allReduce, gather }: ClassShard): tf.Tensor1D {
  return withGradient([values], () => ({
    value: allReduce?.(values, 'sum') ?? tf.sum<tf.Tensor1D>(gather(tf.expandDims(values, 0)), 0),
    saved: [],
    gradient: (dy) => [tf.clone(dy)],
  }));
}

/** Returns the elementwise maximum of a vector over all ranks, without a gradient. */
export function maxOverRanks(values: tf.Tensor1D, { allReduce, gather }: ClassShard): tf.Tensor1D {
  return noGrad([values], () => allReduce?.(values, 'max') ?? tf.max<tf.Tensor1D>(gather(tf.expandDims(values, 0)), 0));
}
