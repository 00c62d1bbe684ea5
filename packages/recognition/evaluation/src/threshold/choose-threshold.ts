import { MIN_FALSE_ACCEPTS, type OperatingPoint, type Threshold } from '@circlet/common/threshold';

export interface ScoredPair {
  readonly similarity: number;
  readonly isSame: boolean;
  /** A bit mask of the cross-validation folds that the pair's two images belong to: 0b101 for folds 0 and 2. */
  readonly folds: number;
}

/** No cosine reaches this. */
const ABOVE_ANY_COSINE = 1.001;

/** Besides the equal-error threshold, a stricter one is chosen for each of these rates if there are enough pairs. */
const TARGET_FALSE_ACCEPT_RATES = [1e-2, 1e-3, 1e-4];

/**
 * Chooses the cosine similarities from which two images count as the same: the equal-error threshold and stricter ones.
 * Their error rates are cross-validated: each pair is judged by the threshold that the same rule chooses on the pairs
 * that share no fold with it. If that leaves some pair without a threshold, the final thresholds judge all pairs.
 *
 * @returns Null unless there are both same-class and different-class pairs.
 */
export function chooseThreshold(scored: readonly ScoredPair[]): Omit<Threshold, 'method' | 'warnings'> | null {
  const pairs = sortPairs(scored);
  const samePairs = pairs.isSame.reduce((sum, isSame) => sum + isSame, 0);
  const differentPairs = scored.length - samePairs;
  const targets = TARGET_FALSE_ACCEPT_RATES.filter((rate) => rate * differentPairs >= MIN_FALSE_ACCEPTS);
  const excludeNoFolds = 0;
  const thresholds = fitThresholds(pairs, excludeNoFolds, targets);
  if (thresholds === null) return null;
  const thresholdsByExcludedFolds = new Map(
    [...new Set(pairs.folds)].map((mask) => [mask, fitThresholds(pairs, mask, targets)]),
  );
  const crossValidated = ![...thresholdsByExcludedFolds.values()].includes(null);
  const [balanced, ...stricter] = thresholds.map((value, thresholdIndex): OperatingPoint => {
    let [falseAccepts, falseRejects] = [0, 0];
    for (const { similarity, isSame, folds } of scored) {
      const fitted = crossValidated ? (thresholdsByExcludedFolds.get(folds) as number[]) : thresholds;
      const isAccepted = similarity >= (fitted[thresholdIndex] as number);
      if (isAccepted && !isSame) falseAccepts++;
      if (!isAccepted && isSame) falseRejects++;
    }
    return { value, falseAcceptRate: falseAccepts / differentPairs, falseRejectRate: falseRejects / samePairs };
  }) as [OperatingPoint, ...OperatingPoint[]];
  return {
    ...balanced,
    samePairs,
    differentPairs,
    crossValidated,
    stricter: stricter
      .map((point, at) => ({ targetFalseAcceptRate: targets[at] as number, ...point }))
      .filter(({ value }) => value > balanced.value),
  };
}

/** The pairs as columns, by descending similarity. */
interface SortedPairs {
  readonly similarities: Float64Array;
  readonly isSame: Uint8Array;
  readonly folds: Int32Array;
}

function sortPairs(scored: readonly ScoredPair[]): SortedPairs {
  const sorted = scored.toSorted((a, b) => b.similarity - a.similarity);
  return {
    similarities: new Float64Array(sorted.map(({ similarity }) => similarity)),
    isSame: new Uint8Array(sorted.map(({ isSame }) => Number(isSame))),
    folds: new Int32Array(sorted.map(({ folds }) => folds)),
  };
}

/**
 * Returns the threshold at which the larger error rate is smallest, followed by the lowest threshold that meets each target.
 * Pairs in the folds of `excluded` are ignored. Returns null if no same or no different pair is left.
 */
function fitThresholds(
  { similarities, isSame, folds }: SortedPairs,
  excluded: number,
  targets: readonly number[],
): number[] | null {
  let [numSame, numDifferent] = [0, 0];
  for (let at = 0; at < folds.length; at++) {
    if (((folds[at] as number) & excluded) !== 0) continue;
    if (isSame[at] === 1) numSame++;
    else numDifferent++;
  }
  if (numSame === 0 || numDifferent === 0) return null;
  // The sweep lowers the threshold pair by pair. Each candidate is the gap between the last accepted and the first
  // rejected similarity. `gaps[0]` is the best equal-error candidate so far, and `gaps[1 + t]` is that for target t.
  const gaps: (readonly [rejected: number, accepted: number])[] = [];
  let [trueAccepts, falseAccepts, lastAccepted] = [0, 0, ABOVE_ANY_COSINE];
  let [minError, minTieBreaker] = [Infinity, Infinity];
  for (let at = 0; at < folds.length; at++) {
    if (((folds[at] as number) & excluded) !== 0) continue;
    const similarity = similarities[at] as number;
    // No threshold fits between tied similarities.
    if (similarity < lastAccepted) {
      const falseAcceptRate = falseAccepts / numDifferent;
      const falseRejectRate = 1 - trueAccepts / numSame;
      const error = Math.max(falseAcceptRate, falseRejectRate);
      const tieBreaker = falseAcceptRate + falseRejectRate;
      if (error < minError || (error === minError && tieBreaker < minTieBreaker)) {
        minError = error;
        minTieBreaker = tieBreaker;
        gaps[0] = [similarity, lastAccepted];
      }
      for (let target = 0; target < targets.length; target++) {
        if (falseAcceptRate <= (targets[target] as number)) gaps[target + 1] = [similarity, lastAccepted];
      }
      // From here on false accepts only grow, so no lower threshold is better or meets even the loosest target.
      if (falseAcceptRate > Math.max(minError, targets[0] ?? 0)) break;
    }
    lastAccepted = similarity;
    if (isSame[at] === 1) trueAccepts++;
    else falseAccepts++;
  }
  return gaps.map(([rejected, accepted]) => shortNumberBetween(rejected, accepted));
}

/** Returns a number near the middle with few decimals, so that the printed threshold is the exact one. */
function shortNumberBetween(low: number, high: number): number {
  const middle = (low + high) / 2;
  for (let decimals = 3; decimals <= 15; decimals++) {
    const rounded = Number(middle.toFixed(decimals));
    if (Math.abs(rounded - middle) <= (high - low) / 4) return rounded;
  }
  return high;
}
