import * as tf from '@tensorflow/tfjs-core';
import { numberProblems, positiveProblems, throwIfAny } from './option-checks.ts';
import type { PairLevelLoss } from './contract.ts';
import { detached } from './custom-gradient.ts';
import { batchCosines } from './distances.ts';
import { softplus } from './log-sum-exp.ts';
import { pairLoss } from './pair-loss.ts';
import { pairMasks, pairTallies, withAnyPair } from './pairs.ts';
import { splitBySizes, meanOfParts } from './parts.ts';
import { lossResult } from './result.ts';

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
 * Creates the boosted loss of BIER (Opitz et al., TPAMI 2018), with the defaults of the authors' code. Each learner minimizes the
 * binomial deviance of its own cosines s, and gives more weight to the pairs that earlier learners got wrong:
 *
 *     z = β₁ (s − β₂) for positives, −C β₁ (s − β₂) for negatives
 *     L = mean over learners of Σ_p w log(1 + e^−z) / (n_p + B) + Σ_n w log(1 + e^−z) / n_n
 *
 * The sums run over the ordered pairs of B samples. w is 1 for the first learner. For the others it is the constant σ(−½ − ν Σ z)
 * over the earlier learners, doubled for negatives. With one learner this is binomial deviance (Yi et al., ICPR 2014). The
 * statistics are means over the learners.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = bierLoss({ learners: [3, 5, 8] })(tf.randomNormal([4, 32]), labels);
 */
export function bierLoss(options: BierLossOptions = {}): PairLevelLoss {
  const { learners = [3, 5, 8], scale = 2, threshold = 0.5, negativeCost = 25, shrinkage = 0.06 } = options;
  const name = 'bier';
  const areValid = learners.length > 0 && learners.every((size) => Number.isInteger(size) && size > 0);
  throwIfAny(name, [
    ...(areValid ? [] : [`learners must be positive integers, got [${learners.join(', ')}]`]),
    ...positiveProblems({ scale, negativeCost, shrinkage }),
    ...numberProblems({ threshold }),
  ]);
  return pairLoss(name, (embeddings_BD, labels_B) => {
    let earlierScores: tf.Tensor = tf.scalar(0.5);
    const results = splitBySizes('embeddings', embeddings_BD, learners).map((learner_BE, learner) => {
      const { cosines_BR: cosines_BB, nonzero_B } = batchCosines(learner_BE);
      const masks = withAnyPair(pairMasks(labels_B, nonzero_B));
      const { positive_BR: positive_BB, negative_BR: negative_BB, valid_B } = masks;
      const z_BB = tf.mul(
        tf.mul(tf.sub(cosines_BB, threshold), scale),
        tf.sub(positive_BB, tf.mul(negative_BB, negativeCost)),
      );
      const weights = learner === 0 ? 1 : tf.mul(tf.sigmoid(tf.neg(earlierScores)), tf.add(negative_BB, 1));
      earlierScores = tf.add(earlierScores, tf.mul(detached(z_BB), shrinkage));
      const normalizers_BB = tf.add(
        tf.div(positive_BB, tf.maximum(tf.add(tf.sum(positive_BB), tf.sum(nonzero_B)), 1)),
        tf.div(negative_BB, tf.maximum(tf.sum(negative_BB), 1)),
      );
      const pairs_BB = tf.mul(softplus(tf.neg(z_BB)), tf.mul(normalizers_BB, weights));
      // `lossResult` divides by the number of valid anchors. The terms are normalized already, so this cancels that.
      const losses_B = tf.mul<tf.Tensor1D>(tf.sum(pairs_BB, 1), tf.sum(valid_B));
      const separated_BB = tf.less<tf.Tensor2D>(detached(cosines_BB), threshold);
      return lossResult(losses_B, valid_B, pairTallies(masks, cosines_BB, separated_BB, nonzero_B));
    });
    return meanOfParts(results);
  });
}
