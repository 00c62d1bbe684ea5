import { enumProblems, numberProblems, positiveProblems, throwIfAny } from './option-checks.ts';
import type { MemoryLoss } from './contract.ts';
import { linearExponents } from './exponents.ts';
import { miningProblems, miningWithDefaults, type PairMining } from './mining.ts';
import { PAIR_REDUCTIONS, pairLevel, type PairReduction } from './circle-loss.ts';
import { warnOfSwappedMargin } from './swapped-margin.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

export interface UnifiedOptions {
  /** The scale γ. Default: 80. */
  readonly gamma?: number;
  /** The margin m by which a positive pair's cosine s_p should exceed a negative pair's s_n. Default: 0.35. */
  readonly margin?: number;
  /** How the pairs are reduced to one loss. Default: `anchor-mean`, the mean of each anchor's loss. */
  readonly reduction?: PairReduction;
  /** The miner that selects pairs from the batch. Default: all pairs. */
  readonly mining?: PairMining;
}

/**
 * Creates the unified pair-level loss (Sun et al., CVPR 2020, Eq. 1): L = log(1 + Σ_i Σ_j exp(γ (s_n^j − s_p^i + m))).
 *
 * Its class-level form is {@link amSoftmaxLoss} (Eq. 2). As γ grows, L/γ tends to batch-hard triplet loss on cosines (Eq. 3).
 *
 * @throws LossOptionsError
 * @example
 * const { loss } = unifiedLoss({ gamma: 80, margin: 0.35 })(embeddings, labels);
 */
export function unifiedLoss(options: UnifiedOptions = {}): MemoryLoss {
  const { gamma = 80, margin = 0.35, reduction = 'anchor-mean' } = options;
  const mining = miningWithDefaults('unifiedLoss', options.mining);
  warnOfUnknownOptions('unifiedLoss', options, { gamma, margin, reduction, mining });
  throwIfAny('unified', [
    ...positiveProblems({ gamma }),
    ...numberProblems({ margin }),
    ...enumProblems('reduction', reduction, PAIR_REDUCTIONS),
    ...miningProblems(mining),
  ]);
  warnOfSwappedMargin('unified', gamma, margin);
  return pairLevel('unified', linearExponents(gamma, margin), reduction, mining);
}
