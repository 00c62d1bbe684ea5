import * as tf from '@tensorflow/tfjs-core';
import { numberProblems, positiveProblems, throwIfAny } from './option-checks.ts';
import type { LossResult, PairLevelLoss } from './contract.ts';
import { detached } from './custom-gradient.ts';
import { batchCosines } from './distances.ts';
import { softplus } from './log-sum-exp.ts';
import { pairLoss } from './pair-loss.ts';
import { type PairMasks, pairMasks, pairTallies, withAnyPair } from './pairs.ts';
import { splitBySizes, meanOfParts } from './parts.ts';
import { lossResult } from './result.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

// Shapes: B = batch size, R = compared samples (here B), D = embedding dimension, E = that of one learner. A learner is
// one slice of the embedding, and the learners form a boosted ensemble.

export interface BierLossOptions {
  /** The learners' relative embedding sizes, as integers. Default: [3, 5, 8], which splits 512 into 96, 160 and 256. */
  readonly learners?: readonly number[];
  /** The scale β₁. Default: 2. */
  readonly scale?: number;
  /** The cosine similarity β₂ that separates positive from negative pairs. Default: 0.5. */
  readonly threshold?: number;
  /** The cost C of negative pairs. Default: 25. */
  readonly negativeCost?: number;
  /** The shrinkage ν: how strongly one learner's result reweights the pairs for the next. Default: 0.06. */
  readonly shrinkage?: number;
}

/**
 * Creates the boosted loss of BIER (Opitz et al., TPAMI 2018), with the defaults of the authors' code. Each learner
 * gives every ordered pair a score z from its cosine s. A score above 0 means that the learner got the pair right:
 *
 *     z = β₁ (s − β₂) for the n_p positives, −C β₁ (s − β₂) for the n_n negatives
 *     L = mean over learners of Σ_p w log(1 + e^−z) / (n_p + B) + Σ_n w log(1 + e^−z) / n_n
 *
 * The weight w is 1 for the first learner, whose loss is thus binomial deviance (Yi et al., ICPR 2014). The others give
 * more weight to the pairs that earlier learners got wrong. The statistics are means over the learners.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = bierLoss({ learners: [3, 5, 8] })(tf.randomNormal([4, 32]), labels);
 */
export function bierLoss(options: BierLossOptions = {}): PairLevelLoss {
  const { learners = [3, 5, 8], scale = 2, threshold = 0.5, negativeCost = 25, shrinkage = 0.06 } = options;
  warnOfUnknownOptions('bierLoss', options, { learners, scale, threshold, negativeCost, shrinkage });
  const name = 'bier';
  const areValid = learners.length > 0 && learners.every((size) => Number.isInteger(size) && size > 0);
  throwIfAny(name, [
    ...(areValid ? [] : [`learners must be positive integers, got [${learners.join(', ')}]`]),
    ...positiveProblems({ scale, negativeCost, shrinkage }),
    ...numberProblems({ threshold }),
  ]);
  return pairLoss({ name, acceptsMemory: false }, (embeddings_BD, labels_B) => {
    const results: LossResult[] = [];
    // Each pair's ensemble score is ½ + ν Σ z over the learners so far. It has no gradient.
    let ensembleScores: tf.Tensor = tf.scalar(0.5);
    for (const [index, learner_BE] of splitBySizes('embeddings', embeddings_BD, learners).entries()) {
      const { cosines_BR, nonzero_B } = batchCosines(learner_BE);
      const masks = withAnyPair(pairMasks(labels_B, nonzero_B));
      const logits_BR = tf.mul(tf.sub(cosines_BR, threshold), scale);
      const signedCosts_BR = tf.sub(masks.positive_BR, tf.mul(masks.negative_BR, negativeCost));
      const scores_BR = tf.mul(logits_BR, signedCosts_BR);
      const weights = index === 0 ? 1 : boostingWeights(ensembleScores, masks);
      ensembleScores = tf.add(ensembleScores, tf.mul(detached(scores_BR), shrinkage));

      const normalizers_BR = pairNormalizers(masks, nonzero_B);
      const pairLosses_BR = tf.mul(softplus(tf.neg(scores_BR)), tf.mul(normalizers_BR, weights));
      // `lossResult` divides by the number of valid anchors. The terms are normalized already, so this cancels that.
      const losses_B = tf.mul<tf.Tensor1D>(tf.sum(pairLosses_BR, 1), tf.sum(masks.valid_B));
      const isBelowThreshold_BR = tf.less<tf.Tensor2D>(detached(cosines_BR), threshold);
      const statistics = pairTallies(masks, cosines_BR, isBelowThreshold_BR, nonzero_B);
      results.push(lossResult(losses_B, masks.valid_B, statistics));
    }
    return meanOfParts(results);
  });
}

/** Returns w = σ(−ensemble score) for a positive pair, and twice that for a negative one. */
function boostingWeights(ensembleScores_BR: tf.Tensor, { negative_BR }: PairMasks): tf.Tensor {
  return tf.mul(tf.sigmoid(tf.neg(ensembleScores_BR)), tf.add(negative_BR, 1));
}

/** Returns 1 / (n_p + B) for a positive pair, and 1 / n_n for a negative one. B omits all-zero embeddings. */
function pairNormalizers({ positive_BR, negative_BR }: PairMasks, nonzero_B: tf.Tensor1D): tf.Tensor {
  const positiveDivisor = tf.add(tf.sum(positive_BR), tf.sum(nonzero_B));
  const ofPositives_BR = tf.div(positive_BR, tf.maximum(positiveDivisor, 1));
  const ofNegatives_BR = tf.div(negative_BR, tf.maximum(tf.sum(negative_BR), 1));
  return tf.add(ofPositives_BR, ofNegatives_BR);
}
