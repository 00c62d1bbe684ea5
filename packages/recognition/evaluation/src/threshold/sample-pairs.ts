import { positionsByLabel } from '../embeddings.ts';

/**
 * These limit the same-class and different-class pairs on which a similarity threshold is calibrated, to bound time and
 * memory. 250,000 different-class pairs resolve a false accept rate of 1 in 10,000.
 */
const MAX_SAME_PAIRS = 50_000;
const MAX_DIFFERENT_PAIRS = 250_000;

/**
 * Visits all pairs of rows, or a uniform sample without repeats where there are more than the limits. The sample depends on the labels
 * alone. Time and memory are linear in the number of rows plus the number of pairs visited.
 */
export function forEachSampledPair(labels: ArrayLike<number>, visit: (first: number, second: number) => void): void {
  const classes = [...positionsByLabel(labels).values()];
  const rows = classes.flat();
  // With the rows sorted by class, a row's same-class partners end where its class ends, and its other partners begin there.
  const classEnd = new Int32Array(rows.length);
  let end = 0;
  for (const { length } of classes) {
    classEnd.fill(end + length, end, end + length);
    end += length;
  }
  const endOf = (at: number): number => classEnd[at] as number;
  const visitRows = (a: number, b: number): void => visit(rows[a] as number, rows[b] as number);
  sampleRanges(rows.length, (at) => [at + 1, endOf(at)], MAX_SAME_PAIRS, visitRows);
  sampleRanges(rows.length, (at) => [endOf(at), rows.length], MAX_DIFFERENT_PAIRS, visitRows);
}

/** Numbers all pairs of a row with its partners, cuts the numbers into `limit` strata, and visits one pair of each stratum. */
function sampleRanges(
  numRows: number,
  partnersOf: (row: number) => readonly [begin: number, end: number],
  limit: number,
  visit: (row: number, partner: number) => void,
): void {
  const numPartners = (row: number): number => partnersOf(row)[1] - partnersOf(row)[0];
  let total = 0;
  for (let row = 0; row < numRows; row++) total += numPartners(row);
  const numSamples = Math.min(limit, total);
  const stride = total / numSamples;
  let [row, firstPairOfRow] = [0, 0];
  for (let sample = 0; sample < numSamples; sample++) {
    const begin = Math.floor(sample * stride);
    const end = Math.min(total, Math.floor((sample + 1) * stride));
    // Multiples of the golden ratio spread evenly, so the stride cannot lock onto a class size.
    const pair = begin + Math.floor(((sample * GOLDEN_RATIO) % 1) * (end - begin));
    while (pair >= firstPairOfRow + numPartners(row)) {
      firstPairOfRow += numPartners(row);
      row++;
    }
    visit(row, partnersOf(row)[0] + pair - firstPairOfRow);
  }
}

const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2;
