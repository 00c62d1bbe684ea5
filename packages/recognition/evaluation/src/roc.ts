import { EvaluationInputError } from './errors.ts';

/** A ROC curve as cumulative counts, strictest threshold first. A threshold accepts pairs with at least that score. */
export interface RocCurve {
  /** The distinct scores, in descending order. */
  readonly thresholds: Float64Array;
  /** The number of same-class pairs that each threshold accepts. The last entry is `numGenuine`. */
  readonly genuineAccepted: Float64Array;
  /** The number of different-class pairs that each threshold accepts. The last entry is `numImpostor`. */
  readonly impostorAccepted: Float64Array;
  readonly numGenuine: number;
  readonly numImpostor: number;
}

/**
 * Computes the exact ROC curve of pair scores, like scikit-learn's `roc_curve`.
 *
 * @param same - Truthy for each genuine pair.
 * @example
 * rocOfScores([0.9, 0.4, 0.2], [true, false, true]).numGenuine; // => 2
 */
export function rocOfScores(scores: ArrayLike<number>, same: ArrayLike<number | boolean>): RocCurve {
  if (scores.length !== same.length) {
    throw new EvaluationInputError(`every score needs its answer: ${scores.length} scores, ${same.length} answers`);
  }
  const byKind = { genuine: new Float64Array(scores.length), impostor: new Float64Array(scores.length) };
  let [numGenuine, numImpostor] = [0, 0];
  for (let index = 0; index < scores.length; index += 1) {
    const score = scores[index] as number;
    if (!Number.isFinite(score)) throw new EvaluationInputError(`score ${index} must be finite, got ${score}`);
    if (same[index]) byKind.genuine[numGenuine++] = score;
    else byKind.impostor[numImpostor++] = score;
  }
  // A typed array's sort without a comparator is about ten times as fast, which matters for IJB-C's 15.7 million pairs.
  const genuineScores = byKind.genuine.subarray(0, numGenuine).sort().reverse();
  const impostorScores = byKind.impostor.subarray(0, numImpostor).sort().reverse();
  const thresholds = new Float64Array(scores.length);
  const genuine = new Float64Array(scores.length);
  const impostor = new Float64Array(scores.length);
  // The two sorted lists are merged, with `g` and `i` as their cursors. Equal scores share one threshold.
  let [g, i, lastIndex] = [0, 0, -1];
  while (g < numGenuine || i < numImpostor) {
    const threshold = Math.max(genuineScores[g] ?? -Infinity, impostorScores[i] ?? -Infinity);
    const [firstGenuine, firstImpostor] = [g, i];
    while (genuineScores[g] === threshold) g += 1;
    while (impostorScores[i] === threshold) i += 1;
    thresholds[++lastIndex] = threshold;
    genuine[lastIndex] = g - firstGenuine;
    impostor[lastIndex] = i - firstImpostor;
  }
  const cut = (values: Float64Array): Float64Array => values.subarray(0, lastIndex + 1);
  return rocOfCounts({ thresholds: cut(thresholds), genuine: cut(genuine), impostor: cut(impostor) });
}

/** A histogram of pair scores: entry k counts the pairs whose score is exactly `thresholds[k]`. */
export interface ScoreCounts {
  /** The distinct scores, in descending order. */
  readonly thresholds: Float64Array;
  readonly genuine: Float64Array;
  readonly impostor: Float64Array;
}

/** Turns a histogram into a ROC curve in place, because a copy of millions of scores would double the memory. */
export function rocOfCounts({ thresholds, genuine, impostor }: ScoreCounts): RocCurve {
  const [numGenuine, numImpostor] = [cumsumInPlace(genuine), cumsumInPlace(impostor)];
  if (numGenuine === 0 || numImpostor === 0) {
    throw new EvaluationInputError(
      `verification needs pairs of the same and of different classes, got ${numGenuine} and ${numImpostor}`,
    );
  }
  return { thresholds, genuineAccepted: genuine, impostorAccepted: impostor, numGenuine, numImpostor };
}

/** Replaces the counts with their cumulative sums, and returns the total. */
function cumsumInPlace(counts: Float64Array): number {
  let sum = 0;
  for (let k = 0; k < counts.length; k += 1) {
    sum += counts[k] as number;
    counts[k] = sum;
  }
  return sum;
}

/**
 * Returns the area under a ROC curve: the probability that a genuine pair scores above an impostor pair, with ties counting half.
 *
 * @example
 * rocAuc(curve); // => 1
 */
export function rocAuc({ genuineAccepted, impostorAccepted, numGenuine, numImpostor }: RocCurve): number {
  let area = 0;
  for (let k = 0; k < genuineAccepted.length; k += 1) {
    const genuineBefore = k === 0 ? 0 : (genuineAccepted[k - 1] as number);
    const impostorBefore = k === 0 ? 0 : (impostorAccepted[k - 1] as number);
    const impostors = (impostorAccepted[k] as number) - impostorBefore;
    // Each trapezoid is the step in the false accept rate times the mean true accept rate at its two ends.
    area += (impostors / numImpostor) * ((genuineBefore + (genuineAccepted[k] as number)) / 2 / numGenuine);
  }
  return area;
}
