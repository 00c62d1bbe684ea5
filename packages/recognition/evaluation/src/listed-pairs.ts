import { equalErrorRate } from './curve-points.ts';
import { EvaluationInputError } from './errors.ts';
import { evaluateFoldVerification, type FoldVerificationScores, pairDistances } from './fold-verification.ts';
import { foldOf } from './folds.ts';
import { rocAuc, type RocCurve, rocOfScores } from './roc.ts';
import { type TarAtFar, tarAtFar } from './tar-at-far.ts';

/** This is the squared distance of opposite unit vectors, which no threshold accepts. */
const MAX_DISTANCE = 4;

export interface ListedPairsOptions {
  /** [N, D], row-major. */
  readonly embeddings: Float32Array;
  readonly dimension: number;
  /** The row indices of the pairs, as [first, second, first, second, …]. */
  readonly pairs: ArrayLike<number>;
  /** Truthy for each genuine (same-class) pair. The others are called impostor pairs. */
  readonly same: ArrayLike<number | boolean>;
  readonly numFolds: number;
  /** These pairs get the lowest similarity whatever rows they name, as when no face was found in one of their photos. */
  readonly rejected?: ReadonlySet<number>;
  /** Follows SphereFace's LFW code, which subtracts the mean embedding of the other folds and scans finer thresholds. */
  readonly sphereface?: boolean | undefined;
  /** The false accept rates to report. Default: 1e-1, 1e-2 and 1e-3, since LFW's 3,000 impostor pairs resolve no lower rate. */
  readonly fars?: readonly number[];
}

export interface ListedPairsScores extends Omit<FoldVerificationScores, 'protocol'> {
  readonly protocol: 'listed-pairs';
  /** The area under the ROC curve. Like `tarAtFar` (true accept rates), it covers all pairs, without folds. */
  readonly rocAuc: number;
  readonly equalErrorRate: number;
  readonly tarAtFar: readonly TarAtFar[];
  readonly numFolds: number;
  readonly numSame: number;
  readonly numDifferent: number;
  /** The number of pairs in the option `rejected`. */
  readonly numRejected: number;
  /** The full ROC curve. `curvePoints` thins it for plotting. */
  readonly curve: RocCurve;
}

/**
 * Evaluates a pair list such as LFW's. It returns the cross-validated accuracy and validation rate, and the ROC metrics of the
 * whole list.
 *
 * @throws EvaluationInputError if a pair's index is out of range, or a fold lacks genuine or impostor pairs
 * @example
 * const pairs = [0, 1, 0, 2, 2, 3, 1, 3];
 * evaluateListedPairs({ embeddings, dimension, pairs, same: [1, 0, 1, 0], numFolds: 2 }).rocAuc; // => 1
 */
export function evaluateListedPairs(options: ListedPairsOptions): ListedPairsScores {
  const {
    embeddings,
    dimension,
    pairs,
    same,
    numFolds,
    rejected = new Set<number>(),
    fars = [1e-1, 1e-2, 1e-3],
    sphereface = false,
  } = options;
  if (pairs.length !== 2 * same.length) {
    throw new EvaluationInputError(
      `every pair needs two positions and an answer: ${pairs.length} positions, ${same.length} answers`,
    );
  }
  const distances = sphereface ? centredDistances(options) : pairDistances(embeddings, dimension, pairs);
  for (const pair of rejected) distances[pair] = MAX_DISTANCE;
  const foldScores = evaluateFoldVerification({ distances, same, numFolds, sphereface });
  const cosines = distances.map((distance) => 1 - distance / 2); // For unit vectors, ‖a − b‖² = 2 − 2 · cosine.
  const curve = rocOfScores(cosines, same);
  return {
    ...foldScores,
    protocol: 'listed-pairs',
    rocAuc: rocAuc(curve),
    equalErrorRate: equalErrorRate(curve).rate,
    tarAtFar: fars.map((far) => tarAtFar(curve, far)),
    numFolds,
    numSame: curve.numGenuine,
    numDifferent: curve.numImpostor,
    numRejected: rejected.size,
    conventions: {
      ...foldScores.conventions,
      ...(sphereface && { mean: 'that of the other folds is subtracted before normalizing' }),
      tarAtFar: 'over all pairs of the list, rule at-most; threshold: cosine, accepted when at least that',
    },
    curve,
  };
}

/** Works like `pairDistances`, after subtracting from each pair's embeddings the mean of those in the other folds. */
function centredDistances({ embeddings, dimension, pairs, same, numFolds }: ListedPairsOptions): Float64Array {
  const foldOfPair = foldOf(same.length, numFolds);
  const foldAt = (position: number): number | undefined => foldOfPair[Math.floor(position / 2)];
  const rows = Array.from(pairs);
  const distances = new Float64Array(same.length);
  for (let fold = 0; fold < numFolds; fold++) {
    const otherRows = rows.filter((_, position) => foldAt(position) !== fold);
    const mean_D = Float64Array.from(
      { length: dimension },
      (_, d) => otherRows.reduce((sum, row) => sum + (embeddings[row * dimension + d] ?? 0), 0) / otherRows.length,
    );
    const centred = embeddings.map((value, at) => value - (mean_D[at % dimension] as number));
    const ownRows = rows.filter((_, position) => foldAt(position) === fold);
    // Folds are contiguous, so a fold's distances are written from its first pair on.
    if (ownRows.length > 0) distances.set(pairDistances(centred, dimension, ownRows), foldOfPair.indexOf(fold));
  }
  return distances;
}
