import { formatPairCounts, type Threshold, withUnfitWarning } from '@circlet/common/threshold';
import type { LabelledEmbeddings } from '../embeddings.ts';
import { chooseThreshold, type ScoredPair } from './choose-threshold.ts';
import { forEachSampledPair } from './sample-pairs.ts';

// A threshold is the cosine from which two images count as one class. In a "same pair", both really are of one class.
const NUM_FOLDS = 10;
/** Below these numbers the error rates come with a warning. */
const MIN_PAIRS = 100;
const MIN_CLASSES = 10;

export interface CalibrationOptions extends LabelledEmbeddings {
  /** Whether two embeddings of one class count as a pair. Re-ID excludes pairs from one camera. Default: all count. */
  readonly isSamePairValid?: (first: number, second: number) => boolean;
}

/**
 * Calibrates a threshold on the pairs of labelled embeddings, or on a sample of at most 300,000. The error rates are cross-validated
 * over classes, so they estimate what the threshold does on classes that had no part in choosing it.
 *
 * @returns Null unless there are both same and different pairs.
 * @example
 * const threshold = calibrateThreshold({ embeddings, dimension, labels });
 */
export function calibrateThreshold(options: CalibrationOptions): Threshold | null {
  const { labels, isSamePairValid = () => true } = options;
  const pairs: ScoredPair[] = [];
  const samePairsByClass = new Map<number, number>();
  const foldBitByClass = new Map<number, number>();
  // A pair's `folds` is a bit mask, in which bit f is set if one of its images is in fold f.
  // Classes get folds round-robin. Same pairs are sampled first, so their classes spread evenly.
  const foldBitOf = (label: number): number => {
    if (!foldBitByClass.has(label)) foldBitByClass.set(label, 1 << (foldBitByClass.size % NUM_FOLDS));
    return foldBitByClass.get(label) as number;
  };
  forEachSampledPair(labels, (first, second) => {
    const [label, other] = [labels[first] as number, labels[second] as number];
    const isSame = label === other;
    if (isSame && !isSamePairValid(first, second)) return;
    if (isSame) samePairsByClass.set(label, (samePairsByClass.get(label) ?? 0) + 1);
    pairs.push({ similarity: cosine(options, first, second), isSame, folds: foldBitOf(label) | foldBitOf(other) });
  });
  const threshold = withMethodAndWarnings(chooseThreshold(pairs), 'the classes of its two images');
  if (threshold === null) return null;
  const warnings = [...threshold.warnings];
  const { size } = samePairsByClass;
  if (size < MIN_CLASSES) {
    warnings.push(
      `The same pairs come from only ${size} class${size === 1 ? '' : 'es'}, so other classes may have very different error rates. Calibrate on at least ${MIN_CLASSES}.`,
    );
  } else if ([...samePairsByClass.values()].some((count) => 2 * count > threshold.samePairs)) {
    warnings.push('One class has most of the same pairs, so the false reject rate mostly describes that class.');
  }
  return { ...threshold, warnings };
}

export interface ListedCalibrationOptions extends Omit<LabelledEmbeddings, 'labels'> {
  /** The rows of each pair: [first, second, first, second, …]. */
  readonly pairs: ArrayLike<number>;
  /** 1 where a pair is of one class, else 0. */
  readonly same: ArrayLike<number>;
}

/**
 * Calibrates a threshold on a list of pairs such as LFW's. The error rates are cross-validated over ten contiguous folds of the list.
 *
 * @returns Null unless there are both same and different pairs.
 * @example
 * const threshold = calibrateThresholdOnPairs({ embeddings, dimension, pairs: [0, 1, 0, 2, 2, 3, 1, 3], same: [1, 0, 1, 0] });
 */
export function calibrateThresholdOnPairs(options: ListedCalibrationOptions): Threshold | null {
  const { pairs, same } = options;
  const scored = Array.from(same, (isSame, at) => ({
    similarity: cosine(options, pairs[2 * at] as number, pairs[2 * at + 1] as number),
    isSame: isSame === 1,
    folds: 1 << Math.floor((NUM_FOLDS * at) / same.length),
  }));
  return withMethodAndWarnings(chooseThreshold(scored), 'its tenth of the list');
}

/** Adds the method and the warnings as sentences. `leftOut` names what cross-validation held out for each pair. */
function withMethodAndWarnings(chosen: ReturnType<typeof chooseThreshold>, leftOut: string): Threshold | null {
  if (chosen === null) return null;
  const warnings: string[] = [];
  if (Math.min(chosen.samePairs, chosen.differentPairs) < MIN_PAIRS) {
    warnings.push(
      `${formatPairCounts(chosen)} are too few for a reliable threshold. Calibrate on at least ${MIN_PAIRS} of each.`,
    );
  }
  if (!chosen.crossValidated) {
    warnings.push('There is too little data to cross-validate, so the error rates are optimistic.');
  }
  const measured = chosen.crossValidated
    ? `Each pair was judged by a threshold that was chosen without ${leftOut}.`
    : 'The error rates were measured on the pairs that chose it.';
  const method = `The threshold balances false accepts and false rejects. ${measured}`;
  // One more warning is added if the error rates are too high for the threshold to be useful.
  return withUnfitWarning({ ...chosen, method, warnings });
}

/** A row of zeros has similarity 0 to everything. The rows are not copied, so memory does not grow with the embeddings. */
function cosine({ embeddings, dimension }: Omit<LabelledEmbeddings, 'labels'>, first: number, second: number): number {
  let product = 0;
  let firstSquares = 0;
  let secondSquares = 0;
  for (let d = 0; d < dimension; d++) {
    const a = embeddings[first * dimension + d] as number;
    const b = embeddings[second * dimension + d] as number;
    product += a * b;
    firstSquares += a * a;
    secondSquares += b * b;
  }
  return product === 0 ? 0 : product / Math.sqrt(firstSquares * secondSquares);
}
