import { sum } from './uncertainty.ts';

/**
 * Returns, for one re-identification query, the distribution of the correct person's rank when the gallery has one
 * random image of each person. Entry r is the probability of rank r + 1. CUHK03's classic protocol estimates the same
 * from ten random galleries.
 *
 * Given an image of the correct person, each other person outranks it independently. The probability is the fraction of
 * that person's images that are more similar. The distribution of how many do so is built up one person at a time.
 *
 * @param row - The query's similarities to the gallery. The lower index wins a tie.
 * @param positives - The images of the correct person, at least one.
 * @param others - The images of each other person.
 * @param length - The number of ranks to return.
 */
export function rankChances(
  row: Float32Array,
  positives: readonly number[],
  others: Iterable<readonly number[]>,
  length: number,
): Float64Array {
  const persons = [...others];
  const chances = new Float64Array(length);
  for (const positive of positives) {
    const distribution = new Float64Array(length);
    distribution[0] = 1;
    for (const probability of chancesToOutrank(row, positive, persons)) {
      for (let rank = length - 1; rank >= 0; rank -= 1) {
        distribution[rank] =
          (distribution[rank] as number) * (1 - probability) + (distribution[rank - 1] ?? 0) * probability;
      }
    }
    distribution.forEach((chance, rank) => (chances[rank] = (chances[rank] as number) + chance / positives.length));
  }
  return chances;
}

/** Simpson's rule with this many intervals is exact to about 1e-6 here. */
const INTERVALS = 200;
/** The integrand is below exp(−Σp · u), so it is cut off where that exponent reaches this. */
const MAX_EXPONENT = 20;

/**
 * Returns the mean of 1 / rank over the same galleries as {@link rankChances}. If the others outrank a match with the
 * probabilities p, that is the integral of Π(1 − p · u) for u from 0 to 1, which needs no distribution over all ranks.
 */
export function meanReciprocalRank(
  row: Float32Array,
  positives: readonly number[],
  others: readonly (readonly number[])[],
): number {
  const means = positives.map((positive) => {
    const chances = chancesToOutrank(row, positive, others);
    const counts = new Map<number, number>();
    for (const chance of chances) counts.set(chance, (counts.get(chance) ?? 0) + 1);
    const step = Math.min(1, MAX_EXPONENT / sum(chances)) / INTERVALS;
    let total = 0;
    for (let at = 0; at <= INTERVALS; at++) {
      let term = at % INTERVALS === 0 ? 1 : 2 + 2 * (at % 2);
      for (const [chance, count] of counts) term *= (1 - chance * at * step) ** count;
      total += term;
    }
    return (total * step) / 3;
  });
  return sum(means) / means.length;
}

/** Returns the fraction of each person's images that rank before `positive`, unless it is 0. */
function chancesToOutrank(row: Float32Array, positive: number, persons: readonly (readonly number[])[]): number[] {
  const similarity = row[positive] as number;
  const isBefore = (index: number): boolean => {
    const other = row[index] as number;
    return other > similarity || (other === similarity && index < positive);
  };
  return persons
    .map((images) => images.reduce((count, index) => count + Number(isBefore(index)), 0) / images.length)
    .filter((chance) => chance > 0);
}
