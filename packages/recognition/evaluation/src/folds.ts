/** Assigns pairs to contiguous folds like scikit-learn's `KFold`: the first `count % numFolds` folds get one more. */
export function foldOf(count: number, numFolds: number): Int32Array {
  const folds = new Int32Array(count);
  let start = 0;
  for (let fold = 0; fold < numFolds; fold += 1) {
    const size = Math.floor(count / numFolds) + (fold < count % numFolds ? 1 : 0);
    folds.fill(fold, start, start + size);
    start += size;
  }
  return folds;
}

/** The number of pairs in each fold that each threshold k · step accepts, because their distance is below it. */
export interface FoldCounts {
  /** Shape [numFolds][numThresholds]: the accepted same-class pairs, and in `different` the different-class ones. */
  readonly same: readonly Int32Array[];
  readonly different: readonly Int32Array[];
  /** Shape [numFolds]: the number of all same-class pairs, and in `numDifferent` that of different-class ones. */
  readonly numSame: Int32Array;
  readonly numDifferent: Int32Array;
}

/** Counts the pairs that each distance threshold accepts in each fold, to cross-validate verification accuracy. */
export function countByFold(
  distances: ArrayLike<number>,
  same: ArrayLike<number | boolean>,
  options: { readonly numFolds: number; readonly step: number; readonly numThresholds: number },
): FoldCounts {
  const { numFolds, step, numThresholds } = options;
  const table = (): Int32Array[] => Array.from({ length: numFolds }, () => new Int32Array(numThresholds));
  const counts = {
    same: table(),
    different: table(),
    numSame: new Int32Array(numFolds),
    numDifferent: new Int32Array(numFolds),
  };
  // Each pair is counted at the first threshold that accepts it. A cumulative sum then adds it to the higher ones.
  const folds = foldOf(distances.length, numFolds);
  for (let pair = 0; pair < distances.length; pair += 1) {
    const fold = folds[pair] as number;
    const total = same[pair] ? counts.numSame : counts.numDifferent;
    total[fold] = (total[fold] as number) + 1;
    const distance = distances[pair] as number;
    let first = Math.max(0, Math.floor(distance / step) - 1); // the division may round either way
    while (first < numThresholds && !(distance < first * step)) first += 1;
    const row = (same[pair] ? counts.same : counts.different)[fold] as Int32Array;
    if (first < numThresholds) row[first] = (row[first] as number) + 1;
  }
  for (const row of [...counts.same, ...counts.different]) {
    for (let k = 1; k < numThresholds; k += 1) row[k] = (row[k] as number) + (row[k - 1] as number);
  }
  return counts;
}

/** Sums column `k` of a table over all folds except `fold`. */
export function sumOfOthers(rows: readonly Int32Array[], fold: number, k: number): number {
  return rows.reduce((sum, row, index) => (index === fold ? sum : sum + (row[k] as number)), 0);
}
