import * as tf from '@tensorflow/tfjs-core';
import { enumProblems, numberProblems, positiveProblems } from './option-checks.ts';
import { noGrad } from './custom-gradient.ts';
import { maskedMax, maskedMin } from './distances.ts';
import type { PairMasks } from './pairs.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

// Shapes: B = anchors, R = the samples that each anchor is compared with.

/**
 * The miner that selects the pairs of a pair-level loss.
 *
 * - `hard` keeps each anchor's least similar positive and most similar negative, with ties (Hermans et al., 2017).
 * - `semi-hard` keeps all positives, and the negatives within `margin` below the least similar positive (after Schroff et al.,
 *   CVPR 2015). The default margin is 0.2.
 * - `multi-similarity` keeps negatives above the least similar positive minus ε, and positives below the most similar negative
 *   plus ε (Wang et al., CVPR 2019, Eq. 11 and 12). The default ε is 0.1.
 */
export type PairMining =
  | { readonly kind: 'hard' }
  | { readonly kind: 'semi-hard'; readonly margin?: number }
  | { readonly kind: 'multi-similarity'; readonly epsilon?: number };

/** Fills in a miner's default, and warns of options that it does not have. */
export function miningWithDefaults(caller: string, mining: PairMining | undefined): Required<PairMining> | undefined {
  if (mining === undefined) return undefined;
  const filled =
    mining.kind === 'semi-hard'
      ? { kind: mining.kind, margin: mining.margin ?? 0.2 }
      : mining.kind === 'multi-similarity'
        ? { kind: mining.kind, epsilon: mining.epsilon ?? 0.1 }
        : { kind: mining.kind };
  warnOfUnknownOptions(`${caller}'s mining`, mining, filled);
  return filled;
}

/** Returns a message for each bad option of a miner. */
export function miningProblems(mining: Required<PairMining> | undefined): string[] {
  if (mining === undefined) return [];
  const problems = enumProblems('mining.kind', mining.kind, ['hard', 'semi-hard', 'multi-similarity']);
  if (mining.kind === 'semi-hard') problems.push(...positiveProblems({ margin: mining.margin }));
  if (mining.kind === 'multi-similarity') problems.push(...numberProblems({ epsilon: mining.epsilon }));
  return problems;
}

/** Returns the masks of the selected pairs. An anchor still counts in the loss's mean if none of its pairs is kept. */
export function minePairs(
  { positive_BR, negative_BR }: PairMasks,
  similarities_BR: tf.Tensor2D,
  mining: Required<PairMining> | undefined,
): Pick<PairMasks, 'positive_BR' | 'negative_BR'> {
  if (mining === undefined) return { positive_BR, negative_BR };
  const s = similarities_BR;
  // The conditions are functions so that their ops run inside `noGrad`, which works like `torch.no_grad`.
  const kept = (mask_BR: tf.Tensor2D, chosen: () => tf.Tensor): tf.Tensor2D =>
    noGrad([s, mask_BR], () => tf.mul<tf.Tensor2D>(tf.cast(chosen(), 'float32'), mask_BR));
  const hardestPositive = (): tf.Tensor => tf.expandDims(maskedMin(s, positive_BR), 1);
  const hardestNegative = (): tf.Tensor => tf.expandDims(maskedMax(s, negative_BR), 1);
  switch (mining.kind) {
    case 'hard':
      return {
        positive_BR: kept(positive_BR, () => tf.lessEqual(s, hardestPositive())),
        negative_BR: kept(negative_BR, () => tf.greaterEqual(s, hardestNegative())),
      };
    case 'semi-hard':
      return {
        positive_BR,
        negative_BR: kept(negative_BR, () => {
          const hardest_B1 = hardestPositive();
          return tf.logicalAnd(tf.less(s, hardest_B1), tf.greater(tf.add(s, mining.margin), hardest_B1));
        }),
      };
    case 'multi-similarity':
      return {
        positive_BR: kept(positive_BR, () => tf.less(s, tf.add(hardestNegative(), mining.epsilon))),
        negative_BR: kept(negative_BR, () => tf.greater(s, tf.sub(hardestPositive(), mining.epsilon))),
      };
  }
}
