import * as tf from '@tensorflow/tfjs-core';
import { numberProblems, positiveProblems, throwIfAny } from './option-checks.ts';
import type { MemoryLoss } from './contract.ts';
import { contrastiveLoss } from './contrastive-loss.ts';
import { hinge } from './hinge.ts';
import { pairLoss } from './pair-loss.ts';
import { upperTriangle } from './pairs.ts';
import { pairLossOfParts } from './parts.ts';
import { meanOverAnchors } from './result.ts';
import { unitRows } from './unit-vectors.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

// Shapes: B = batch size, L = learners, E = embedding dimension of one learner, D = that of all learners.

export interface AbeLossOptions {
  /** The number of learners, whose equally long embeddings are concatenated. Default: 8. */
  readonly learners?: number;
  /** The squared distance beyond which a negative pair has no loss. Default: 1. */
  readonly margin?: number;
  /** The squared distance that two learners' embeddings of one sample should keep. Default: 1. */
  readonly divergenceMargin?: number;
  /** The weight of the divergence loss. Default: 1. */
  readonly divergenceWeight?: number;
}

/**
 * Creates the loss of the attention-based ensemble (Kim et al., ECCV 2018, sections 3.4 and 4). Each learner (a branch
 * of the network) has a contrastive loss, and a divergence loss keeps the learners apart. For one anchor x, with
 * distances d between unit vectors, the loss adds these terms:
 *
 *     for each learner:       ½ (mean d(x, positive)² + mean relu(margin − d(x, negative)²))
 *     for each two learners:  divergenceWeight · relu(divergenceMargin − d(one's x, the other's x)²)
 *
 * The paper samples equally many positive and negative pairs. This version uses all pairs and gives each type half of
 * the weight. The statistics are means over the learners. `memory` is an optional cross-batch memory.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = abeLoss({ learners: 2 })(tf.randomNormal([4, 16]), labels);
 */
export function abeLoss(options: AbeLossOptions = {}): MemoryLoss {
  const { learners = 8, margin = 1, divergenceMargin = 1, divergenceWeight = 1 } = options;
  warnOfUnknownOptions('abeLoss', options, { learners, margin, divergenceMargin, divergenceWeight });
  const name = 'abe';
  throwIfAny(name, [
    ...(Number.isInteger(learners) && learners >= 2
      ? []
      : [`learners must be an integer of at least 2, got ${learners}`]),
    ...positiveProblems({ margin, divergenceMargin }),
    ...numberProblems({ divergenceWeight }),
  ]);
  const meanOfLearners = pairLossOfParts(contrastiveLoss({ margin, squared: true }), { of: learners });
  return pairLoss({ name, acceptsMemory: true }, (embeddings_BD, labels_B, memory) => {
    const contrastive = meanOfLearners(embeddings_BD, labels_B, memory);
    const divergence_B = tf.mul(divergence(embeddings_BD, learners, divergenceMargin), contrastive.valid_B);
    const sumOfLearners_B = tf.mul(contrastive.losses_B, learners);
    const losses_B = tf.add<tf.Tensor1D>(sumOfLearners_B, tf.mul(divergence_B, divergenceWeight));
    return { ...contrastive, losses_B, loss: meanOverAnchors(losses_B, contrastive.statistics.validAnchors) };
  });
}

function divergence(embeddings_BD: tf.Tensor2D, learners: number, margin: number): tf.Tensor1D {
  const [numSamples] = embeddings_BD.shape;
  const { unit_BD: units } = unitRows(tf.reshape(embeddings_BD, [numSamples * learners, -1]));
  const unit_BLE = tf.reshape(units, [numSamples, learners, -1]);
  const cosines_BLL = tf.matMul(unit_BLE, unit_BLE, false, true);
  // Unit vectors have d² = 2 (1 − cos).
  const squaredDistances_BLL = tf.mul(tf.sub(1, cosines_BLL), 2);
  const penalties_BLL = hinge(tf.sub(margin, squaredDistances_BLL));
  const eachPairOnce_LL = upperTriangle(learners, learners);
  return tf.sum(tf.mul(penalties_BLL, eachPairOnce_LL), [1, 2]);
}
