import * as tf from '@tensorflow/tfjs-core';
import { classLogits } from './class-logits.ts';
import type { ClassHead, ClassLevelLoss, ClassShard, ShardableLoss } from './contract.ts';
import { LossOptionsError } from './errors.ts';
import { labelTensor } from './inputs.ts';
import { nonzeroRows } from './unit-vectors.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

/**
 * Combines a class-level loss with the logits that it needs.
 *
 * @returns A function of embeddings [B, D], class weights [C, D] and class indices [B].
 * @example
 * const { loss } = classHead(arcFaceLoss())(embeddings, weights, labels);
 */
export function classHead(loss: ClassLevelLoss): ClassHead {
  const logits = classLogits[loss.logits];
  return (embeddings_BD: tf.Tensor2D, weights_CD: tf.Tensor2D, labels) =>
    tf.tidy(() => {
      const logits_BC = logits(embeddings_BD, weights_CD);
      const labels_B = labelTensor(loss.name, labels);
      return loss(logits_BC, labels_B, loss.logits === 'cosine' ? nonzeroRows(embeddings_BD) : undefined);
    });
}

/**
 * Creates a model-parallel class head. Every rank has all samples, and the weights of its own classes only.
 *
 * Every rank gets the loss and statistics of the whole head. The weights' gradient covers the rank's own rows. The embeddings'
 * gradient is this rank's part, which you must sum over ranks.
 *
 * @param shard - This rank's first class, the total number of classes, an all-gather, and optionally an all-reduce.
 * @throws LossOptionsError
 * @example
 * // With one rank, the all-gather is the identity.
 * const head = shardedClassHead(arcFaceLoss(), { firstClass: 0, numClasses: 2, gather: (row) => row });
 * const { loss } = head(embeddings, weights, labels);
 */
export function shardedClassHead(loss: ShardableLoss, shard: ClassShard): ClassHead {
  const { firstClass, numClasses, gather, allReduce } = shard;
  warnOfUnknownOptions('shardedClassHead', shard, { firstClass, numClasses, gather, allReduce });
  if (!Number.isInteger(firstClass) || !Number.isInteger(numClasses) || firstClass < 0 || firstClass >= numClasses) {
    throw new LossOptionsError(loss.name, [
      `firstClass must be an integer from 0 to below numClasses, got ${firstClass} of ${numClasses}`,
    ]);
  }
  return classHead(loss.shard(shard));
}

/**
 * Returns the contiguous classes that a rank holds in a sharded head. The first C mod W of W ranks hold one more.
 *
 * @example
 * classRange(10, 1, 3); // => { firstClass: 4, numRows: 3 }
 */
export function classRange(
  numClasses: number,
  rank: number,
  worldSize: number,
): { firstClass: number; numRows: number } {
  const [each, rest] = [Math.floor(numClasses / worldSize), numClasses % worldSize];
  return { firstClass: each * rank + Math.min(rank, rest), numRows: each + (rank < rest ? 1 : 0) };
}
