import * as tf from '@tensorflow/tfjs-core';
import { positiveProblems, throwIfAny } from './option-checks.ts';
import type { MemoryLoss } from './contract.ts';
import { detached } from './custom-gradient.ts';
import { batchGeometry } from './distances.ts';
import { hinge } from './hinge.ts';
import { normalizeMemory } from './memory.ts';
import { pairLoss } from './pair-loss.ts';
import { pairMasks, pairTallies, withAnyPair } from './pairs.ts';
import { lossResult } from './result.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

// Shapes: B = anchors, R = their partners (the batch, then any cross-batch memory), D = embedding dimension.

export interface ContrastiveOptions {
  /** The distance beyond which a negative pair has no loss. Default: 1. */
  readonly margin?: number;
  /** L2-normalizes the embeddings first. Default: true. */
  readonly normalize?: boolean;
  /** Applies the margin to squared distances, ½ [m − d²]₊, as Caffe's legacy version does. Default: false. */
  readonly squared?: boolean;
}

/**
 * Creates contrastive loss (Hadsell et al., CVPR 2006, Eq. 4): ½ d² for positive pairs and ½ [m − d]₊² for negative pairs, with
 * Euclidean distances. An anchor's loss is the mean over its positives plus the mean over its negatives, so that the many
 * negatives do not outweigh the few positives.
 *
 * An anchor with only positives or only negatives counts too. The result's statistic `pastBoundary` is the fraction of
 * negatives beyond the margin.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = contrastiveLoss({ margin: 0.5 })(embeddings, labels);
 */
export function contrastiveLoss(options: ContrastiveOptions = {}): MemoryLoss {
  const { margin = 1, normalize = true, squared = false } = options;
  warnOfUnknownOptions('contrastiveLoss', options, { margin, normalize, squared });
  const name = 'contrastive';
  throwIfAny(name, positiveProblems({ margin }));
  return pairLoss({ name, acceptsMemory: true }, (embeddings_BD, labels_B, memory) => {
    const stored = normalizeMemory(name, memory, embeddings_BD);
    const { cosines_BR, distances_BR, nonzero_B } = batchGeometry(embeddings_BD, normalize, stored);
    const masks = withAnyPair(pairMasks(labels_B, nonzero_B, stored));
    // These are the losses of a positive pair that is too far apart, and of a negative pair that is too close.
    const apart_BR = tf.square(distances_BR);
    const close_BR = squared ? hinge(tf.sub(margin, apart_BR)) : tf.square(hinge(tf.sub(margin, distances_BR)));
    const positive_B = tf.div(tf.sum(tf.mul(apart_BR, masks.positive_BR), 1), tf.maximum(masks.numPositive_B, 1));
    const negative_B = tf.div(tf.sum(tf.mul(close_BR, masks.negative_BR), 1), tf.maximum(masks.numNegative_B, 1));
    const losses_B = tf.mul<tf.Tensor1D>(tf.add(positive_B, negative_B), 0.5);
    const separated_BR = tf.greater<tf.Tensor2D>(detached(squared ? apart_BR : distances_BR), margin);
    return lossResult(losses_B, masks.valid_B, pairTallies(masks, cosines_BR, separated_BR, nonzero_B));
  });
}
