import * as tf from '@tensorflow/tfjs-core';
import { throwIfAny } from './option-checks.ts';
import type { ClassHead, LossResult, MemoryLoss, PairLevelLoss } from './contract.ts';
import { LossInputError, LossOptionsError } from './errors.ts';
import { checkMatrix, labelTensor } from './inputs.ts';
import { pairLoss, propertiesOf } from './pair-loss.ts';
import { meanOverAnchors } from './result.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

// Shapes: B = samples, C = classes, D = embedding dimension, M = rows of the cross-batch memory, N = any rows.

/** The layout of an embedding that concatenates several parts, such as the body stripes of a re-ID network. */
export interface EmbeddingParts {
  /** The number of equally long parts, as in "the first 3 of 8". */
  readonly of: number;
  /** Uses only this many leading parts. Default: all. */
  readonly first?: number;
}

/**
 * Applies a class head to each part of the embedding, against the same columns of the class weights. The loss and the statistics
 * are means over the parts.
 *
 * @throws LossOptionsError
 * @example
 * const head = classHeadOfParts(classHead(softmaxLoss()), { of: 6 });
 * const { loss } = head(tf.randomNormal([4, 24]), tf.randomNormal([2, 24]), labels);
 */
export function classHeadOfParts(head: ClassHead, parts: EmbeddingParts): ClassHead {
  checkParts('classHeadOfParts', parts);
  return (embeddings_BD: tf.Tensor2D, weights_CD: tf.Tensor2D, labels) =>
    tf.tidy(() => {
      const labels_B = labelTensor('parts', labels);
      checkMatrix('parts', 'embeddings', embeddings_BD);
      checkMatrix('parts', 'weights', weights_CD);
      const weights = splitEqually('weights', weights_CD, parts);
      const embeddings = splitEqually('embeddings', embeddings_BD, parts);
      return meanOfParts(embeddings.map((part, index) => head(part, weights[index] as tf.Tensor2D, labels_B)));
    });
}

/**
 * Applies a loss on pairs to each part of the embeddings and of the cross-batch memory, and averages the results.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = pairLossOfParts(tripletLoss(), { of: 8, first: 3 })(tf.randomNormal([4, 32]), labels);
 */
export function pairLossOfParts(loss: PairLevelLoss, parts: EmbeddingParts): MemoryLoss {
  checkParts('pairLossOfParts', parts);
  if ('withoutMemory' in loss) {
    throw new LossOptionsError('parts', [
      'all parts would share one memory; put the memory outside, as in crossBatchMemory(pairLossOfParts(loss, parts), options)',
    ]);
  }
  return pairLoss(propertiesOf(loss), (embeddings_BD, labels_B, memory) => {
    const memoryParts = memory === undefined ? [] : splitEqually('memory', memory.embeddings_MD, parts);
    const results = splitEqually('embeddings', embeddings_BD, parts).map((part, index) => {
      const embeddings_MD = memoryParts[index];
      if (memory === undefined || embeddings_MD === undefined) return loss(part, labels_B);
      return (loss as MemoryLoss)(part, labels_B, { embeddings_MD, labels_M: memory.labels_M });
    });
    return meanOfParts(results);
  });
}

function checkParts(caller: string, parts: EmbeddingParts): void {
  const { of: numParts, first = numParts } = parts;
  warnOfUnknownOptions(caller, parts, { of: numParts, first });
  const areCounts = Number.isInteger(numParts) && Number.isInteger(first) && first >= 1 && first <= numParts;
  throwIfAny(
    'parts',
    areCounts ? [] : [`expected 1 to \`of\` parts, as integers, got the first ${first} of ${numParts}`],
  );
}

/** Splits the columns into equal parts. @throws LossInputError */
export function splitEqually(
  nameInErrors: string,
  x_ND: tf.Tensor2D,
  { of: numParts, first = numParts }: EmbeddingParts,
): tf.Tensor2D[] {
  return splitBySizes(nameInErrors, x_ND, new Array<number>(numParts).fill(1)).slice(0, first);
}

/** Splits the columns into parts with these relative integer sizes. @throws LossInputError */
export function splitBySizes(nameInErrors: string, x_ND: tf.Tensor2D, sizes: readonly number[]): tf.Tensor2D[] {
  const [numRows, dimension] = x_ND.shape;
  const sumOf = (some: readonly number[]): number => some.reduce((sum, size) => sum + size, 0);
  const columnsPerUnit = dimension / sumOf(sizes);
  if (!Number.isInteger(columnsPerUnit)) {
    throw new LossInputError(
      'parts',
      nameInErrors,
      `must have a multiple of ${sumOf(sizes)} dimensions, got ${dimension}`,
    );
  }
  return sizes.map((size, part) =>
    tf.slice2d(x_ND, [0, columnsPerUnit * sumOf(sizes.slice(0, part))], [numRows, columnsPerUnit * size]),
  );
}

/**
 * Averages the parts' results. An anchor is valid (counts towards the loss) if it is valid in any part. `pastBoundary`
 * is the fraction of negatives that satisfy the margin, and `zeroVectors` counts all-zero embeddings. `sample_2RK`, an
 * excerpt of R × K similarities and their pair types for plots, is the first part's.
 */
export function meanOfParts(results: readonly LossResult[]): LossResult {
  const mean = <T extends tf.Tensor>(pick: (result: LossResult) => T): T =>
    tf.div<T>(tf.addN(results.map(pick)), results.length);
  const losses_B = mean((result) => result.losses_B);
  const valid_B = results.map((result) => result.valid_B).reduce((one, other) => tf.maximum(one, other));
  const validAnchors = tf.sum<tf.Scalar>(valid_B);
  return {
    loss: meanOverAnchors(losses_B, validAnchors),
    losses_B,
    valid_B,
    statistics: {
      meanPositive: mean(({ statistics }) => statistics.meanPositive),
      meanNegative: mean(({ statistics }) => statistics.meanNegative),
      pastBoundary: mean(({ statistics }) => statistics.pastBoundary),
      validAnchors,
      zeroVectors: results
        .map(({ statistics }) => statistics.zeroVectors)
        .reduce((one, other) => tf.maximum(one, other)),
    },
    sample_2RK: (results[0] as LossResult).sample_2RK,
  };
}
