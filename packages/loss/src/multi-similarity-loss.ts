import * as tf from '@tensorflow/tfjs-core';
import { numberProblems, positiveProblems, throwIfAny } from './option-checks.ts';
import type { MemoryLoss } from './contract.ts';
import { detached } from './custom-gradient.ts';
import { batchCosines } from './distances.ts';
import { logSumExp, softplus } from './log-sum-exp.ts';
import { normalizeMemory } from './memory.ts';
import { minePairs } from './mining.ts';
import { pairLoss } from './pair-loss.ts';
import { pairMasks, pairTallies } from './pairs.ts';
import { lossResult } from './result.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

// Shapes: B = anchors, R = their partners (the batch, then any cross-batch memory), D = embedding dimension.

export interface MultiSimilarityOptions {
  /** α: scale of the positives. Default 2. */
  readonly alpha?: number;
  /** β: scale of the negatives. Default 50. */
  readonly beta?: number;
  /** The similarity offset λ. Default: 0.5, as in the authors' code. Their paper says 1. */
  readonly base?: number;
  /** The margin ε of the miner, or null to use all pairs. Default: 0.1. */
  readonly epsilon?: number | null;
}

/**
 * Creates multi-similarity loss (Wang et al., CVPR 2019, Eq. 15) with its miner (Eq. 11 and 12):
 *
 *     L = 1/α log(1 + Σ_p exp(−α(s_p − λ))) + 1/β log(1 + Σ_n exp(β(s_n − λ)))
 *
 * The result's statistic `pastBoundary` is the fraction of negatives whose cosine is below λ.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = multiSimilarityLoss({ alpha: 2, beta: 50, base: 0.5 })(embeddings, labels);
 */
export function multiSimilarityLoss(options: MultiSimilarityOptions = {}): MemoryLoss {
  const { alpha = 2, beta = 50, base = 0.5, epsilon = 0.1 } = options;
  warnOfUnknownOptions('multiSimilarityLoss', options, { alpha, beta, base, epsilon });
  const name = 'multi-similarity';
  throwIfAny(name, [...positiveProblems({ alpha, beta }), ...numberProblems({ base, epsilon: epsilon ?? 0 })]);
  const mining = epsilon === null ? undefined : ({ kind: name, epsilon } as const);
  return pairLoss({ name, acceptsMemory: true }, (embeddings_BD, labels_B, memory) => {
    const normalizedMemory = normalizeMemory(name, memory, embeddings_BD);
    const { cosines_BR, nonzero_B } = batchCosines(embeddings_BD, normalizedMemory);
    const masks = pairMasks(labels_B, nonzero_B, normalizedMemory);
    const { positive_BR, negative_BR } = minePairs(masks, cosines_BR, mining);
    const cosinesMinusBase_BR = tf.sub<tf.Tensor2D>(cosines_BR, base);
    // This is one of the two terms of L. `logSumExp` takes the mask of the pairs to leave out, which is 1 − mask.
    const lossTerm = (scale: number, mask_BR: tf.Tensor2D): tf.Tensor1D =>
      tf.div(softplus(logSumExp(tf.mul(cosinesMinusBase_BR, scale), tf.sub(1, mask_BR))), Math.abs(scale));
    const losses_B = tf.add<tf.Tensor1D>(lossTerm(-alpha, positive_BR), lossTerm(beta, negative_BR));
    const separated_BR = tf.less<tf.Tensor2D>(detached(cosines_BR), base);
    const tallies = pairTallies(masks, cosines_BR, separated_BR, nonzero_B);
    return lossResult(tf.mul(losses_B, masks.valid_B), masks.valid_B, tallies);
  });
}
