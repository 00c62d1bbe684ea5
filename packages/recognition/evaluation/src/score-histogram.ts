import { type RocCurve, rocOfCounts } from './roc.ts';

/**
 * The cosine similarities of pairs are counted in a histogram over [−1, 1], because 100,000 embeddings have 5·10^9
 * pairs. With 2^21 cells per unit, only scores within 4.8e-7, a float32 cosine's rounding error, become ties.
 */
const CELLS_PER_UNIT = 2 ** 21;
const NUM_CELLS = 2 * CELLS_PER_UNIT + 1;

/** An evaluation that uses the histogram prints this sentence with its results, to say how ties were treated. */
export const HISTOGRAM_TIES: string = `scores within ${(1 / CELLS_PER_UNIT).toFixed(7)} of each other count as equal`;

/** Allocates an empty histogram, which takes 32 MiB. */
export function emptyHistogram(): Float64Array<ArrayBuffer> {
  return new Float64Array(NUM_CELLS);
}

export function countScore(histogram: Float64Array, score: number): void {
  const cell = cellOf(score);
  histogram[cell] = (histogram[cell] as number) + 1;
}

/** Counts billions of scores twice as fast as `countScore`, for another 16 MiB. */
export interface ScoreCounter {
  countAll(scores: Float32Array): void;
  /** Returns the histogram of all scores so far. */
  histogram(): Float64Array<ArrayBuffer>;
}

export function scoreCounter(): ScoreCounter {
  const counted = emptyHistogram();
  // Random access is cache-bound, so scores go into 32-bit cells first, which are flushed before they overflow.
  const recent = new Uint32Array(NUM_CELLS);
  let numRecent = 0;
  const flush = (): void => {
    for (let cell = 0; cell < NUM_CELLS; cell += 1)
      counted[cell] = (counted[cell] as number) + (recent[cell] as number);
    recent.fill(0);
    numRecent = 0;
  };
  return {
    countAll(scores) {
      if (numRecent + scores.length >= 2 ** 32) flush();
      numRecent += scores.length;
      for (let index = 0; index < scores.length; index += 1) {
        const cell = cellOf(scores[index] as number);
        recent[cell] = (recent[cell] as number) + 1;
      }
    },
    histogram() {
      flush();
      return counted.slice();
    },
  };
}

/** Returns the nearest cell. The index is clamped, because rounding can take a cosine outside [−1, 1]. */
function cellOf(score: number): number {
  return Math.min(NUM_CELLS - 1, Math.max(0, ((score + 1) * CELLS_PER_UNIT + 0.5) | 0));
}

/**
 * Computes the ROC curve from the histograms of same-class (genuine) and different-class (impostor) pairs. It
 * overwrites both, compacting and reversing the nonempty cells in place, because billions of pairs fill nearly all.
 */
export function rocOfHistograms(genuine: Float64Array, impostor: Float64Array): RocCurve {
  let numFilled = 0;
  for (let cell = 0; cell < NUM_CELLS; cell += 1) {
    if (genuine[cell] !== 0 || impostor[cell] !== 0) numFilled += 1;
  }
  const thresholds = new Float64Array(numFilled);
  for (let cell = 0, filled = 0; filled < numFilled; cell += 1) {
    const [numSame, numDifferent] = [genuine[cell] as number, impostor[cell] as number];
    if (numSame + numDifferent === 0) continue;
    thresholds[filled] = cell / CELLS_PER_UNIT - 1;
    genuine[filled] = numSame;
    impostor[filled] = numDifferent;
    filled += 1;
  }
  const cut = (values: Float64Array): Float64Array => values.subarray(0, numFilled).reverse();
  return rocOfCounts({ thresholds: cut(thresholds), genuine: cut(genuine), impostor: cut(impostor) });
}
