import * as tf from '@tensorflow/tfjs-core';
import type { MemoryLoss, ShardableLoss } from './contract.ts';
import { detached, withGradient } from './custom-gradient.ts';
import { batchCosines } from './distances.ts';
import type { Exponents } from './exponents.ts';
import { logSumExp, maskOffset, softplus } from './log-sum-exp.ts';
import { marginSoftmax } from './margin-softmax.ts';
import { normalizeMemory } from './memory.ts';
import { minePairs, miningProblems, miningWithDefaults, type PairMining } from './mining.ts';
import { enumProblems, numberProblems, positiveProblems, throwIfAny } from './option-checks.ts';
import { pairLoss } from './pair-loss.ts';
import { pairMasks, pairTallies, upperTriangle } from './pairs.ts';
import { lossResult } from './result.ts';
import type { SoftmaxOptions } from './softmax-losses.ts';
import { warnOfSwappedMargin } from './swapped-margin.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

// Shapes: B = batch size, D = embedding dimension, R = B plus the size of the cross-batch memory, if there is one. s_p
// is the cosine similarity of a same-class (positive) pair, and s_n that of a different-class (negative) pair.

/** The paper's short form (Eq. 8), which sets `CircleFive` to O_p = 1 + m, O_n = −m, Δ_p = 1 − m and Δ_n = m. */
export interface CircleMargin {
  /** The scale γ, above 0. */
  readonly gamma: number;
  /** The relaxation m. The decision boundary is a circle of radius m√2 around s_n = 0, s_p = 1. The paper sweeps −0.2 to 0.3. */
  readonly margin: number;
}

/** The general form (Eq. 6 and 7), with all five parameters. */
export interface CircleFive {
  /** The scale γ, above 0. */
  readonly gamma: number;
  /** The similarity O_p at which a positive is no longer pulled. */
  readonly optimumPositive: number;
  /** The similarity O_n at which a negative is no longer pushed. */
  readonly optimumNegative: number;
  /** The margin Δ_p of the positives. */
  readonly deltaPositive: number;
  /** The margin Δ_n of the negatives. */
  readonly deltaNegative: number;
}

export type CircleParameters = CircleMargin | CircleFive;

/** The paper's γ and m (arXiv 2002.10857v2, §4): `face` and `reid` at class level, and `retrieval` at pair level. */
export const circlePresets: Readonly<Record<'face' | 'reid' | 'retrieval', CircleMargin>> = {
  face: { gamma: 256, margin: 0.25 },
  reid: { gamma: 128, margin: 0.25 },
  retrieval: { gamma: 80, margin: 0.4 },
};

/**
 * How the pairs of a batch are reduced to one loss.
 *
 * - `anchor-mean` computes one loss per anchor, as in the paper, and averages over the anchors that have a positive and
 * a negative.
 * - `pooled` computes one loss over all ordered pairs, so each pair counts twice.
 * - `pooled-triangle` computes one loss over all unordered pairs.
 *
 * The pooled losses of two batches cannot be combined into the loss of both.
 */
export type PairReduction = 'anchor-mean' | 'pooled' | 'pooled-triangle';

export const PAIR_REDUCTIONS: readonly PairReduction[] = ['anchor-mean', 'pooled', 'pooled-triangle'];

/** The options of class-level Circle loss. An optimum or a margin Δ that you leave out follows from m, by Eq. 8. */
export type ClassCircleOptions = Partial<CircleMargin & CircleFive> & {
  /**
   * Detaches the weights α_p and α_n from the gradient (Eq. 9 and 10). Default: true. Keras and TensorFlow Similarity do not
   * detach them, which draws negatives towards s_n = 0 instead of −m.
   */
  readonly detach?: boolean;
};

export type CircleOptions = ClassCircleOptions & {
  /** How the pairs are reduced to one loss. Default: `anchor-mean`. */
  readonly reduction?: PairReduction;
  /** The miner that selects pairs from the batch. Default: all pairs. */
  readonly mining?: PairMining;
};

/**
 * Creates pair-level Circle loss (Sun et al., CVPR 2020, Eq. 6), over the cosine similarities within a batch:
 *
 *     L = log(1 + Σ_j exp(γ α_n^j (s_n^j − Δ_n)) · Σ_i exp(−γ α_p^i (s_p^i − Δ_p)))
 *
 * @param options - `gamma` is the scale γ and `margin` the relaxation m. Default: γ 80, m 0.4.
 * @returns A function of embeddings [B, D] and integer labels [B].
 * @throws LossOptionsError
 * @example
 * const { loss, statistics } = circleLoss({ gamma: 80, margin: 0.4 })(embeddings, labels);
 */
export function circleLoss(options: CircleOptions = {}): MemoryLoss {
  const { reduction = 'anchor-mean', detach = true } = options;
  const mining = miningWithDefaults('circleLoss', options.mining);
  const parameters = allParameters('circle', options, circlePresets.retrieval);
  warnOfUnknownOptions('circleLoss', options, { ...parameters, detach, reduction, mining });
  throwIfAny('circle', [...enumProblems('reduction', reduction, PAIR_REDUCTIONS), ...miningProblems(mining)]);
  return pairLevel('circle', circleExponents(parameters, detach), reduction, mining);
}

/**
 * Creates class-level Circle loss. s_p is the cosine to the weights of the sample's class, and the s_n are the cosines to all
 * other classes.
 *
 * @param options - `gamma` is the scale γ and `margin` the relaxation m. Default: γ 256, m 0.25.
 * @returns A function of cosine logits [B, C] and class indices [B]. {@link classHead} computes the logits for it,
 * and {@link cosineHead} does so in a layers model.
 * @throws LossOptionsError
 * @example
 * const { loss } = classHead(classCircleLoss({ gamma: 256, margin: 0.25 }))(embeddings, weights, labels);
 */
export function classCircleLoss(options: ClassCircleOptions & SoftmaxOptions = {}): ShardableLoss {
  const name = 'class-circle';
  const { detach = true, labelSmoothing = 0 } = options;
  const parameters = allParameters(name, options, circlePresets.face);
  warnOfUnknownOptions('classCircleLoss', options, { ...parameters, detach, labelSmoothing });
  return marginSoftmax({ name, logits: 'cosine', exponents: circleExponents(parameters, detach), labelSmoothing });
}

/** Eq. 5 and 6: the logits are −γ α_p (s_p − Δ_p) with α_p = [O_p − s_p]₊, and γ α_n (s_n − Δ_n) with α_n = [s_n − O_n]₊. */
function circleExponents(parameters: CircleFive, detach: boolean): Exponents {
  const { gamma, optimumPositive, optimumNegative, deltaPositive, deltaNegative } = parameters;
  return {
    positive: (s) => circleLogits(s, -gamma, optimumPositive, deltaPositive, detach),
    negative: (s) => circleLogits(s, gamma, optimumNegative, deltaNegative, detach),
  };
}

/** Computes the logits in exp(·). `signedGamma` is −γ for positives and γ for negatives. `detach` holds α constant. */
function circleLogits<S extends tf.Tensor>(
  s: S,
  signedGamma: number,
  optimum: number,
  delta: number,
  detach: boolean,
): S {
  const isPositivePair = signedGamma < 0;
  return withGradient<S>([s], () => {
    // relu(±γ · (s − O)) is γα for both kinds of pair, and the logit is γα · violation.
    const gammaAlpha = tf.relu(tf.sub(tf.mul(s, signedGamma), signedGamma * optimum));
    const violation = isPositivePair ? tf.sub(delta, s) : tf.sub(s, delta);
    return {
      value: tf.mul<S>(gammaAlpha, violation),
      saved: detach ? [gammaAlpha] : [gammaAlpha, violation],
      gradient: (dy, [savedGammaAlpha, savedViolation]) => {
        const throughViolation = tf.mul(dy, isPositivePair ? tf.neg(savedGammaAlpha!) : savedGammaAlpha!);
        if (detach) return [throughViolation];
        const throughAlpha = tf.mul(tf.mul(tf.step(savedGammaAlpha!), savedViolation!), signedGamma);
        return [tf.add(throughViolation, tf.mul(dy, throughAlpha))];
      },
    };
  });
}

/** Computes L = softplus(logsumexp(positive(s_p)) + logsumexp(negative(s_n))). The unified loss shares this with Circle loss. */
export function pairLevel(
  name: string,
  exponents: Exponents,
  reduction: PairReduction,
  mining: Required<PairMining> | undefined,
): MemoryLoss {
  const isPooled = reduction !== 'anchor-mean';
  return pairLoss({ name, acceptsMemory: true, isPooled }, (embeddings_BD, labels_B, memory) => {
    const normalizedMemory = normalizeMemory(name, memory, embeddings_BD);
    const { cosines_BR, nonzero_B } = batchCosines(embeddings_BD, normalizedMemory);
    const masks = pairMasks(labels_B, nonzero_B, normalizedMemory);
    const mined = minePairs(masks, cosines_BR, mining);
    const positiveLogits_BR = exponents.positive(cosines_BR);
    const negativeLogits_BR = exponents.negative(cosines_BR);

    const triangle_BR = reduction === 'pooled-triangle' ? upperTriangle(...cosines_BR.shape) : undefined;
    const excludedBy = (mask_BR: tf.Tensor2D): tf.Tensor2D =>
      tf.sub(1, triangle_BR === undefined ? mask_BR : tf.mul(mask_BR, triangle_BR));
    const positiveLogSum_B = logSumExp(positiveLogits_BR, excludedBy(mined.positive_BR));
    const negativeLogSum_B = logSumExp(negativeLogits_BR, excludedBy(mined.negative_BR));
    const losses_B =
      reduction === 'anchor-mean'
        ? softplus(tf.add(positiveLogSum_B, negativeLogSum_B))
        : // Every valid anchor gets the pooled loss, so that their mean equals it.
          softplus(tf.add(overAnchors(positiveLogSum_B), overAnchors(negativeLogSum_B)));

    // The rest is a statistic. A negative is separated if its logit plus that of the anchor's hardest positive is below
    // 0. Subtracting the huge offset keeps all but the positives out of the maximum.
    const hardest_B1 = tf.max(
      tf.sub(detached(positiveLogits_BR), tf.mul(tf.sub(1, masks.positive_BR), maskOffset())),
      1,
      true,
    );
    const separated_BR = tf.less<tf.Tensor2D>(detached(negativeLogits_BR), tf.neg(hardest_B1));
    return lossResult(
      tf.mul(losses_B, masks.valid_B),
      masks.valid_B,
      pairTallies(masks, cosines_BR, separated_BR, nonzero_B),
    );
  });
}

/** Combines the anchors' logsumexps [B] into that of the whole batch [1]. */
function overAnchors(sums_B: tf.Tensor1D): tf.Tensor1D {
  return logSumExp(tf.expandDims(sums_B, 0) as tf.Tensor2D);
}

/** Fills in γ and m from `defaults`, and the four others from m (Eq. 8). @throws LossOptionsError */
function allParameters(loss: string, given: ClassCircleOptions, defaults: CircleMargin): CircleMargin & CircleFive {
  const { gamma = defaults.gamma, margin = defaults.margin } = given;
  throwIfAny(loss, [...positiveProblems({ gamma }), ...numberProblems({ margin })]);
  const { optimumPositive = 1 + margin, optimumNegative = -margin } = given;
  const { deltaPositive = 1 - margin, deltaNegative = margin } = given;
  const four = { optimumPositive, optimumNegative, deltaPositive, deltaNegative };
  const isMarginUnused =
    given.margin !== undefined && Object.keys(four).every((key) => given[key as keyof typeof four] !== undefined);
  throwIfAny(loss, [
    ...numberProblems(four),
    ...(isMarginUnused ? ['margin and the five-parameter form exclude each other, give one of them'] : []),
  ]);
  warnOfSwappedMargin(loss, gamma, margin);
  return { gamma, margin, ...four };
}
