import * as tf from '@tensorflow/tfjs-core';
import { sampleOfClasses } from './class-sample.ts';
import { numberProblems, positiveProblems, throwIfAny } from './option-checks.ts';
import type { ClassShard, LossResult, ShardableLoss } from './contract.ts';
import { noGrad, detached } from './custom-gradient.ts';
import { linearExponents } from './exponents.ts';
import { logSumExp, softplus } from './log-sum-exp.ts';
import { marginSoftmax, oneHotTargets } from './margin-softmax.ts';
import { lossResult } from './result.ts';
import { shardableLoss, sumOverRanks } from './shardable-loss.ts';
import { warnOfSwappedMargin } from './swapped-margin.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

// Shapes: B = batch size, C = classes in these logits. A sharded head splits the classes over ranks, as in Partial FC,
// and `shard` then describes this rank's classes.

export interface ProxyNcaOptions {
  /** Factor on the squared distances. Default 1, as in the paper. */
  readonly scale?: number;
}

/**
 * Creates Proxy-NCA loss (Movshovitz-Attias et al., ICCV 2017, Eq. 4) on unit vectors, where d² = 2 − 2 cos θ:
 *
 *     L = −log(exp(−d²(x, p_y)) / Σ_{z≠y} exp(−d²(x, p_z)))
 *
 * The sum excludes the sample's own proxy, so the loss can be negative.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = classHead(proxyNcaLoss({ scale: 1 }))(embeddings, weights, labels);
 */
export function proxyNcaLoss(options: ProxyNcaOptions = {}): ShardableLoss {
  const { scale = 1 } = options;
  warnOfUnknownOptions('proxyNcaLoss', options, { scale });
  const name = 'proxy-nca';
  throwIfAny(name, positiveProblems({ scale }));
  // −d² = 2 cos θ − 2, and the constant cancels, so the logits are the cosines times 2 · scale, with a margin of 0.
  return marginSoftmax({ name, logits: 'cosine', exponents: linearExponents(2 * scale, 0), includesTarget: false });
}

export interface ProxyAnchorOptions {
  /** α: scale of the cosines. Default 32. */
  readonly alpha?: number;
  /** δ: margin. Default 0.1. */
  readonly margin?: number;
}

/**
 * Creates Proxy Anchor loss (Kim et al., CVPR 2020, Eq. 4), which compares each proxy with all samples of the batch:
 *
 *     L = 1/|P⁺| Σ_{p∈P⁺} log(1 + Σ_{x∈X⁺} exp(−α(s(x, p) − δ))) + 1/|P| Σ_p log(1 + Σ_{x∈X⁻} exp(α(s(x, p) + δ)))
 *
 * P⁺ are the proxies (class weights) whose class is in the batch. The loss does not decompose over samples or
 * micro-batches, so each valid entry of the per-sample `losses_B` holds the loss of the whole batch. The statistic
 * `pastBoundary` is the fraction of negatives below −δ.
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = classHead(proxyAnchorLoss({ alpha: 32, margin: 0.1 }))(embeddings, weights, labels);
 */
export function proxyAnchorLoss(options: ProxyAnchorOptions = {}): ShardableLoss {
  const { alpha = 32, margin = 0.1 } = options;
  warnOfUnknownOptions('proxyAnchorLoss', options, { alpha, margin });
  const name = 'proxy-anchor';
  throwIfAny(name, [...positiveProblems({ alpha }), ...numberProblems({ margin })]);
  warnOfSwappedMargin(name, alpha, margin, 'alpha');
  return shardableLoss({ name, logits: 'cosine', weightsPerClass: 1, isPooled: true }, (...inputs) =>
    proxyAnchor({ alpha, margin }, ...inputs),
  );
}

/** `nonzero_B` is 0 for zero embeddings, which are ignored. The result's `sample` is an excerpt for plots. */
function proxyAnchor(
  { alpha, margin }: Required<ProxyAnchorOptions>,
  logits_BC: tf.Tensor2D,
  labels_B: tf.Tensor1D,
  nonzero_B: tf.Tensor1D,
  shard?: ClassShard,
): LossResult {
  const numClasses = shard?.numClasses ?? logits_BC.shape[1];
  const inRange = tf.logicalAnd(tf.greaterEqual(labels_B, 0), tf.less(labels_B, numClasses)) as tf.Tensor1D;
  // A used sample enters the sums. It is valid, and so gets a loss, only if there is another class to be its negative.
  const used_B = tf.mul<tf.Tensor1D>(nonzero_B, tf.cast(inRange, 'float32'));
  const valid_B = tf.mul<tf.Tensor1D>(used_B, numClasses > 1 ? 1 : 0);
  const used_B1 = tf.expandDims(used_B, 1);
  const oneHot_BC = oneHotTargets(labels_B, shard?.firstClass ?? 0, logits_BC.shape[1]);
  const positive_BC = tf.mul<tf.Tensor2D>(oneHot_BC, used_B1);
  const negative_BC = tf.mul<tf.Tensor2D>(tf.sub(1, oneHot_BC), used_B1);

  // This is each proxy's log(1 + Σ exp) over the samples in the mask. `logSumExp` takes the mask of those to leave out.
  const overSamples = (exponents_BC: tf.Tensor2D, mask_BC: tf.Tensor2D): tf.Tensor1D =>
    softplus(logSumExp(tf.transpose(exponents_BC), tf.transpose(tf.sub<tf.Tensor2D>(1, mask_BC))));
  const positive_C = overSamples(tf.mul(tf.sub(logits_BC, margin), -alpha), positive_BC);
  const negative_C = overSamples(tf.mul(tf.add(logits_BC, margin), alpha), negative_BC);

  const detached_BC = detached(logits_BC);
  // This must have no gradient at all: a sharded head sends it through the same all-reduce as the terms of the loss.
  const separated_BC = noGrad([logits_BC], () => tf.cast(tf.less(logits_BC, -margin), 'float32'));
  const localSums = {
    positiveLoss: tf.sum(positive_C),
    numPositiveProxies: tf.sum(tf.minimum(tf.sum(positive_BC, 0), 1)),
    negativeLoss: tf.sum(negative_C),
    positiveCosines: tf.sum(tf.mul(detached_BC, positive_BC)),
    negativeCosines: tf.sum(tf.mul(detached_BC, negative_BC)),
    numSeparated: tf.sum(tf.mul(separated_BC, negative_BC)),
  };
  const sums = overRanks(localSums, shard);
  const positiveMean = tf.div(sums.positiveLoss, tf.maximum(sums.numPositiveProxies, 1));
  const loss = tf.add(positiveMean, tf.div(sums.negativeLoss, numClasses));
  const numPairs = tf.mul<tf.Scalar>(tf.sum(valid_B), numClasses - 1);
  return lossResult(tf.mul(valid_B, loss), valid_B, {
    positive: { sum: sums.positiveCosines, count: tf.sum(used_B) },
    negative: { sum: sums.negativeCosines, count: numPairs },
    pastBoundary: { sum: sums.numSeparated, count: numPairs },
    zeroVectors: tf.sub(labels_B.shape[0], tf.sum(nonzero_B)),
    sample: sampleOfClasses(
      detached_BC,
      /* target logits */ tf.sum<tf.Tensor1D>(tf.mul(detached_BC, oneHot_BC), 1),
      oneHot_BC,
      used_B,
      // This masks the target logits, which only the rank that holds a sample's class knows.
      tf.mul<tf.Tensor1D>(used_B, tf.sum(oneHot_BC, 1)),
    ),
  });
}

/** Sums each scalar over all ranks, in one all-reduce. */
function overRanks<Name extends string>(local: Record<Name, tf.Tensor>, shard?: ClassShard): Record<Name, tf.Scalar> {
  const values = Object.values<tf.Tensor>(local);
  const sums = shard === undefined ? values : tf.unstack(sumOverRanks(tf.stack(values) as tf.Tensor1D, shard));
  return Object.fromEntries(Object.keys(local).map((name, index) => [name, sums[index]])) as Record<Name, tf.Scalar>;
}
