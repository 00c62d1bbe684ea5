import { unitEmbeddings } from './embeddings.ts';
import { EvaluationInputError } from './errors.ts';
import { countByFold, type FoldCounts, foldOf, sumOfOthers } from './folds.ts';

export interface FoldVerificationOptions {
  /** Squared Euclidean distances of unit vectors, 0 to 4, pair by pair in the order of the list. */
  readonly distances: ArrayLike<number>;
  /** Truthy for each genuine (same-class) pair. The others are called impostor pairs. */
  readonly same: ArrayLike<number | boolean>;
  /** The number of cross-validation folds. Default: 10. */
  readonly numFolds?: number;
  /** The false accept rate at which `validationRate` is measured. Default: 1e-3. */
  readonly far?: number;
  /** Scans cosines in steps of 0.0001 and takes the mean of equally good thresholds, as SphereFace's LFW code does. */
  readonly sphereface?: boolean;
}

export interface FoldVerificationScores {
  readonly protocol: 'fold-verification';
  /** Mean over folds of the accuracy at the threshold chosen on the others. */
  readonly accuracy: number;
  /** Population standard deviation over folds. */
  readonly accuracyDeviation: number;
  /** The standard error of `accuracy`, as LFW defines it: the sample standard deviation over folds, divided by √folds. */
  readonly accuracyStandardError: number;
  readonly foldAccuracies: readonly number[];
  /** Distance thresholds, one per fold. */
  readonly foldThresholds: readonly number[];
  /** The fraction of genuine pairs accepted at the threshold that gives `far` on the other folds. */
  readonly validationRate: number;
  readonly validationRateDeviation: number;
  /** The fraction of the fold's own impostor pairs accepted at that threshold. */
  readonly falseAcceptRate: number;
  readonly conventions: Readonly<Record<string, string>>;
}

/** facenet and InsightFace scan these thresholds on LFW: to 3.99 for accuracy, and to 3.999 for the validation rate. */
const ACCURACY_GRID = { step: 0.01, numThresholds: 400 };
const VALIDATION_GRID = { step: 0.001, numThresholds: 4000 };
/** A step of 0.0001 in cosine is one of 0.0002 in squared distance. */
const SPHEREFACE_GRID = { step: 0.0002, numThresholds: 20_000 };

/**
 * Computes LFW-style verification accuracy by cross-validation, like facenet's lfw.py and InsightFace's verification.py. A pair
 * is accepted if its distance is strictly below the threshold. The lowest of equally good thresholds is used.
 *
 * @throws EvaluationInputError unless every fold has both genuine and impostor pairs
 * @example
 * const { accuracy } = evaluateFoldVerification({ distances: [0.2, 2, 0.1, 3], same: [1, 0, 1, 0], numFolds: 2 });
 */
export function evaluateFoldVerification(options: FoldVerificationOptions): FoldVerificationScores {
  const { distances, same, numFolds = 10, far = 1e-3, sphereface = false } = options;
  assertValidFolds(options, numFolds, far);
  const grid = sphereface ? SPHEREFACE_GRID : ACCURACY_GRID;
  // `counts.same[fold][k]` and `counts.different[fold][k]` count the pairs that the threshold k · step accepts.
  const counts = countByFold(distances, same, { numFolds, ...grid });
  const folds = Array.from({ length: numFolds }, (_, fold) => fold);
  folds.forEach((fold) => {
    if (counts.numSame[fold] === 0 || counts.numDifferent[fold] === 0) {
      throw new EvaluationInputError(
        `fold ${fold} of ${numFolds} has ${counts.numSame[fold]} same and ${counts.numDifferent[fold]} different pairs, it needs both; ` +
          'order the list so that every fold mixes them, as pairs.txt does, or use fewer folds',
      );
    }
  });

  const foldOfPair = foldOf(distances.length, numFolds);
  const foldThresholds = folds.map((fold) => {
    const best = bestThresholds(counts, fold, grid.numThresholds);
    return (sphereface ? mean(best) : (best[0] as number)) * grid.step;
  });
  const foldAccuracies = foldThresholds.map(
    (threshold, fold) => scoreFold(options, foldOfPair, fold, threshold).accuracy,
  );
  const fineCounts = countByFold(distances, same, { numFolds, ...VALIDATION_GRID });
  const validation = folds.map((fold) => scoreFold(options, foldOfPair, fold, thresholdAtFar(fineCounts, fold, far)));
  const rates = validation.map(({ validationRate }) => validationRate);
  return {
    protocol: 'fold-verification',
    accuracy: mean(foldAccuracies),
    accuracyDeviation: populationDeviation(foldAccuracies),
    // The population deviation / √(n − 1) equals the sample deviation / √n.
    accuracyStandardError: populationDeviation(foldAccuracies) / Math.sqrt(numFolds - 1),
    foldAccuracies,
    foldThresholds,
    validationRate: mean(rates),
    validationRateDeviation: populationDeviation(rates),
    falseAcceptRate: mean(validation.map(({ falseAcceptRate }) => falseAcceptRate)),
    conventions: {
      distance: 'squared Euclidean distance of unit vectors, accepted when strictly below the threshold',
      folds: `${numFolds} contiguous folds, unshuffled`,
      threshold: `multiples of ${grid.step}, the best on the other folds, the ${sphereface ? 'mean' : 'lowest'} of equals`,
      validationRate: `multiples of 0.001, linear between the last with FAR at most ${far} and the next; 0 when ${far} is never reached`,
    },
  };
}

/**
 * Returns the squared Euclidean distance between the normalized embeddings of each pair.
 *
 * @param pairs - Row indices, as [first, second, first, second, …].
 * @example
 * pairDistances(embeddings, dimension, [0, 2]); // => Float64Array.of(2)
 */
export function pairDistances(embeddings: Float32Array, dimension: number, pairs: ArrayLike<number>): Float64Array {
  const { values, count } = unitEmbeddings(embeddings, dimension);
  return Float64Array.from({ length: pairs.length / 2 }, (_, pair) => {
    const [first, second] = [pairs[2 * pair] ?? NaN, pairs[2 * pair + 1] ?? NaN];
    if (!(first >= 0 && first < count && second >= 0 && second < count)) {
      throw new EvaluationInputError(`pair ${pair} names embeddings ${first} and ${second}, there are ${count}`);
    }
    let sum = 0;
    for (let d = 0; d < dimension; d += 1) {
      sum += ((values[first * dimension + d] as number) - (values[second * dimension + d] as number)) ** 2;
    }
    return sum;
  });
}

/** Returns the indices of the most accurate thresholds on the other folds: the most true accepts minus false accepts. */
function bestThresholds(counts: FoldCounts, fold: number, numThresholds: number): number[] {
  const scores = Array.from(
    { length: numThresholds },
    (_, k) => sumOfOthers(counts.same, fold, k) - sumOfOthers(counts.different, fold, k),
  );
  const best = Math.max(...scores);
  return scores.flatMap((score, k) => (score === best ? [k] : []));
}

/** Returns the distance threshold that gives the false accept rate `far` on the other folds, by interpolation. */
function thresholdAtFar(counts: FoldCounts, fold: number, far: number): number {
  const { step, numThresholds } = VALIDATION_GRID;
  const total = counts.numDifferent.reduce((sum, value, index) => (index === fold ? sum : sum + value), 0);
  const farAt = (k: number): number => sumOfOthers(counts.different, fold, k) / total;
  if (farAt(numThresholds - 1) < far) return 0;
  let k = numThresholds - 1;
  while (farAt(k) > far) k -= 1; // ends at 0 at the latest: no distance is below 0
  if (farAt(k) === far || k === numThresholds - 1) return k * step;
  return step * (k + (far - farAt(k)) / (farAt(k + 1) - farAt(k)));
}

function scoreFold(
  { distances, same }: FoldVerificationOptions,
  foldOfPair: Int32Array,
  fold: number,
  threshold: number,
) {
  let [numSame, numDifferent, acceptedSame, acceptedDifferent] = [0, 0, 0, 0];
  for (let pair = 0; pair < distances.length; pair += 1) {
    if (foldOfPair[pair] !== fold) continue;
    const isAccepted = (distances[pair] as number) < threshold;
    if (same[pair]) [numSame, acceptedSame] = [numSame + 1, acceptedSame + Number(isAccepted)];
    else [numDifferent, acceptedDifferent] = [numDifferent + 1, acceptedDifferent + Number(isAccepted)];
  }
  return {
    accuracy: (acceptedSame + numDifferent - acceptedDifferent) / (numSame + numDifferent),
    validationRate: acceptedSame / numSame,
    falseAcceptRate: acceptedDifferent / numDifferent,
  };
}

function assertValidFolds({ distances, same }: FoldVerificationOptions, numFolds: number, far: number): void {
  if (distances.length !== same.length) {
    throw new EvaluationInputError(
      `every distance needs its answer: ${distances.length} distances, ${same.length} answers`,
    );
  }
  if (!Number.isInteger(numFolds) || numFolds < 2 || distances.length < numFolds) {
    throw new EvaluationInputError(
      `expected at least 2 folds and a pair for each, got ${numFolds} folds of ${distances.length} pairs`,
    );
  }
  if (!(far > 0 && far < 1)) throw new EvaluationInputError(`far must lie between 0 and 1, got ${far}`);
  for (let pair = 0; pair < distances.length; pair += 1) {
    const distance = distances[pair] as number;
    if (!(distance >= 0 && distance < Infinity))
      throw new EvaluationInputError(`distance ${pair} must be finite and not negative, got ${distance}`);
  }
}

const mean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length;

function populationDeviation(values: readonly number[]): number {
  const centre = mean(values);
  return Math.sqrt(mean(values.map((value) => (value - centre) ** 2)));
}
