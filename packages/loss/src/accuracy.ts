import * as tf from '@tensorflow/tfjs-core';
import { callable } from './callable.ts';
import type { AnyTensor, ClassLevelLoss, Labels, PairLevelLoss } from './contract.ts';
import { COPY_TOLERANCE, copyMask, inputsOnTape } from './copies.ts';
import { batchCosines, maskedMax } from './distances.ts';
import { checkedLabels, labelTensor } from './inputs.ts';
import { labelsOfTargets } from './layers-targets.ts';
import { throwIfAny } from './option-checks.ts';
import { pairMasks } from './pairs.ts';
import { readValues } from './read-values.ts';

// Shapes: B = samples, D = embedding dimension.

/**
 * Computes Recall@1: the fraction of samples whose most similar other sample, by cosine, has the same label. A sample's
 * copies, which have its label and its embedding, are not its neighbors. A sample that is alone in its class is a miss.
 *
 * It reads the embeddings, and compares all pairs in plain JavaScript, so its memory does not grow with B².
 *
 * @returns The recall, or NaN if an embedding is not finite.
 * @throws LossInputError, also if a lost GPU cannot be read
 * @example
 * recallAt1(embeddings, labels); // => 1
 */
export function recallAt1(embeddings: AnyTensor, labels: Labels): number {
  const embeddings_BD = embeddings as tf.Tensor2D;
  const classes = tf.tidy(() =>
    readValues('recallAt1', 'labels', checkedLabels('recallAt1', 'embeddings', embeddings_BD, labels)),
  );
  const values = readValues('recallAt1', 'embeddings', embeddings_BD);
  if (!values.every(Number.isFinite)) return NaN;
  const rows = tf.util.toNestedArray(embeddings_BD.shape, values) as number[][];
  const norms = rows.map((row) => Math.sqrt(dot(row, row)));
  const isHit = (row: number[], query: number): boolean => {
    let [nearestPositive, nearestNegative] = [-Infinity, -Infinity];
    for (let index = 0; index < rows.length; index++) {
      if (norms[index] === 0) continue;
      const other = rows[index]!;
      const similarity = dot(row, other) / norms[index]!;
      if (classes[index] !== classes[query]) nearestNegative = Math.max(nearestNegative, similarity);
      else if (!isCopy(row, other)) nearestPositive = Math.max(nearestPositive, similarity);
    }
    return nearestPositive > nearestNegative;
  };
  return rows.filter(isHit).length / rows.length;
}

function isCopy(a: readonly number[], b: readonly number[]): boolean {
  const difference = a.map((value, index) => value - b[index]!);
  return dot(difference, difference) <= COPY_TOLERANCE ** 2 * dot(a, a);
}

function dot(a: readonly number[], b: readonly number[]): number {
  let sum = 0;
  for (let index = 0; index < a.length; index++) sum += a[index]! * b[index]!;
  return sum;
}

/**
 * Creates the accuracy for the `metrics` of `model.compile`, which the history lists as `acc`. tfjs's own `'accuracy'`
 * expects one-hot targets, and is wrong for those of {@link layersLoss}.
 *
 * With a class-level loss, a sample is right if its class has the largest logit. With a pair-level loss, the accuracy is
 * {@link recallAt1} within each batch. Samples with the same label and the same input are copies, even under dropout.
 *
 * @example
 * const model = tf.sequential({ layers: [tf.layers.dense({ inputShape: [2], units: 8 })] });
 * const criterion = circleLoss();
 * model.compile({ optimizer: 'adam', loss: layersLoss(criterion), metrics: [layersAccuracy(criterion)] });
 */
export function layersAccuracy(
  loss: PairLevelLoss | ClassLevelLoss,
): (targets: tf.Tensor, outputs: tf.Tensor) => tf.Tensor1D {
  const kind: unknown = (loss as Partial<typeof loss> | undefined)?.kind;
  const isLoss = kind === 'pair' || kind === 'class';
  throwIfAny('layersAccuracy', isLoss ? [] : ['it needs the loss itself, as in layersAccuracy(circleLoss())']);
  const accuracy = (targets: tf.Tensor, outputs: tf.Tensor): tf.Tensor1D =>
    tf.tidy(() => {
      const labels_B = labelTensor('layersAccuracy', labelsOfTargets('layersAccuracy', targets));
      const isRight_B =
        loss.kind === 'class'
          ? tf.equal(tf.floorDiv(tf.argMax(outputs, 1), tf.scalar(loss.weightsPerClass, 'int32')), labels_B)
          : isNearestPositive(outputs as tf.Tensor2D, labels_B, inputsOnTape(labels_B.size));
      // tfjs reads the result later, and would take a lost device's zeros for a score. WebGPU rejects that
      // later read by itself, and its synchronous read is slow or missing.
      if (tf.getBackend() !== 'webgpu') readValues('layersAccuracy', 'outputs', isRight_B);
      return tf.cast(isRight_B as tf.Tensor1D, 'float32');
    });
  return callable(accuracy, { name: 'acc' });
}

function isNearestPositive(embeddings_BD: tf.Tensor2D, labels_B: tf.Tensor1D, inputs: tf.Tensor[]): tf.Tensor {
  const { cosines_BR, nonzero_B } = batchCosines(embeddings_BD);
  const { positive_BR, negative_BR } = pairMasks(labels_B, nonzero_B);
  const otherPositive_BR = tf.mul(positive_BR, tf.sub(1, copyMask(embeddings_BD, labels_B, inputs)));
  return tf.greater(maskedMax(cosines_BR, otherPositive_BR), maskedMax(cosines_BR, negative_BR));
}
